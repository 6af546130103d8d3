/* The token time under wrong clocks. */
#include <criterion/criterion.h>

#include "node/site/tokens/token_clock.h"
#include "tests/support/seed.h"

#define DAY_MS  INT64_C(86400000)
#define YEAR_MS (365 * DAY_MS)
#define NOW_MS  INT64_C(1800000000000)
#define NOW_S   1800000000u

static struct token_clock node;
static struct token_clock_sample sample = {.recorded_s = NOW_S};

static uint32_t after_a_second(int64_t site_ms, bool is_vouched)
{
    sample.steady_ms += 1000;
    sample.site_ms = site_ms;
    sample.is_vouched = is_vouched;
    token_clock_update(&node, sample);
    return token_clock_now_s(&node);
}

Test(token_clock, is_unknown_until_a_clock_or_a_record_is_credible)
{
    sample.recorded_s = 0;
    cr_assert_eq(after_a_second(-1, false), 0);
    cr_assert_eq(after_a_second(5000, true), 0);
    cr_assert_eq(after_a_second(NOW_MS, false), NOW_S);
}

Test(token_clock, runs_on_from_the_record_in_1970_and_twelve_years_ahead)
{
    cr_assert_eq(after_a_second(5000, true), NOW_S);
    cr_assert_eq(after_a_second(-1, false), NOW_S + 1);
    cr_assert_eq(after_a_second(NOW_MS + 12 * YEAR_MS, false), NOW_S + 2);
    cr_assert_gt(node.doubted_ms, 11 * YEAR_MS);
    cr_assert_eq(after_a_second(NOW_MS + 9000, false), NOW_S + 9);
    cr_assert_eq(node.doubted_ms, 0);
    cr_assert_eq(node.jumped_s, NOW_S);
}

Test(token_clock, believes_a_winter_without_power_and_goes_back_only_if_vouched_for)
{
    cr_assert_eq(after_a_second(NOW_MS + 200 * DAY_MS, false), NOW_S + 200 * 86400);
    cr_assert_eq(node.jumped_s, NOW_S + 200 * 86400);
    cr_assert_eq(after_a_second(NOW_MS, false), NOW_S + 200 * 86400 + 1);
    cr_assert_lt(node.doubted_ms, 0);
    cr_assert_eq(after_a_second(NOW_MS, true), NOW_S);
}

Test(token_clock, follows_the_correction_of_the_leader_but_no_old_record)
{
    (void)after_a_second(NOW_MS + 9 * DAY_MS, false);
    sample.recorded_s = NOW_S + 8 * 86400;
    cr_assert_eq(after_a_second(-1, false), NOW_S + 9 * 86400 + 1);
    sample.recorded_s = NOW_S + 50;
    cr_assert_eq(after_a_second(-1, false), NOW_S + 50);
}

Test(token_clock, a_suspension_is_not_running_time)
{
    (void)after_a_second(NOW_MS, false);
    sample.steady_ms += 12 * YEAR_MS;
    cr_assert_leq(after_a_second(NOW_MS + 12 * YEAR_MS, false), NOW_S + 60);
}

Test(token_clock, never_goes_back_or_leaps_for_a_clock_that_nobody_vouches_for)
{
    static const int64_t errors_ms[] = {0,     -NOW_MS,      12 * YEAR_MS, -30 * DAY_MS,
                                        -5000, 200 * YEAR_MS};
    uint64_t seed = seed_of_run("token_clock");
    uint32_t before_s = NOW_S;

    for (int64_t true_ms = NOW_MS; true_ms < NOW_MS + DAY_MS; true_ms += 1000) {
        uint32_t now_s = after_a_second(true_ms + errors_ms[seed_below(&seed, 6)], false);

        cr_assert(now_s >= before_s && now_s <= true_ms / 1000);
        before_s = now_s;
        if (seed_below(&seed, 100) == 0) { /* It is recorded, and the node restarts. */
            sample.recorded_s = now_s;
            node = (struct token_clock){0};
        }
    }
    cr_assert_gt(before_s, NOW_S + 86400 - 100);
}
