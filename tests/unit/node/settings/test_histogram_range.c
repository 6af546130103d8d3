#include <criterion/criterion.h>

#include "node/settings/histogram_range.h"

Test(histogram_range, refuses_an_entry_that_it_cannot_read)
{
    static const char *const bad[][2] = {
        {"a", "LOW..HIGH"},        {"a=", "LOW..HIGH"},         {"=1..2", "LOW..HIGH"},
        {"a=2..1", "LOW below"},   {"a=1..1", "LOW below"},     {"a=1 .. 2", "without spaces"},
        {"a=1..2x", "LOW..HIGH"},  {"a=1..1e999", "LOW..HIGH"}, {"a=1..2/", "scale"},
        {"a=1..2/11", "scale"},    {"a=1..2/1.5", "scale"},     {"a=1..1e9/8", "limit is 256"},
        {"a=1..2,a=1..3", "twice"}};

    cr_assert_eq(histogram_range_check(""), ERR_OK);
    cr_assert_eq(histogram_range_check("a=1..2, b:c=-30..5.5/2,d=1e-3..1e3"), ERR_OK);
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        cr_assert_eq(histogram_range_check(bad[i][0]), ERR_INVALID, "%s", bad[i][0]);
        cr_assert_not_null(strstr(err_detail(), bad[i][1]), "%s: %s", bad[i][0], err_detail());
    }
}

Test(histogram_range, chooses_the_finest_scale_that_fits)
{
    struct histogram_range range = histogram_range_of("b=1..2,a=360..440", slice_from_text("a"));

    cr_assert(range.scale == 7 && range.negative.count == 0 && !range.is_default);
    cr_assert_leq(range.positive.count, HISTOGRAM_RANGE_BOUNDS);
    range = histogram_range_of("a=1..4/1", slice_from_text("a"));
    cr_assert(range.scale == 1 && range.positive.first == -1 && range.positive.count == 6);
    cr_assert(histogram_range_of("ab=1..2", slice_from_text("a")).is_default);
}
