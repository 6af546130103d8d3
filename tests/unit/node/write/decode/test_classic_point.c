#include <criterion/criterion.h>
#include <math.h>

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
    cr_assert_eq(classic_ladder_init(&ladder, "", point.name, scale, 1), ERR_OK);
    classic_ladder_add(&ladder, end, 1);
    cr_assert_eq(classic_point_ladder(&point, &ladder), ERR_OK);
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

enum { FINE = 10, VALUES = 100 };

static double value_at(double low, double high, int at)
{
    return low + (high - low) * at / (VALUES - 1);
}

/* Make the point of evenly spread values, as a sender with very fine buckets reports them. */
static enum classic_fit fit_of(const char *ranges, double low, double high)
{
    struct classic_ladder ladder;

    cr_assert_eq(histogram_range_check(ranges), ERR_OK, "%s", err_detail());
    classic_point_init(&point, slice_from_text("x_seconds"));
    cr_assert_eq(classic_ladder_init(&ladder, ranges, point.name, FINE, VALUES), ERR_OK);
    for (int i = 0; i < VALUES; i++) {
        double value = value_at(low, high, i);

        if (value == 0)
            classic_ladder_add_zero(&ladder, 1);
        else
            (value < 0 ? classic_ladder_add_negative : classic_ladder_add)(
                &ladder, (int64_t)ceil(ldexp(log2(fabs(value)), FINE)), 1);
    }
    cr_assert_eq(classic_point_ladder(&point, &ladder), ERR_OK);
    return point.fit;
}

Test(classic_point, a_histogram_that_does_not_fit_names_a_range_in_which_it_does)
{
    static const struct {
        double low, high;
        enum classic_fit fit;
    } cases[] = {{46, 48, CLASSIC_NARROW},     {44, 46, CLASSIC_NARROW},
                 {393, 407, CLASSIC_NARROW},   {19600, 23600, CLASSIC_OUTSIDE},
                 {-21, -16, CLASSIC_OUTSIDE},  {-30, 5, CLASSIC_OUTSIDE},
                 {1e-7, 2e-7, CLASSIC_OUTSIDE}};

    cr_assert_eq(fit_of("", 0.01, 0.6), CLASSIC_FITS);
    cr_assert_eq(fit_of("", 0, 100), CLASSIC_FITS);
    cr_assert_eq(fit_of("", -0.5, 100), CLASSIC_OUTLIERS);
    cr_assert_eq(fit_of("", -1.5, 100), CLASSIC_OUTSIDE);
    cr_assert_eq(fit_of("", 1e-6, 1e-4), CLASSIC_OUTLIERS);
    cr_assert_eq(fit_of("x_seconds=10..20", 10, 20), CLASSIC_FITS);
    cr_assert_eq(fit_of("x_seconds=10..20", 10, 21), CLASSIC_OUTSIDE);
    cr_assert_eq(fit_of("x_seconds=-20..-10", -20, -9), CLASSIC_OUTLIERS);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        double low = cases[i].low, high = cases[i].high;
        char text[ERR_DETAIL_MAX], *entry;

        cr_assert_eq(fit_of("", low, high), cases[i].fit, "%g", low);
        classic_point_describe_fit(&point, text);
        entry = strstr(text, "x_seconds=");
        *strchr(entry, ' ') = '\0';
        cr_assert_eq(fit_of(entry, low, high), CLASSIC_FITS, "%s", entry);
        /* Each bound counts the values up to it, give or take one of the sender's buckets. */
        for (uint32_t row = 0; row < point.row_count; row++) {
            double bound = point.rows[row].bound, count = float_from_bits(point.rows[row].bits);
            int surely = 0, possibly = 0;

            for (int at = 0; at < VALUES; at++) {
                surely += value_at(low, high, at) <= bound - fabs(bound) / 1000;
                possibly += value_at(low, high, at) <= bound + fabs(bound) / 1000;
            }
            cr_assert(row == 0 || bound > point.rows[row - 1].bound);
            cr_assert(count >= surely && count <= possibly, "%s: %g at %g", entry, count, bound);
        }
    }
}
