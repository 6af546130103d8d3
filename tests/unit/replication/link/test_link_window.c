/*
 * Connections that always have bulk data, on one link with a rate, a round trip and an endless
 * queue, in simulated time.
 */
#include <criterion/criterion.h>

#include "replication/link/link_window.h"
#include "storage/base/integers.h"

enum { SENDERS_MAX = 4, PACKETS_MAX = 1 << 17, THIN = 32000, MEDIUM = 1000000, FAST = 10000000 };

static struct sender {
    struct link_window window;
    uint64_t acked, due_ms;
    double round_trip_ms;
} senders[SENDERS_MAX];
static uint32_t sender_count = 1;

static struct packet {
    struct sender *sender;
    uint64_t bytes;
    double sent_ms, acked_ms;
} packets[PACKETS_MAX];
static uint64_t first_packet, end_packet;

static uint64_t now_ms = 1000000;
static double bytes_per_s, round_trip_ms, busy_until_ms, longest_wait_ms;

static void connect_link(uint32_t count, double rate, double trip_ms)
{
    sender_count = count;
    bytes_per_s = rate;
    round_trip_ms = trip_ms;
    for (uint32_t i = 0; i < count; i++) {
        senders[i] = (struct sender){.round_trip_ms = trip_ms};
        link_window_init(&senders[i].window);
    }
}

static void transmit(struct sender *sender, uint64_t bytes)
{
    double now = (double)now_ms;

    for (uint64_t size; bytes > 0; bytes -= size) {
        size = min_u64(bytes, LINK_WINDOW_PACKET_BYTES);
        busy_until_ms =
            (busy_until_ms > now ? busy_until_ms : now) + (double)size * 1000 / bytes_per_s;
        cr_assert_lt(end_packet - first_packet, PACKETS_MAX);
        packets[end_packet++ % PACKETS_MAX] =
            (struct packet){sender, size, now, busy_until_ms + round_trip_ms};
    }
    if (busy_until_ms - now > longest_wait_ms)
        longest_wait_ms = busy_until_ms - now;
}

static void acknowledge(void)
{
    for (; first_packet < end_packet; first_packet++) {
        const struct packet *packet = &packets[first_packet % PACKETS_MAX];
        struct sender *sender = packet->sender;

        if (packet->acked_ms > (double)now_ms)
            return;
        sender->acked += packet->bytes;
        sender->round_trip_ms += (packet->acked_ms - packet->sent_ms - sender->round_trip_ms) / 8;
    }
}

static void observe(struct sender *sender)
{
    const struct link_tcp tcp = {.queued_bytes = sender->window.sent - sender->acked,
                                 .round_trip_ms = (uint32_t)sender->round_trip_ms};

    link_window_observe(&sender->window, &tcp, now_ms);
}

static void send_all(struct sender *sender)
{
    uint64_t space;

    for (observe(sender); (space = link_window_space(&sender->window)) > 0; observe(sender)) {
        link_window_sent(&sender->window, space, space);
        transmit(sender, space);
    }
    sender->due_ms = now_ms + link_window_pause_ms(&sender->window, now_ms);
}

/* Returns the smallest part of the link's rate that a sender has got. A sender runs at most once in
 * `turn_ms`. */
static double run_in_turns(uint64_t ms, uint64_t turn_ms)
{
    uint64_t before[SENDERS_MAX] = {0}, least = UINT64_MAX;

    longest_wait_ms = 0;
    for (uint32_t i = 0; i < sender_count; i++)
        before[i] = senders[i].acked;
    for (uint64_t end_ms = now_ms + ms; now_ms < end_ms; now_ms++) {
        acknowledge();
        for (uint32_t i = 0; i < sender_count; i++) {
            if (now_ms >= senders[i].due_ms && now_ms % turn_ms == 0)
                send_all(&senders[i]);
        }
    }
    for (uint32_t i = 0; i < sender_count; i++)
        least = min_u64(least, senders[i].acked - before[i]);
    return (double)least * 1000 / (double)ms / bytes_per_s;
}

