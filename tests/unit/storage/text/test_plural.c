#include "storage/text/plural.h"

#include <criterion/criterion.h>

Test(plural, only_one_is_singular)
{
    cr_assert_str_eq(plural(0, "row").text, "0 rows");
    cr_assert_str_eq(plural(1, "row").text, "1 row");
    cr_assert_str_eq(plural(21, "row").text, "21 rows");
    cr_assert_str_eq(plural(UINT64_MAX, "row").text, "18446744073709551615 rows");
}

Test(plural, a_verb_agrees_with_the_count)
{
    cr_assert_str_eq(plural_either(0, "row was", "rows were").text, "0 rows were");
    cr_assert_str_eq(plural_either(1, "row was", "rows were").text, "1 row was");
    cr_assert_str_eq(plural_either(2, "row was", "rows were").text, "2 rows were");
}
