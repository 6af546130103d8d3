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
