/* Sets of windows beside an array of flags, and the times of rounds. */
#include <criterion/criterion.h>

#include "node/rollups/state/rollup_windows.h"
#include "tests/support/seed.h"

#define S_NS INT64_C(1000000000)

enum { WINDOWS = 2000 };

/* Window 0 begins long before 1970. */
static const struct windows tens = {.every_ns = 10, .offset_ns = 3};

static int64_t start_of(uint64_t window)
{
    return (int64_t)window * 10 - 9997;
}

Test(rollup_windows, steps_cover_each_changed_window_after_the_horizon_exactly_once)
{
    uint64_t seed = seed_of_run("rollup_windows");

    for (unsigned run = 0; run < 200; run++) {
        bool changed[WINDOWS] = {0}, computed[WINDOWS] = {0};
        uint64_t adds = seed_below(&seed, 700), first = seed_below(&seed, WINDOWS / 4);
        bool is_exact = adds <= ROLLUP_RANGES_MAX && run % 2 == 0;
        struct rollup_windows set = {0};

        for (uint64_t i = 0; i < adds; i++) {
            uint64_t at = seed_below(&seed, WINDOWS - 1), last = at + seed_below(&seed, 2);

            changed[at] = changed[last] = true;
            rollup_windows_add(&set,
                               rollup_windows_around(&tens, start_of(at) + 4, start_of(last) + 9));
        }
        if (run % 2 == 1)
            rollup_windows_coarsen(&set, 1 + (uint32_t)seed_below(&seed, 20));
        (void)rollup_windows_expire(&set, &tens, start_of(first) - (int64_t)seed_below(&seed, 10));
        while (set.count > 0) {
            uint64_t width = 1 + seed_below(&seed, 50);
            struct rollup_range step = rollup_windows_step(&set, &tens, width);

            cr_assert(step.from_ns < step.to_ns && rollup_windows_count(&tens, step) <= width);
            cr_assert_eq(windows_start(&tens, step.from_ns), step.from_ns);
            for (int64_t at = step.from_ns; at < step.to_ns; at += 10) {
                cr_assert_not(computed[(at - start_of(0)) / 10]);
                computed[(at - start_of(0)) / 10] = true;
            }
            rollup_windows_done(&set, step);
        }
        for (uint64_t at = 0; at < WINDOWS; at++) {
            if (at < first || changed[at] || is_exact)
                cr_assert_eq(computed[at], at >= first && changed[at]);
        }
    }
}

Test(rollup_windows, the_narrowest_gap_is_closed_and_expired_windows_are_counted)
{
    struct rollup_windows set = {3, {{3, 13}, {103, 113}, {133, 143}}};

    rollup_windows_coarsen(&set, 2);
    cr_assert(set.count == 2 && set.ranges[1].from_ns == 103 && set.ranges[1].to_ns == 143);
    cr_assert_eq(rollup_windows_expire(&set, &tens, 114), 3);
    cr_assert(set.count == 1 && set.ranges[0].from_ns == 123);
}

Test(rollup_windows, skipping_loses_no_window_and_can_stop_at_each)
{
    uint64_t seed = seed_of_run("rollup_windows"), seen = 0;

    for (unsigned run = 0; run < 2000; run++) {
        struct rollup_windows set = {0}, skipped = {0};

        rollup_windows_add(&set, (struct rollup_range){start_of(0), start_of(3)});
        rollup_windows_add(&set, (struct rollup_range){start_of(5), start_of(9)});
        rollup_windows_skip(&set, &tens, seed_below(&seed, UINT64_MAX), &skipped);
        seen |= UINT64_C(1) << (rollup_windows_step(&set, &tens, 1).from_ns - start_of(0)) / 10;
        while (skipped.count > 0)
            rollup_windows_add(&set, skipped.ranges[--skipped.count]);
        cr_assert(set.count == 2 && set.ranges[0].to_ns == start_of(3) &&
                  set.ranges[1].from_ns == start_of(5) && set.ranges[1].to_ns == start_of(9));
    }
    cr_assert_eq(seen, 0x1e7);
}

Test(rollup_windows, all_of_time_takes_a_bounded_number_of_widening_steps)
{
    static const struct windows kinds[] = {
        {.every_ns = 1}, {.every_ns = 7 * S_NS}, {.every_ns = MONTHS_AVERAGE_NS, .months = 1}};

    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++) {
        struct rollup_windows set = {0};

        rollup_windows_add(&set, rollup_windows_around(&kinds[i], INT64_MIN, INT64_MAX));
        for (uint64_t width = 1, steps = 0; set.count > 0;
             width *= width < UINT64_MAX / 4 ? 4 : 1) {
            rollup_windows_done(&set, rollup_windows_step(&set, &kinds[i], width));
            cr_assert_lt(++steps, 40);
        }
    }
}

Test(rollup_windows, rounds_follow_the_width_or_resample_every)
{
    static const struct {
        int64_t width_s, offset_s, every_s, now_s, next_s;
    } cases[] = {{10, 0, 0, 20, 30},   {60, 15, 0, 20, 75},         {300, 0, 0, 61, 120},
                 {3600, 0, 0, 0, 360}, {3600, 0, 1500, 3000, 3600}, {60, 0, 600, 61, 600}};

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct windows windows = {.every_ns = cases[i].width_s * S_NS,
                                  .offset_ns = cases[i].offset_s * S_NS};

        cr_assert_eq(
            rollup_windows_next_round(&windows, cases[i].every_s * S_NS, cases[i].now_s * S_NS),
            cases[i].next_s * S_NS, "case %zu", i);
    }
}
