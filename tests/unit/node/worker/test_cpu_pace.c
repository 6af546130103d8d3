/* The CPU time that queries and compactions get if they would use a whole CPU. */
#include <criterion/criterion.h>

#include "node/worker/cpu_pace.h"

#define MS INT64_C(1000000)

Test(cpu_pace, queries_give_way_only_to_writers_that_need_the_machine)
{
    static const struct {
        struct cpu_pace_span span;
        int64_t percent;
    } cases[] = {
        {{100 * MS, 60 * MS, 0, 1000000}, 3},          {{100 * MS, 60 * MS, 80 * MS, 1000000}, 33},
        {{100 * MS, 60 * MS, 300 * MS, 1000000}, 100}, {{100 * MS, 60 * MS, 0, 10}, 100},
        {{100 * MS, 5 * MS, 0, 1000000}, 100},
    };

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct cpu_pace pace = {0};
        int64_t got_ms = 0;

        for (int tick = 0; tick < 100; tick++) {
            cpu_pace_pass(&pace, &cases[i].span, CPU_PACE_QUERIES, 1);
            for (int ms = 0; ms < 100 && !cpu_pace_pauses(&pace); ms++, got_ms++)
                pace.credit_ns -= MS;
        }
        cr_assert_eq(got_ms / 100, cases[i].percent, "case %zu", i);
        cpu_pace_pass(&pace, &(struct cpu_pace_span){100 * MS, 0, 0, 1000000}, CPU_PACE_QUERIES, 1);
        cr_assert_eq(cpu_pace_pauses(&pace), cases[i].percent < 100, "a slow sync");
        pace.credit_ns = -30000 * MS; /* After a long scan. */
        for (int tick = 0; tick < 5; tick++)
            cpu_pace_pass(&pace, &cases[i].span, CPU_PACE_QUERIES, 1);
        cr_assert(!cpu_pace_pauses(&pace));
    }
}

Test(cpu_pace, jobs_that_never_pause_cannot_starve_the_others)
{
    const struct cpu_pace_span span = {100 * MS, 60 * MS, 0, 1000000};
    struct cpu_pace pace = {0};

    for (int tick = 1; tick <= 100; tick++) {
        pace.credit_ns -= 20 * MS;
        cpu_pace_pass(&pace, &span, CPU_PACE_QUERIES, 1);
        cr_assert_eq(cpu_pace_pauses(&pace), tick % 5 != 0, "tick %d", tick);
    }
}

Test(cpu_pace, compactions_get_a_tenth_of_a_cpu_and_what_writers_leave)
{
    static const struct {
        struct cpu_pace_span span;
        int64_t percent;
    } cases[] = {
        {{100 * MS, 30 * MS, 0, 1000000}, 10},       {{100 * MS, 180 * MS, 0, 1000000}, 10},
        {{100 * MS, 60 * MS, 80 * MS, 1000000}, 40}, {{100 * MS, 60 * MS, 300 * MS, 1000000}, 100},
        {{100 * MS, 60 * MS, 0, 10}, 100},
    };

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct cpu_pace pace = {0};
        int64_t got_ms = 0;

        for (int tick = 0; tick < 100; tick++) {
            cpu_pace_pass(&pace, &cases[i].span, CPU_PACE_COMPACTIONS, 1);
            for (int ms = 0; ms < 100 && !cpu_pace_pauses(&pace); ms++, got_ms++)
                pace.credit_ns -= MS;
        }
        cr_assert_eq(got_ms / 100, cases[i].percent, "case %zu", i);
    }
}

Test(cpu_pace, a_kernel_that_does_not_report_idle_time_has_none)
{
    const struct cpu_pace_clocks silent = {100 * MS, 10 * MS, 0}, then = {100 * MS, 10 * MS, 7},
                                 now = {200 * MS, 40 * MS, 7.5};
    struct cpu_pace_span span = cpu_pace_between(&then, &now, 5);

    cr_assert(span.wall_ns == 100 * MS && span.others_ns == 30 * MS && span.idle_ns == 500 * MS);
    cr_assert_eq(cpu_pace_between(&silent, &now, 5).idle_ns, 0);
    cr_assert_eq(cpu_pace_between(&then, &silent, 5).idle_ns, 0);
}
