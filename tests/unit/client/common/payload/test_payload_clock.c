/* Clocks that have failed, and the devices that only resemble them, as payload_ties.h sees them. */
#include "client/common/payload/payload_clock.h"

#include "tests/support/ties_rig.h"

static int64_t start_ns;
static uint32_t doubts[PAYLOAD_DOUBT_LIKELY + 1]; /* The number of messages with each. */
static uint32_t kept;                             /* Those in doubt that have no row. */

static void set_up(void)
{
    store_open();
    start_ns = T + 7 * SECOND;
}

TestSuite(payload_clock, .init = set_up, .fini = store_close);

/* A reading arrives at one second, with another as its timestamp. Both count from a time that is
 * 33 s before a whole minute. */
static void arrive_with(int64_t arrival_s, int64_t time_s, int value)
{
    static int64_t sent; /* No two messages have one arrival time. */

    rig.arrival_ns = start_ns + arrival_s * SECOND + sent++;
    store.source.is_live = true;
    store.source.doubt = PAYLOAD_DOUBT_NONE;
    (void)send_at("t", 7 + time_s, "\"a\":%d", value);
    doubts[store.source.doubt]++;
    kept += store.source.doubt != PAYLOAD_DOUBT_NONE && store.source.is_repeat;
}

static void arrive(int64_t arrival_s, int64_t time_s)
{
    arrive_with(arrival_s, time_s, 1);
}

static void run_well(int64_t from_s, int64_t until_s)
{
    for (int64_t at = from_s; at < until_s; at++)
        arrive(at, at);
}

Test(payload_clock, a_clock_that_stops_is_doubted_until_it_runs_again)
{
    run_well(0, 5);
    for (int at = 5; at < 60; at++)
        arrive(at, 4);
    run_well(60, 70);
    cr_assert_eq(doubts[PAYLOAD_DOUBT_NONE], 5 + 2 + 10);
    cr_assert_eq(doubts[PAYLOAD_DOUBT_POSSIBLE], 29);
    cr_assert_eq(doubts[PAYLOAD_DOUBT_LIKELY], 24);
}

Test(payload_clock, a_clock_that_never_ran_is_doubted_across_connections)
{
    for (int at = 0; at < 600; at += 60) {
        reconnect();
        arrive(at, 0);
    }
    cr_assert_eq(doubts[PAYLOAD_DOUBT_LIKELY], 5);
}

Test(payload_clock, a_clock_that_steps_back_is_doubted_until_it_passes_its_old_rows)
{
    run_well(0, 100);
    for (int at = 100; at < 250; at++)
        arrive(at, at - 90);
    cr_assert_eq(doubts[PAYLOAD_DOUBT_POSSIBLE] + doubts[PAYLOAD_DOUBT_LIKELY], 90 - 2);
    cr_assert_eq(doubts[PAYLOAD_DOUBT_LIKELY], 90 - 10);
    cr_assert_eq(kept, 90 - 2);
}

Test(payload_clock, a_clock_that_stops_is_doubted_in_a_backlog)
{
    for (int i = 0; i < 40; i++)
        arrive(45, 0);
    cr_assert_eq(kept, 40 - 5);
    cr_assert_eq(doubts[PAYLOAD_DOUBT_LIKELY], 40 - 20);
}

Test(payload_clock, a_backlog_that_repeats_each_timestamp_is_doubted_only_at_its_first)
{
    for (int i = 0; i < 300; i++)
        arrive(100, i / 10);
    cr_assert_eq(kept, 10 - 5);
    cr_assert_eq(doubts[PAYLOAD_DOUBT_LIKELY], 0);
}

Test(payload_clock, a_logger_that_uploads_its_records_again_is_not_doubted)
{
    for (int at = 0; at < 400; at += 10) {
        for (int i = 0; i < 30; i++) /* Oldest first, and later newest first. */
            arrive(at, at < 200 ? i - 500 : -471 - i);
    }
    cr_assert_eq(doubts[PAYLOAD_DOUBT_NONE], 40 * 30);
}

Test(payload_clock, a_coarse_clock_whose_readings_all_have_rows_is_harmless)
{
    for (int at = 0; at < 130; at++)
        arrive_with(at, at - at % 50, 1 + at);
    cr_assert_eq(store.count, 130);
    cr_assert_eq(kept + doubts[PAYLOAD_DOUBT_LIKELY], 0);
}

Test(payload_clock, a_stopped_clock_is_doubted_once_its_millisecond_is_full)
{
    for (int at = 0; at < 1100; at++)
        arrive_with(at, 0, 1 + at);
    cr_assert_gt(doubts[PAYLOAD_DOUBT_LIKELY], 90);
    cr_assert_eq(kept, 0);
}

Test(payload_clock, a_clock_that_steps_back_before_its_first_row_is_doubted)
{
    run_well(0, 5);
    for (int at = 5; at < 60; at++)
        arrive(at, at - 3600);
    cr_assert_eq(doubts[PAYLOAD_DOUBT_LIKELY], 23);
}

Test(payload_clock, one_timestamp_that_was_ahead_casts_no_doubt_on_the_right_ones)
{
    arrive(0, 500);
    run_well(1, 200);
    cr_assert_eq(doubts[PAYLOAD_DOUBT_NONE], 200);
}

Test(payload_clock, a_clock_with_whole_minutes_is_not_doubted)
{
    for (int at = 33; at < 900; at++)
        arrive(at, at - (at - 33) % 60);
    cr_assert_eq(doubts[PAYLOAD_DOUBT_NONE], 900 - 33);
}

Test(payload_clock, a_device_that_publishes_more_often_than_it_measures_is_not_doubted)
{
    arrive(-200, -200);
    for (int at = 0; at < 1000; at += 5)
        arrive(at, at - at % 200);
    cr_assert_eq(doubts[PAYLOAD_DOUBT_NONE], 1 + 200);
}

Test(payload_clock, backlogs_and_resends_raise_no_warning_and_are_stored_once)
{
    int at = 2000;

    arrive(at, at);
    for (int i = 0; i < 400; i++) /* Oldest first, at twice the pace of the clock. */
        arrive(at + i / 2, i);
    at += 200;
    for (int i = 0; i < 100; i++) /* Newest first. */
        arrive(at++, 499 - i);
    for (int i = 0; i < 100; i++, at++) { /* Between new readings. */
        arrive(at, at);
        arrive(at, 500 + i);
    }
    for (int round = 0; round < 4; round++, at += 20) { /* All again, in bursts. */
        for (int i = 0; i < 600; i++)
            arrive(at, i);
    }
    cr_assert_eq(doubts[PAYLOAD_DOUBT_LIKELY], 0);
    cr_assert_eq(store.count, 1 + 600 + 100);
}

Test(payload_clock, flagged_resends_are_not_followed)
{
    arrive(0, 0);
    store.source.is_live = false;
    for (int at = 1; at < 100; at++) {
        rig.arrival_ns += SECOND;
        cr_assert_eq(send_at("t", 7, "\"a\":1"), 0);
        cr_assert_eq(store.source.doubt, PAYLOAD_DOUBT_NONE);
    }
}
