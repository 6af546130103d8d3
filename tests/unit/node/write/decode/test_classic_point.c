#include <criterion/criterion.h>

#include "node/write/decode/classic_point.h"

static struct classic_point point;

static bool has_bound(double bound, bool is_native, const char *expected)
{
    static struct line line;

    classic_point_init(&point, slice_from_text("x"));
    point.is_native = is_native;
    cr_assert_eq(classic_point_bound(&point, CLASSIC_BUCKET, bound, 0), ERR_OK);
    cr_assert_eq(remote_write_labels(classic_point_head(&point, 0), &line), ERR_OK);
    return slice_is(line.table, "x_bucket") && slice_is(line.tags[0].value, expected);
}

Test(classic_point, bounds_are_spelled_as_in_prometheus)
{
    static const struct {
        double bound;
        const char *plain, *scraped;
    } cases[] = {
        {-0.0, "0", "0.0"},
        {100, "100", "100.0"},
        {-2.5, "-2.5", "-2.5"},
        {0.0001, "0.0001", "0.0001"},
        {0.00001, "0.00001", "1e-05"},
        {-0.000025, "-0.000025", "-2.5e-05"},
        {999999, "999999", "999999.0"},
        {1e6, "1000000", "1e+06"},
        {1234567.5, "1234567.5", "1.2345675e+06"},
        {1.5e10, "15000000000", "1.5e+10"},
    };

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        cr_assert(has_bound(cases[i].bound, false, cases[i].plain), "%s", cases[i].plain);
        cr_assert(has_bound(cases[i].bound, true, cases[i].scraped), "%s", cases[i].scraped);
    }
}

/* The first bound that counts a bucket; -1 if none does. */
static double first_bound(int scale, int64_t end)
{
    struct classic_ladder ladder;

    classic_point_init(&point, slice_from_text("x_bytes"));
    cr_assert_eq(classic_ladder_init(&ladder, point.name, scale), ERR_OK);
    classic_ladder_add(&ladder, end, 1);
    cr_assert_eq(classic_point_ladder(&point, &ladder, 1), ERR_OK);
    for (uint32_t i = 0; i < point.row_count; i++) {
        if (point.rows[i].bits != 0)
            return point.rows[i].bound;
    }
    return -1;
}

Test(classic_point, a_bucket_counts_from_the_first_bound_that_is_not_below_its_end)
{
    cr_assert_eq(first_bound(3, 8), 2);
    cr_assert_eq(first_bound(3, 5), 2);
    cr_assert_eq(first_bound(3, -11), 0.5);
    cr_assert_eq(first_bound(-2, 1), 16);
    cr_assert_eq(first_bound(0, 35), 0x1p35);
    cr_assert_eq(first_bound(20, (35 << 20) + 1), -1);
    cr_assert_eq(first_bound(-10, INT64_MAX), -1);
    cr_assert_eq(first_bound(-10, INT64_MIN), 0x1p-10);
}
