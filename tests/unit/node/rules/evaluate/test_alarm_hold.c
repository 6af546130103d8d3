#include <criterion/criterion.h>

#include "node/rules/evaluate/alarm_hold.h"
#include "tests/support/seed.h"

static void send_whole(struct alarm_hold *hold, int64_t known_ms, uint64_t now_ms)
{
    alarm_hold_begin(hold, known_ms);
    alarm_hold_finish(hold, now_ms);
    alarm_hold_accept(hold);
}

/* One alert fires at each evaluation, and `ends` has the end with which it was first accepted. */
Test(alarm_hold, each_alert_is_held_from_its_own_first_acceptance)
{
    enum { EVALUATIONS = 600 };
    uint64_t seed = 1, now_ms = 0, ends[EVALUATIONS] = {0};
    struct alarm_hold hold = {0};
    bool is_up = true;

    for (int64_t known = 1; known < EVALUATIONS; known++) {
        now_ms += seed_below(&seed, 40000);
        is_up ^= seed_below(&seed, 15) == 0;
        for (int64_t fired = 1; fired <= known; fired++) {
            uint64_t until_ms = alarm_hold_until(&hold, fired, now_ms);

            if (ends[fired] != 0) {
                cr_assert_eq(until_ms, ends[fired] > now_ms ? ends[fired] : 0);
            } else {
                cr_assert_gt(until_ms, now_ms + ALARM_HOLD_MS);
                cr_assert_leq(until_ms, now_ms + ALARM_HOLD_MS + ALARM_HOLD_STEP_MS);
                ends[fired] = is_up ? until_ms : 0;
            }
        }
        alarm_hold_begin(&hold, known);
        alarm_hold_finish(&hold, now_ms);
        (is_up ? alarm_hold_accept : alarm_hold_fail)(&hold);
    }
}

Test(alarm_hold, a_state_in_several_requests_counts_only_if_all_are_accepted)
{
    struct alarm_hold hold = {0};

    alarm_hold_begin(&hold, 10);
    alarm_hold_fail(&hold);
    alarm_hold_finish(&hold, 0);
    alarm_hold_accept(&hold);
    alarm_hold_begin(&hold, 20);
    alarm_hold_accept(&hold);
    cr_assert_eq(alarm_hold_released(&hold, UINT64_MAX), 0);
    alarm_hold_finish(&hold, 0);
    alarm_hold_begin(&hold, 30); /* The same request begins the next state. */
    alarm_hold_accept(&hold);
    cr_assert_eq(alarm_hold_released(&hold, UINT64_MAX), 20);
}

Test(alarm_hold, an_outage_restarts_only_the_holds_that_still_run)
{
    struct alarm_hold hold = {0};

    send_whole(&hold, 10, 0);
    send_whole(&hold, 20, ALARM_HOLD_MS);
    alarm_hold_restart(&hold, ALARM_HOLD_MS + ALARM_HOLD_STEP_MS);
    cr_assert_eq(alarm_hold_released(&hold, UINT64_MAX), 10);
}

Test(alarm_hold, a_time_that_is_evaluated_again_is_not_covered)
{
    struct alarm_hold hold = {0};

    send_whole(&hold, 10, 0);
    alarm_hold_rewind(&hold, 20);
    cr_assert_eq(alarm_hold_until(&hold, 10, 2 * ALARM_HOLD_MS), 0);
    alarm_hold_rewind(&hold, 10);
    cr_assert_eq(alarm_hold_until(&hold, 9, 2 * ALARM_HOLD_MS), 0);
    cr_assert_gt(alarm_hold_until(&hold, 10, 2 * ALARM_HOLD_MS), 3 * ALARM_HOLD_MS);
}
