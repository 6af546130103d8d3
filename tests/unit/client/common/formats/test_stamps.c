#include "client/common/formats/stamps.h"

#include <criterion/criterion.h>
#include <pthread.h>
#include <stdatomic.h>

#include "storage/base/clk.h"

#define NOW INT64_C(1700000000123456789)

static struct stamps stamps;
static struct stamps_fields fields;

static void begin(uint64_t count)
{
    stamps_begin(&stamps, stamps_reserve(NOW, count), count);
}

static void tear_down(void)
{
    stamps_fini(&stamps);
}

TestSuite(stamps, .fini = tear_down);

static int64_t take(uint64_t series, uint32_t field, uint32_t other_field)
{
    int64_t time_ns;

    stamps_fields_clear(&fields);
    stamps_fields_add(&fields, field);
    stamps_fields_add(&fields, other_field);
    return stamps_try(&stamps, series, &fields, &time_ns) ? time_ns
                                                          : stamps_take(&stamps, series, &fields);
}

Test(stamps, only_a_repeated_field_moves_its_series)
{
    begin(8);
    for (uint32_t field = 0; field < 1000; field++)
        cr_assert_eq(take(1, field, field), NOW);
    cr_assert_eq(take(1, 1000, 999), NOW + 1);
    cr_assert_eq(take(1, 0, 998), NOW + 1);
    cr_assert_eq(take(2, 0, 999), NOW);
    cr_assert_eq(take(1, 0, 5), NOW + 2);
    cr_assert_eq(take(2, 0, 5), NOW + 1);
}

Test(stamps, a_series_skips_the_times_of_other_batches)
{
    int64_t other_ns;

    begin(2);
    other_ns = stamps_reserve(NOW, 10);
    cr_assert_eq(other_ns, NOW + 2);
    for (uint64_t series = 1; series <= 2; series++) {
        cr_assert_eq(take(series, 0, 0), NOW);
        cr_assert_eq(take(series, 0, 0), series == 1 ? NOW + 1 : other_ns + 10);
        cr_assert_eq(take(series, 0, 0), other_ns + 9 + (int64_t)series);
    }
}

Test(stamps, memory_is_bounded_and_forgotten_series_get_a_later_time)
{
    begin(8);
    for (uint64_t series = 1; series < 300000; series++) {
        int64_t time_ns = take(series, 0, 0);

        if (series == 100000)
            cr_assert_eq(time_ns, NOW);
    }
    cr_assert_leq(stamps_bytes(&stamps), 6 << 20);
    cr_assert_gt(take(1, 0, 0), NOW);
}

Test(stamps, unrelated_rows_beyond_the_range_get_free_times)
{
    begin(2);
    (void)stamps_reserve(NOW, 5);
    cr_assert_eq(stamps_take_alone(&stamps, 1), NOW + 1);
    cr_assert_eq(stamps_take_alone(&stamps, 2), NOW + 7);
}

Test(stamps, times_ascend_unless_the_clock_is_set_far_back)
{
    cr_assert_eq(stamps_reserve(NOW, 3), NOW);
    cr_assert_eq(stamps_reserve(NOW - NS_PER_S / 2, 1), NOW + 3);
    cr_assert_eq(stamps_reserve(NOW - 2 * NS_PER_S, 1), NOW - 2 * NS_PER_S);
}

Test(stamps, a_coarse_reading_gets_random_digits)
{
    int64_t second_ns = NOW - NOW % NS_PER_S, offsets = 0;

    for (int i = 0; i < 8; i++, second_ns += NS_PER_S) {
        int64_t offset_ns = stamps_reserve(second_ns, 1) - second_ns;

        cr_assert(offset_ns >= 0 && offset_ns < 10 * NS_PER_MS);
        offsets |= offset_ns;
    }
    cr_assert_neq(offsets, 0);
}

enum { THREADS = 4, EACH = 20000 };

static atomic_uchar given[THREADS * EACH];

static void *reserve_many(void *arg)
{
    for (int i = 0; i < EACH; i++)
        given[stamps_reserve(NOW, 1) - NOW]++;
    return arg;
}

Test(stamps, threads_with_a_stopped_clock_share_no_time)
{
    pthread_t threads[THREADS];

    for (int i = 0; i < THREADS; i++)
        cr_assert_eq(pthread_create(&threads[i], NULL, reserve_many, NULL), 0);
    for (int i = 0; i < THREADS; i++)
        cr_assert_eq(pthread_join(threads[i], NULL), 0);
    for (int i = 0; i < THREADS * EACH; i++)
        if (given[i] != 1)
            cr_assert_fail("time %d was given %d times", i, given[i]);
}
