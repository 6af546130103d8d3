/* The CPU time that compactions get if they would use a whole CPU. */
#include <criterion/criterion.h>

#include "node/worker/cpu_pace.h"

#define MS INT64_C(1000000)

/* What a host does in each tick, apart from the compactor. */
struct host {
    uint32_t cores;
    int64_t others_ms; /* The CPU time of the node's other threads. */
    int64_t unused_ms; /* What is idle or has a low priority; -1: the kernel does not report it. */
    uint64_t points_per_s;
};

static struct cpu_pace pace;

/* Returns how long the compactor has run in this tick, in milliseconds. */
static int64_t tick(const struct host *host)
{
    struct cpu_pace_clocks now = pace.seen;
    int64_t own_ms = 0;

    for (; own_ms < CPU_PACE_TICK_MS && !cpu_pace_pauses(&pace); own_ms++)
        pace.credit_ns -= MS;
    now.wall_ns += CPU_PACE_TICK_MS * MS;
    now.own_ns += own_ms * MS;
    now.others_ns += host->others_ms * MS;
    if (host->unused_ms >= 0) /* The compactor takes the rest from the writers. */
        now.unused_ns += (host->unused_ms > own_ms ? host->unused_ms : own_ms) * MS;
    cpu_pace_pass(&pace, &now, host->points_per_s);
    return own_ms;
}

static int64_t percent_on(struct host host)
{
    int64_t sum_ms = 0;

    pace = (struct cpu_pace){.cores = host.cores};
    for (int i = 0; i < 20; i++)
        (void)tick(&host);
    for (int i = 0; i < 100; i++)
        sum_ms += tick(&host);
    return sum_ms / 100;
}

Test(cpu_pace, compactions_get_a_tenth_of_a_cpu_and_what_writers_leave)
{
    cr_assert_eq(percent_on((struct host){2, 30, 0, 1000000}), 10);
    cr_assert_eq(percent_on((struct host){2, 180, 20, 1000000}), 10);
    cr_assert_eq(percent_on((struct host){2, 60, 120, 1000000}), 40);
    cr_assert_eq(percent_on((struct host){4, 60, 340, 1000000}), 100);
    cr_assert_eq(percent_on((struct host){2, 60, 0, 10}), 100, "few writes");
    cr_assert_eq(percent_on((struct host){2, 5, 0, 1000000}), 100, "cheap writes");
}

Test(cpu_pace, idle_cpus_beyond_the_quota_of_a_container_are_not_spare)
{
    cr_assert_eq(percent_on((struct host){1, 90, 1500, 1000000}), 10);
    cr_assert_eq(percent_on((struct host){16, 90, 1500, 1000000}), 100);
}

Test(cpu_pace, a_kernel_that_does_not_report_idle_time_has_none)
{
    cr_assert_eq(percent_on((struct host){4, 60, -1, 1000000}), 10);
}

Test(cpu_pace, one_slow_sync_does_not_end_the_pauses_and_no_debt_prolongs_them)
{
    const struct host busy = {2, 60, 0, 1000000};
    int64_t sum_ms = 0;

    (void)percent_on(busy);
    (void)tick(&(struct host){2, 0, 0, 1000000});
    cr_assert_leq(tick(&busy), 10);
    pace.credit_ns = -30000 * MS;
    for (int i = 0; i < 6; i++)
        sum_ms += tick(&busy);
    cr_assert_gt(sum_ms, 0);
}

Test(cpu_pace, this_kernel_reports_its_unused_time)
{
    cr_assert_neq(cpu_pace_read().unused_ns, 0);
}
