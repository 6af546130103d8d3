/* A model of paced writers beside long work, in steps of a millisecond. */
#include <criterion/criterion.h>
#include <stdbool.h>

#include "node/worker/cpu_pace.h"
#include "storage/base/integers.h"

/* All rates are rows a millisecond. */
struct site {
    uint64_t due;    /* What the writers want to write. */
    uint64_t beside; /* What the site takes while the work runs, */
    uint64_t alone;  /* and while it pauses. */
    bool has_core;   /* The work has a core to itself. Otherwise it gets half of one. */
    uint64_t backlog;
    uint32_t least_cpu_ms;
};

struct outcome {
    uint64_t worked_percent;
    uint64_t behind_ms;      /* The most by which the writers were behind in the second half. */
    uint64_t first_pause_ms; /* 0: there was none. */
    uint64_t latest_ms;      /* The latest time in a period at which the work paused. */
};

static struct outcome simulate(struct site site, uint64_t wall_ms)
{
    enum { START_MS = 7777, LENGTH_MS = 60000 };
    struct cpu_pace pace = {.least_cpu_ms = site.least_cpu_ms};
    struct outcome outcome = {0};
    uint64_t worked_ms = 0, rows = 0, asleep_ms = 0;
    bool was_asleep = false;

    for (uint64_t ms = 0; ms < LENGTH_MS; ms++) {
        struct cpu_pace_clocks now = {START_MS + ms, wall_ms + ms,
                                      site.has_core ? worked_ms : worked_ms / 2, rows};
        uint64_t written;

        if (was_asleep && asleep_ms == 0)
            pace.resumed = now;
        if (now.now_ms >= pace.due_ms)
            asleep_ms = cpu_pace_begin_period(&pace, &now);
        was_asleep = asleep_ms > 0;
        written = min_u64(site.backlog + site.due, asleep_ms > 0 ? site.alone : site.beside);
        rows += written;
        site.backlog += site.due - written;
        if (ms > LENGTH_MS / 2 && site.due > 0)
            outcome.behind_ms = max_u64(outcome.behind_ms, site.backlog / site.due);
        if (asleep_ms == 0) {
            worked_ms++;
            continue;
        }
        asleep_ms--;
        outcome.first_pause_ms = outcome.first_pause_ms > 0 ? outcome.first_pause_ms : ms;
        outcome.latest_ms = max_u64(outcome.latest_ms, now.wall_ms % CPU_PACE_PERIOD_MS);
    }
    outcome.worked_percent = worked_ms * 100 / LENGTH_MS;
    return outcome;
}

Test(cpu_pace, writers_that_the_work_holds_back_catch_up_in_each_period)
{
    struct outcome outcome =
        simulate((struct site){.due = 1000, .beside = 700, .alone = 2000, .backlog = 5000000}, 0);

    cr_assert_lt(outcome.behind_ms, CPU_PACE_PERIOD_MS / 2);
    cr_assert_geq(outcome.worked_percent, 40);
}

Test(cpu_pace, writers_that_keep_up_cost_only_the_shortest_pause)
{
    struct outcome outcome = simulate((struct site){.due = 1000, .beside = 1100, .alone = 2000}, 0);

    cr_assert_eq(outcome.behind_ms, 0);
    cr_assert_eq(outcome.worked_percent, 90);
}

Test(cpu_pace, work_keeps_two_fifths_beside_writers_that_never_catch_up)
{
    struct site site = {.due = 9000, .beside = 700, .alone = 2000};
    uint64_t percent = simulate(site, 0).worked_percent;

    cr_assert(percent >= 40 && percent <= 43, "%d%%", (int)percent);
}

Test(cpu_pace, work_keeps_its_least_cpu_time)
{
    struct site site = {.due = 9000, .beside = 700, .alone = 2000, .least_cpu_ms = 175};
    uint64_t percent = simulate(site, 0).worked_percent;

    cr_assert(percent >= 70 && percent <= 72, "%d%%", (int)percent);
}

Test(cpu_pace, work_does_not_pause_without_writers_or_on_a_core_of_its_own)
{
    struct site idle = {.beside = 700, .alone = 2000};
    struct site roomy = {.due = 9000, .beside = 700, .alone = 2000, .has_core = true};

    cr_assert_eq(simulate(idle, 0).first_pause_ms, 0);
    cr_assert_eq(simulate(roomy, 0).first_pause_ms, 0);
}

Test(cpu_pace, pauses_follow_the_time_of_day_and_spare_short_work)
{
    for (uint64_t wall_ms = 0; wall_ms < CPU_PACE_PERIOD_MS; wall_ms += 71) {
        struct outcome outcome =
            simulate((struct site){.due = 9000, .beside = 700, .alone = 2000}, wall_ms);

        cr_assert_geq(outcome.first_pause_ms, CPU_PACE_PERIOD_MS);
        cr_assert_lt(outcome.latest_ms, CPU_PACE_PAUSE_MS_MAX);
    }
}
