#include <criterion/criterion.h>

#include "client/cli/read/cell.h"
#include "tests/support/seed.h"

static void assert_same_reading(struct cell_plain plain, struct slice text, enum field_type type,
                                char mark)
{
    uint64_t quick = 0, slow = 0;

    cr_assert_eq(cell_read_of(plain, text, type, mark, &quick), cell_read(text, type, mark, &slow),
                 "%.*s", (int)text.size, text.data);
    cr_assert_eq(quick, slow, "%.*s", (int)text.size, text.data);
}

Test(cell, a_scan_agrees_with_the_full_reading_of_any_text)
{
    static const char bytes[] = "0001234567899..,,-/: '\xb0";
    uint64_t seed = seed_of_run("cell"), converted = 0;

    for (int round = 0; round < 20000; round++) {
        char buffer[16] = "+";
        struct slice text = {buffer + 1, 1 + seed_below(&seed, 11)};
        struct cell_plain plain;

        for (size_t i = 0; i < text.size; i++)
            buffer[1 + i] = bytes[seed_below(&seed, round % 2 ? 17 : sizeof bytes - 1)];
        plain = cell_scan(text);
        converted += plain.has_value;
        cr_assert_eq(cell_groups_of(plain, text), cell_groups(text), "%s", text.data);
        /* No scan takes a plus sign, which changes no look. */
        if (plain.look != CELL_TEXT && *text.data != '-')
            cr_assert_eq(plain.look, cell_look((struct slice){buffer, text.size + 1}), "%s",
                         buffer);
        for (const char *mark = ".,"; *mark != '\0'; mark++) {
            assert_same_reading(plain, text, FIELD_FLOAT, *mark);
            assert_same_reading(plain, text, FIELD_INT, *mark);
        }
    }
    cr_assert_gt(converted, 2000);
}
