/* A long run fits a timeline of a fixed size. */
#include "loadgen/timeline.h"

#include <criterion/criterion.h>

Test(timeline, loses_no_row_and_keeps_a_peak_in_its_own_step)
{
    static struct timeline timeline;
    static struct tally tally;
    uint64_t rows = 0, peaks = 0;

    timeline_init(&timeline, 200);
    for (int i = 1; i <= 4000; i++) {
        tally.seconds = i * 0.05;
        tally.counts.rows++;
        histogram_record(&tally.latency, i == 77 ? 900000000 : 1000000);
        if (timeline_is_due(&timeline, tally.seconds))
            timeline_add(&timeline, &tally);
    }
    timeline_add(&timeline, &tally);
    cr_assert_eq(timeline.count, 200);
    for (uint32_t i = 0; i < timeline.count; i++) {
        rows += timeline.steps[i].rows;
        peaks += timeline.steps[i].max_ms > 1.01;
    }
    cr_assert_eq(rows, 4000);
    cr_assert_eq(peaks, 1);
}

Test(timeline, finds_the_slowest_second)
{
    struct timeline_seconds timed = {0};

    timeline_mark_second(&timed, 12, 5000); /* The warm-up does not count. */
    cr_assert_not(timeline_has_second(&timed));
    timeline_mark_second(&timed, 13, 6000);
    cr_assert(timeline_has_second(&timed));
    cr_assert_float_eq(timed.slowest_rows_per_s, 1000, 1e-9);
    timeline_mark_second(&timed, 15, 7000); /* The generator was held up. */
    timeline_mark_second(&timed, 15.05, 7000);
    timeline_mark_second(&timed, 16, 9000);
    cr_assert_float_eq(timed.slowest_rows_per_s, 500, 1e-9);
    timeline_mark_second(&timed, 17, 9000);
    cr_assert_float_eq(timed.slowest_rows_per_s, 0, 1e-9);
}
