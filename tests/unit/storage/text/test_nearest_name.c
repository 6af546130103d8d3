#include <criterion/criterion.h>

#include "storage/base/integers.h"
#include "storage/text/nearest_name.h"

static const char *nearest_of(const char *typed)
{
    static const char *const names[] = {"pump", "pressure", "temp_inlet", "temp_in", "x"};
    struct nearest_name nearest = nearest_name_of(slice_from_text(typed));
    const char *found = "";

    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        found = nearest_name_offer(&nearest, slice_from_text(names[i])) ? names[i] : found;
    return found;
}

Test(nearest_name, finds_typos_and_parts_but_no_other_words)
{
    cr_assert_str_eq(nearest_of("pumps"), "pump");
    cr_assert_str_eq(nearest_of("PUMP"), "pump");
    cr_assert_str_eq(nearest_of("rpessure"), "pressure");
    cr_assert_str_eq(nearest_of("inlet"), "temp_inlet");
    cr_assert_str_eq(nearest_of("temp_"), "temp_in");
    cr_assert_str_eq(nearest_of("voltage"), "");
    cr_assert_str_eq(nearest_of("y"), "");
    cr_assert_str_eq(nearest_of(""), "");
}

/* The definition, without a table or a limit. */
static size_t model(const char *a, const char *b)
{
    size_t cost;

    if (*a == '\0' || *b == '\0')
        return strlen(a) + strlen(b);
    cost =
        min_size(min_size(model(a + 1, b), model(a, b + 1)) + 1, model(a + 1, b + 1) + (*a != *b));
    return a[0] == b[1] && a[1] == b[0] ? min_size(cost, model(a + 2, b + 2) + 1) : cost;
}

/* Text number `number` of all that consist of a, b and c. */
static const char *spell(unsigned number, char text[8])
{
    memset(text, 0, 8);
    for (char *at = text; number > 0; number = (number - 1) / 3)
        *at++ = (char)('a' + (number - 1) % 3);
    return text;
}

Test(nearest_name, the_limited_distance_agrees_with_the_definition)
{
    enum { TEXTS = 121 }; /* Those of up to four letters. */
    char a[8], b[8];

    for (unsigned pair = 0; pair < TEXTS * TEXTS; pair++) {
        size_t exact = model(spell(pair / TEXTS, a), spell(pair % TEXTS, b));

        for (size_t most = 0; most <= 4; most++) {
            size_t found = nearest_name_distance(slice_from_text(a), slice_from_text(b), most);

            if (exact <= most ? found != exact : found <= most)
                cr_assert_fail("%s and %s, at most %zu: %zu", a, b, most, found);
        }
    }
}
