#include <criterion/criterion.h>

#include "replication/log/write_budget.h"
#include "tests/support/seed.h"

#define GB  UINT64_C(1000000000)
#define MIB UINT64_C(1048576)
#define TIB (MIB * MIB)

#define EVERY_100_MS UINT64_C(4800000000) /* The budget that has this interval. */

enum { PAGE = 4096, MINUTE_MS = 60 * 1000, HOUR_MS = 60 * MINUTE_MS };

static struct write_budget budget_of(uint64_t bytes_per_day, uint64_t burst_bytes)
{
    struct write_budget budget;

    write_budget_init(&budget, bytes_per_day, burst_bytes, true, 0);
    return budget;
}

/* Writes `bytes` whenever the budget allows it for an hour, and returns the bytes per day. The wall
 * clock jumps at random every `jump_ms`, unless that is 0. */
static uint64_t saturate(struct write_budget *budget, uint64_t bytes, uint64_t jump_ms)
{
    uint64_t seed = seed_of_run("write_budget"), written = 0, jumped_ms = 0;
    int64_t offset_ms = 0;

    for (uint64_t now_ms = 0; now_ms < HOUR_MS;) {
        uint32_t wait_ms = write_budget_schedule(budget, (int64_t)now_ms + offset_ms).wait_ms;

        if (wait_ms > WRITE_BUDGET_INTERVAL_MS_MAX)
            cr_assert_fail("a wait of %u ms", wait_ms);
        now_ms += wait_ms + 1;
        write_budget_advance(budget, now_ms);
        write_budget_charge(budget, bytes);
        written += bytes;
        if (jump_ms > 0 && now_ms - jumped_ms >= jump_ms) {
            offset_ms = (int64_t)(seed_next(&seed) >> 20) - (INT64_C(1) << 43);
            jumped_ms = now_ms;
        }
    }
    return written * 24;
}

Test(write_budget, nothing_waits_until_the_bucket_is_empty)
{
    struct write_budget budget = budget_of(EVERY_100_MS, MIB);

    for (uint64_t left = MIB; left > 0; left -= PAGE) {
        cr_assert_eq(write_budget_left_bytes(&budget), left);
        cr_assert_eq(write_budget_schedule(&budget, 50).wait_ms, 0);
        write_budget_charge(&budget, PAGE);
    }
    cr_assert_eq(write_budget_left_bytes(&budget), 0);
    cr_assert_eq(write_budget_schedule(&budget, 50).wait_ms, 50);
}

Test(write_budget, the_interval_follows_from_the_budget_and_is_bounded)
{
    static const uint64_t cases[][2] = {
        {1000000, 1000}, {GB, 480}, {2 * GB, 240}, {5 * GB, 96}, {TIB, 4}};

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct write_budget budget = budget_of(cases[i][0], 0);

        cr_assert_eq(write_budget_interval_ms(&budget), cases[i][1]);
        write_budget_charge(&budget, TIB);
        cr_assert_leq(write_budget_interval_ms(&budget), WRITE_BUDGET_INTERVAL_MS_MAX);
        cr_assert_leq(write_budget_interval_ms(&budget), 4 * cases[i][1]);
    }
}

Test(write_budget, small_files_are_saved_at_least_every_ten_seconds)
{
    cr_assert_eq(write_budget_file_interval_ms(EVERY_100_MS), 5000);
    cr_assert_eq(write_budget_file_interval_ms(GB), 10000);
}

Test(write_budget, constant_demand_stays_within_the_share_of_the_log)
{
    static const uint64_t budgets[] = {GB, 2 * GB, 5 * GB, 50 * GB};

    for (size_t i = 0; i < sizeof budgets / sizeof *budgets; i++) {
        for (uint64_t pages = 1; pages <= 2; pages++) {
            struct write_budget budget = budget_of(budgets[i], 0);
            uint64_t percent = saturate(&budget, pages * PAGE, 0) * 100 / budgets[i];

            cr_assert(percent >= 70 && percent <= 80, "%u%%", (unsigned)percent);
            cr_assert_not(write_budget_is_exceeded(&budget));
        }
    }
}

Test(write_budget, a_wall_clock_that_jumps_adds_no_tokens)
{
    struct write_budget budget = budget_of(EVERY_100_MS, 0);

    cr_assert_leq(saturate(&budget, PAGE, 300), EVERY_100_MS * 81 / 100);
}

Test(write_budget, the_schedule_releases_before_the_write_and_allows_a_late_one)
{
    struct write_budget budget = budget_of(EVERY_100_MS, 0);

    for (int64_t wall_ms = -300; wall_ms < 300; wall_ms++) {
        struct write_schedule schedule = write_budget_schedule(&budget, wall_ms);
        int64_t phase_ms = (wall_ms + 300) % 100;

        cr_assert_eq(schedule.released_ms, (phase_ms + 5) % 100);
        cr_assert_eq(schedule.imminent, phase_ms >= 95);
        cr_assert_eq(schedule.open, phase_ms >= 95 || phase_ms < 20);
        cr_assert_eq(schedule.wait_ms, (phase_ms < 20 ? 20 : 100) - phase_ms);
    }
    write_budget_charge(&budget, 100 * PAGE);
    cr_assert_eq(write_budget_schedule(&budget, 1).wait_ms, 99);
    cr_assert_not(write_budget_schedule(&budget, 1).open);
}

Test(write_budget, any_debt_is_repaid_and_pacing_ends_within_minutes)
{
    struct write_budget budget = budget_of(EVERY_100_MS, 1024 * MIB);

    write_budget_charge(&budget, TIB);
    cr_assert_eq(write_budget_interval_ms(&budget), 400);
    cr_assert(write_budget_is_exceeded(&budget));
    write_budget_advance(&budget, MINUTE_MS);
    cr_assert_gt(write_budget_left_bytes(&budget), 0);
    cr_assert_eq(write_budget_interval_ms(&budget), 100);
    write_budget_advance(&budget, 6 * MINUTE_MS);
    cr_assert_eq(write_budget_interval_ms(&budget), 0);
}

Test(write_budget, the_bucket_does_not_overflow_and_a_restart_does_not_fill_it)
{
    struct write_budget budget;

    write_budget_init(&budget, 5 * GB, 1024 * MIB, false, 1000);
    cr_assert_eq(write_budget_interval_ms(&budget), 0);
    write_budget_advance(&budget, 0);
    cr_assert_leq(write_budget_left_bytes(&budget), 5 * GB / 288);
    write_budget_advance(&budget, UINT64_C(24) * HOUR_MS);
    cr_assert_eq(write_budget_left_bytes(&budget), 1024 * MIB);

    budget = budget_of(TIB, TIB);
    write_budget_advance(&budget, UINT64_C(10) * 365 * 24 * HOUR_MS);
    cr_assert_eq(write_budget_left_bytes(&budget), TIB);
}

Test(write_budget, few_small_writes_follow_a_bulk_write_and_only_briefly)
{
    struct write_budget budget = budget_of(EVERY_100_MS, 0);
    unsigned writes = 0;

    write_budget_note_bulk(&budget);
    cr_assert(write_budget_schedule(&budget, 50).open);
    for (; writes < 100 && write_budget_schedule(&budget, 50).wait_ms == 0; writes++)
        write_budget_charge(&budget, PAGE);
    cr_assert_eq(writes, 8);

    write_budget_note_bulk(&budget);
    write_budget_advance(&budget, 50);
    cr_assert_eq(write_budget_schedule(&budget, 50).wait_ms, 50);
}
