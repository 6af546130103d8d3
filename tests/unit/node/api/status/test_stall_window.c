#include <criterion/criterion.h>

#include "node/api/status/stall_window.h"

static struct stall_window window;
static struct stall_totals totals = {.now_ms = 5000, .late_ms = 9000};

/* Take `count` samples, each of which adds `each` to the totals. */
static struct stall_summary run(int count, struct stall_totals each)
{
    struct stall_summary summary = {0};

    for (int i = 0; i < count; i++) {
        totals.now_ms += each.now_ms;
        totals.late_ms += each.late_ms;
        totals.cpu_ms += each.cpu_ms;
        summary = stall_window_add(&window, totals);
    }
    return summary;
}

Test(stall_window, a_busy_worker_has_no_stalls)
{
    struct stall_summary summary = run(31, (struct stall_totals){1000, 600, 950});

    cr_assert_eq(summary.window_ms, 30000);
    cr_assert_eq(summary.stalled_ms, 0);
}

Test(stall_window, stalls_count_for_a_minute)
{
    struct stall_summary summary;

    run(100, (struct stall_totals){1000, 0, 50});
    run(1, (struct stall_totals){9000, 8050, 50});
    run(3, (struct stall_totals){1000, 150, 50});
    summary = run(4, (struct stall_totals){2000, 1550, 50});
    cr_assert_eq(summary.window_ms, STALL_WINDOW_MS);
    cr_assert_eq(summary.stalls, 5);
    cr_assert_eq(summary.stalled_ms, 8000 + 3 * 100 + 4 * 1500);
    cr_assert_eq(summary.longest_ms, 8000);
    cr_assert_eq(run(30, (struct stall_totals){2000, 0, 50}).stalled_ms, 0);
}

Test(stall_window, a_new_worker_begins_afresh)
{
    run(10, (struct stall_totals){1000, 900, 50});
    totals.late_ms = totals.cpu_ms = 0;
    cr_assert_eq(run(2, (struct stall_totals){1000, 0, 50}).stalled_ms, 0);
}
