#include <criterion/criterion.h>

#include "replication/link/link_health.h"

enum { TICK_MS = 100, SLOW_MS = 300, PROCESS = 7 };

static struct link_health health;
static struct link_sample sample;
static uint64_t now_ms;

static void connect_to(uint64_t start)
{
    sample = (struct link_sample){.is_up = true, .has_responded = true, .was_heard = true};
    link_health_connect(&health, start, now_ms);
}

static void begin(void)
{
    now_ms = 1000000;
    connect_to(PROCESS);
}

TestSuite(link_health, .init = begin);

/* Each tick adds `each` to the counters. */
static void run(uint64_t time_ms, struct link_tcp each)
{
    for (uint64_t end_ms = now_ms + time_ms; now_ms < end_ms; now_ms += TICK_MS) {
        sample.tcp.acked_bytes += each.acked_bytes;
        sample.tcp.peer_limit_us += each.peer_limit_us;
        sample.tcp.sent += each.sent;
        sample.tcp.lost += each.lost;
        sample.tcp.queued_bytes = each.queued_bytes;
        sample.tcp.round_trip_ms = each.round_trip_ms;
        sample.tcp.is_stuck = each.is_stuck;
        link_health_add(&health, &sample, now_ms);
    }
}

static const struct link_tcp healthy = {.acked_bytes = 1000, .queued_bytes = 1000, .sent = 10};

static struct link_summary summary(void)
{
    return link_health_summary(&health, SLOW_MS, now_ms);
}

Test(link_health, a_peer_is_reached_from_the_handshake_until_it_is_silent_or_disconnected)
{
    cr_assert(link_health_is_reached(&health));
    sample.has_responded = false;
    run(LINK_HEALTH_SILENCE_MS - 500, healthy);
    cr_assert(link_health_is_reached(&health));
    run(500, healthy);
    cr_assert_not(link_health_is_reached(&health), "it is heard, but does not respond");
    sample.has_responded = true;
    run(TICK_MS, healthy);
    cr_assert(link_health_is_reached(&health));
    sample.is_up = false;
    run(TICK_MS, healthy);
    cr_assert_not(link_health_is_reached(&health));
}

Test(link_health, a_stall_of_this_node_is_no_silence_of_the_peer)
{
    run(1000, healthy);
    now_ms += 60000;
    sample.has_responded = false;
    run(1000, healthy);
    cr_assert(link_health_is_reached(&health));
}

Test(link_health, a_peer_is_steady_only_after_an_unbroken_series_of_frames)
{
    for (int round = 0; round < 2; round++) {
        sample.was_heard = true;
        run(LINK_HEALTH_SILENCE_MS, healthy);
        cr_assert(link_health_is_heard(&health, now_ms));
        cr_assert_not(link_health_is_steady(&health, now_ms));
        run(TICK_MS, healthy);
        cr_assert(link_health_is_steady(&health, now_ms));
        sample.was_heard = false;
        run(LINK_HEALTH_HEARD_MS, healthy);
        cr_assert_not(link_health_is_steady(&health, now_ms));
    }
}

Test(link_health, each_outage_counts_once_for_a_minute)
{
    run(2000, (struct link_tcp){.is_stuck = true});
    run(2000, healthy);
    run(5000, (struct link_tcp){.is_stuck = true});
    sample.is_up = false;
    run(2000, healthy);
    connect_to(PROCESS);
    cr_assert_eq(summary().outages, 2);
    connect_to(PROCESS);
    cr_assert_eq(summary().outages, 3, "the connection was replaced between two samples");
    run(61000, healthy);
    cr_assert_eq(summary().outages, 0);
}

Test(link_health, a_restart_of_the_peer_is_no_outage)
{
    run(5000, (struct link_tcp){.sent = 1, .lost = 1, .is_stuck = true});
    connect_to(PROCESS + 1);
    run(1000, healthy);
    cr_assert_eq(summary().outages, 0);
    cr_assert_eq(summary().lossy_s, 0);
}

Test(link_health, losses_count_unless_they_are_those_of_a_full_link)
{
    sample.tcp.sent = health.tcp.sent = UINT32_MAX - 5000;
    run(20000, (struct link_tcp){.sent = 1000, .lost = 5});
    cr_assert_eq(summary().lossy_s, 0);
    run(20000, (struct link_tcp){.sent = 20, .lost = 3});
    cr_assert_eq(summary().lossy_s, 20);
    cr_assert_eq(summary().loss_percent, 15);
}

Test(link_health, needless_retransmissions_do_not_add_up)
{
    for (int i = 0; i < 20; i++) {
        run(TICK_MS, (struct link_tcp){.sent = 1, .lost = 1});
        run(TICK_MS, (struct link_tcp){.sent = 1, .lost = UINT32_MAX});
        run(800, (struct link_tcp){.sent = 1});
    }
    cr_assert_eq(summary().lossy_s, 0);
}

Test(link_health, duplicates_of_a_switching_loop_hide_no_earlier_or_later_losses)
{
    run(5000, (struct link_tcp){.sent = 20, .lost = 3});
    run(3000, (struct link_tcp){.sent = 20});
    run(2000, (struct link_tcp){.sent = 20, .lost = (uint32_t)-500});
    run(5000, (struct link_tcp){.sent = 20, .lost = 3});
    cr_assert_eq(summary().lossy_s, 10);
}

Test(link_health, a_queue_is_slow_only_if_the_network_is_its_cause)
{
    struct link_tcp queued = {.acked_bytes = 1000, .queued_bytes = 50000, .peer_limit_us = 1};

    run(10000, healthy);
    run(10000, queued);
    cr_assert_eq(summary().slow_s, 0, "the peer's process reads slowly");
    queued.peer_limit_us = 0;
    run(20000, queued);
    cr_assert_geq(summary().slow_s, 18);
    cr_assert_eq(summary().delay_ms, 4900);
    run(70000, healthy);
    cr_assert_eq(summary().slow_s, 0);
    run(10000, (struct link_tcp){.acked_bytes = 1000, .round_trip_ms = SLOW_MS});
    cr_assert_eq(summary().slow_s, 10);
}
