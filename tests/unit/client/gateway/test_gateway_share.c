#include <criterion/criterion.h>
#include <string.h>

#include "client/gateway/gateway_share.h"
#include "storage/base/clk.h"

static struct gateway_share share;
static int64_t now_ms = INT64_C(1800000000000), listed_ms;

/* Play a slot for each character, `rounds` times: '.' is filled, 'x' fails, 'o' is excused, and '-'
 * is not polled. Returns the milliseconds until the source was first listed, or -1. */
static int64_t play(int64_t every_ms, const char *slots, int rounds)
{
    int64_t began_ms = now_ms, first_ms = -1;

    listed_ms = 0;
    for (size_t i = 0; i < strlen(slots) * (size_t)rounds; i++) {
        char slot = slots[i % strlen(slots)];

        if (slot == '.')
            gateway_share_fill(&share, every_ms * NS_PER_MS, now_ms * NS_PER_MS);
        if (slot == 'x')
            gateway_share_fail(&share, every_ms * NS_PER_MS, (uint64_t)now_ms, "no response");
        if (slot == 'o')
            gateway_share_excuse(&share);
        for (int64_t end_ms = now_ms + every_ms; now_ms < end_ms; now_ms += 100) {
            if (!gateway_share_is_low(&share, (uint64_t)now_ms))
                continue;
            listed_ms += 100;
            first_ms = first_ms < 0 ? now_ms - began_ms : first_ms;
        }
    }
    return first_ms;
}

static void expect_listed(int64_t every_ms, const char *slots)
{
    int rounds = (int)(300000 / every_ms / (int64_t)strlen(slots));
    int64_t first_ms;

    share = (struct gateway_share){0};
    first_ms = play(every_ms, slots, rounds);
    cr_assert(first_ms > 10000 && first_ms <= 55000, "%s: %lld", slots, (long long)first_ms);
    cr_assert_eq(play(every_ms, slots, rounds), 0, "%s", slots);
    cr_assert_eq(listed_ms, every_ms * (int64_t)strlen(slots) * rounds, "%s flaps", slots);
}

static const char *cause(void)
{
    static struct flow flow;

    gateway_share_describe(&share, (uint64_t)now_ms, "too slow", "raise every", &flow);
    cr_assert(flow_has_stopped(&flow));
    cr_assert_eq(flow.remedy[0] != '\0', strstr(flow.cause, "too slow") != NULL);
    return flow.cause;
}

Test(gateway_share, a_low_share_is_listed_within_a_minute_and_stays_listed)
{
    expect_listed(100, ".--");
    expect_listed(1000, ".--");
    expect_listed(5000, ".--");
    expect_listed(1000, ".-");
    cr_assert_str_eq(cause(), "too slow (it misses over a quarter of its slots)");
    expect_listed(15000, ".xx");
    expect_listed(1000, "........xxxxxxx");
    cr_assert_str_eq(cause(), "no response (it misses over a quarter of its slots)");
    expect_listed(1000, "x");
    cr_assert_str_eq(cause(), "no response");
}

Test(gateway_share, occasional_misses_are_never_listed)
{
    cr_assert_eq(play(1000, "....x", 1000), -1);
    cr_assert_eq(play(1000, "..............................xxxxxxxxx", 100), -1);
    cr_assert_eq(play(15000, ".....x", 100), -1);
    cr_assert_eq(play(600000, ".....-", 10), -1);
}

Test(gateway_share, a_source_that_may_be_off_is_listed_only_for_other_failures)
{
    cr_assert_eq(play(1000, ".o.oo-----", 100), -1);
    cr_assert_eq(play(1000, "..xooooo", 100), -1);
    expect_listed(1000, "xxxxo");
    (void)play(1000, "oo", 1);
    cr_assert_eq(play(1000, "o", 100), -1);
}

Test(gateway_share, one_outage_ends_with_the_first_success)
{
    cr_assert_eq(play(1000, ".", 60), -1);
    cr_assert_eq(play(1000, "x", 3600), 12100);
    cr_assert_eq(play(1000, "..x..", 100), -1);
    cr_assert_eq(play(600000, "x", 3), 20100);
}

Test(gateway_share, a_sparse_source_recovers_within_half_a_minute_and_forgets_its_failure)
{
    expect_listed(1000, ".xx");
    (void)play(1000, ".", 70);
    cr_assert(listed_ms > 20000 && listed_ms <= 30000);
    cr_assert_gt(play(1000, ".--", 20), 0);
    cr_assert_not_null(strstr(cause(), "too slow"));
}

Test(gateway_share, the_slots_of_other_gateways_and_a_clock_that_steps_back_are_no_gaps)
{
    for (int i = 0; i < 20; i++) {
        cr_assert_eq(play(1000, "..--------------------", 1), -1);
        gateway_share_hand_over(&share);
    }
    for (int i = 0; i < 20; i++, now_ms -= 3600000)
        cr_assert_eq(play(1000, "..", 1), -1);
}

Test(gateway_share, a_source_whose_failures_move_the_lease_is_listed)
{
    for (int i = 0; i < 2; i++) {
        cr_assert_eq(play(1000, "........xxx", 1), -1);
        gateway_share_hand_over(&share);
    }
    cr_assert(share.is_sparse);
}

Test(gateway_share, the_rotating_lease_of_a_dead_source_is_one_outage)
{
    (void)play(1000, ".", 5);
    for (int i = 0; i < 20; i++) {
        (void)play(1000, "xxx-----", 1);
        gateway_share_hand_over(&share);
    }
    cr_assert(gateway_share_is_down(&share, (uint64_t)now_ms));
    cr_assert_eq(play(1000, ".", 5), -1);
}