static double run(uint64_t ms)
{
    return run_in_turns(ms, 1);
}

Test(link_window, a_thin_link_is_used_but_has_no_long_queue)
{
    connect_link(1, THIN, 1);
    cr_assert_geq(run(120000), 0.95);
    cr_assert_leq(longest_wait_ms, 300, "%.0f ms", longest_wait_ms);
}

Test(link_window, connections_share_a_link_without_growing_its_queue)
{
    connect_link(SENDERS_MAX, 8 * THIN, 1);
    (void)run(2 * LINK_WINDOW_PERIOD_MS);
    cr_assert_geq(run(120000), 0.7 / SENDERS_MAX);
    cr_assert_leq(longest_wait_ms, 500, "%.0f ms", longest_wait_ms);
}

Test(link_window, a_fast_link_is_full_within_a_few_milliseconds)
{
    connect_link(1, FAST, 0.2);
    cr_assert_geq(run(20), 0.9);
    cr_assert_geq(run(3000), 0.97);
}

Test(link_window, a_long_link_is_full_after_a_slow_start)
{
    connect_link(1, MEDIUM, 600);
    (void)run(10 * 600);
    cr_assert_geq(run(120000), 0.9);
    cr_assert_leq(longest_wait_ms, 3 * 600);
}

Test(link_window, a_route_that_gets_longer_is_not_taken_for_a_queue)
{
    static const double trips_ms[] = {40, 60, 100, 300, 1000};

    connect_link(1, MEDIUM, 1);
    for (size_t i = 0; i < sizeof trips_ms / sizeof *trips_ms; i++) {
        round_trip_ms = trips_ms[i];
        (void)run(LINK_WINDOW_PERIOD_MS + 10 * (uint64_t)round_trip_ms);
        cr_assert_geq(run(60000), 0.8, "at %.0f ms", round_trip_ms);
    }
}

Test(link_window, a_link_that_gets_thinner_is_overrun_only_until_its_queue_has_drained)
{
    struct link_window *window = &senders[0].window;

    connect_link(1, MEDIUM, 1);
    (void)run(1500);
    cr_assert_not(link_window_is_overrun(window, window->sent - senders[0].acked));
    bytes_per_s = THIN;
    (void)run(500);
    cr_assert(link_window_is_overrun(window, window->sent - senders[0].acked));
    (void)run(5000);
    cr_assert_geq(run(20000), 0.95);
    cr_assert_leq(longest_wait_ms, 300, "%.0f ms", longest_wait_ms);
}

Test(link_window, slow_turns_of_the_sender_do_not_limit_the_rate)
{
    connect_link(1, FAST, 0.2);
    (void)run_in_turns(2000, 100);
    cr_assert_geq(run_in_turns(10000, 100), 0.6);
}

Test(link_window, a_window_that_is_not_used_is_forgotten)
{
    connect_link(1, FAST, 0.2);
    (void)run(100);
    now_ms += LINK_WINDOW_VALID_MS;
    acknowledge();
    observe(&senders[0]);
    cr_assert_leq(link_window_space(&senders[0].window), LINK_WINDOW_FIRST_BYTES);
}

Test(link_window, urgent_frames_alone_never_close_the_window)
{
    struct link_window window;

    link_window_init(&window);
    link_window_sent(&window, 100 * LINK_WINDOW_FIRST_BYTES, 0);
    cr_assert_eq(link_window_space(&window), LINK_WINDOW_FIRST_BYTES);
}

Test(link_window, without_the_figures_of_the_kernel_nothing_waits)
{
    struct link_window window;

    link_window_init(&window);
    for (int i = 0; i < 20; i++) {
        uint64_t space = link_window_space(&window);

        cr_assert_geq(space, (uint64_t)LINK_WINDOW_FIRST_BYTES << i);
        link_window_sent(&window, space, space);
        link_window_observe(&window, &(struct link_tcp){0}, i == 0 ? 1 : 2);
    }
}
