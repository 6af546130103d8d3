/* Values that replace each other, against a model and beyond the capacity of the table. */
#include <criterion/criterion.h>

#include "client/cli/read/repeats.h"
#include "tests/support/seed.h"

enum { TIMES = 300, COLUMNS = 40 };

static struct line row = {.table = {"t", 1}};

Test(repeats, agrees_with_a_model_for_any_sets_of_fields)
{
    static uint64_t model[TIMES][COLUMNS];
    uint64_t chance = seed_of_run("repeats");
    struct repeats repeats = {0};

    for (uint64_t line = 1; line < 5000; line++) {
        struct repeats_value values[COLUMNS];
        struct repeats_result result, wanted = {0};
        uint64_t first = seed_below(&chance, COLUMNS), one_in = 1 + seed_below(&chance, 8);

        row.time_ns = (int64_t)seed_below(&chance, TIMES);
        row.field_count = 0;
        for (uint64_t i = 0; i < COLUMNS; i++) {
            uint64_t column = (first + i) % COLUMNS, value = 1 + seed_below(&chance, 2);
            uint64_t *held = &model[row.time_ns][column];

            if (seed_below(&chance, one_in) > 0)
                continue;
            wanted.same += *held == value;
            wanted.changed += *held != value && *held != 0;
            *held = value;
            values[row.field_count++] = (struct repeats_value){column, value};
        }
        repeats_begin(&repeats, &row, first);
        cr_assert_eq(repeats_add(&repeats, &row, values, line, &result), ERR_OK);
        cr_assert(result.same == wanted.same && result.changed == wanted.changed);
    }
    cr_assert_not(repeats.has_forgotten);
    repeats_clear(&repeats);
}

static struct repeats_result add(struct repeats *repeats, int64_t time_ns, uint64_t value)
{
    struct repeats_result result = {0};

    row.time_ns = time_ns;
    row.field_count = 1;
    repeats_begin(repeats, &row, 0);
    if (repeats_add(repeats, &row, &(struct repeats_value){0, value}, 1, &result) != ERR_OK)
        cr_assert_fail("%s", err_detail());
    return result;
}

/* With `has_table`, an early repeat ends the log. */
static void check_full(bool has_table)
{
    enum { ROWS = REPEATS_EXACT + 100000, AGAIN = 10000 };
    struct repeats repeats = {0};
    uint32_t found = 0;

    for (int64_t i = 0; i < ROWS; i++) {
        struct repeats_result result = add(&repeats, i, 1);

        found += result.changed + result.is_within;
        if (has_table && i == AGAIN)
            cr_assert_eq(add(&repeats, 0, 1).same, 1);
    }
    cr_assert_eq(repeats.entries != NULL, has_table);
    cr_assert(found == 0 && repeats.has_forgotten);
    for (int64_t i = 0; i < AGAIN; i++)
        found += add(&repeats, REPEATS_EXACT - i, 2).changed;
    cr_assert_eq(found, AGAIN);
    for (int64_t i = 0; i < AGAIN; i++)
        found += add(&repeats, i, 2).changed;
    cr_assert(found > AGAIN + AGAIN / 16);
    cr_assert(add(&repeats, AGAIN, 2).is_within && !add(&repeats, -1, 2).is_within);
    row.table = slice_from_text("other");
    cr_assert_not(add(&repeats, AGAIN, 2).is_within);
    repeats_clear(&repeats);
}

Test(repeats, finds_neighbors_and_a_second_series_when_its_log_is_full)
{
    check_full(false);
}

Test(repeats, finds_neighbors_and_a_second_series_when_its_table_is_full)
{
    check_full(true);
}
