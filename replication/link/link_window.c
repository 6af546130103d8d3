#include "replication/link/link_window.h"

#include <math.h>

#include "storage/base/check.h"
#include "storage/base/integers.h"

enum {
    /* A receiver may delay the acknowledgment of a single packet. */
    WINDOW_BYTES_MIN = 2 * LINK_WINDOW_PACKET_BYTES,
    WINDOW_PROBE_BYTES = 128,
    WINDOW_OBSERVATIONS = 8, /* In the time that a round has lasted. */
    WINDOW_OVERRUN = 4,
    /* A probe leaves the link idle for a few round trips, so a long link has fewer probes. */
    WINDOW_FAR_MS = 400,
    WINDOW_FAR_PERIOD_MS = 6 * LINK_WINDOW_PERIOD_MS,
};

void link_window_init(struct link_window *window)
{
    *window = (struct link_window){.bytes = LINK_WINDOW_FIRST_BYTES};
}

static uint64_t allowed_delay_ms(const struct link_window *window)
{
    return max_u64(LINK_WINDOW_DELAY_MS, window->base_ms / 4);
}

static uint64_t window_target_ms(const struct link_window *window)
{
    return window->base_ms + allowed_delay_ms(window);
}

/* ---- Sending ------------------------------------------------------------------------------- */

uint64_t link_window_space(const struct link_window *window)
{
    uint64_t in_flight = window->bulk_end - min_u64(window->delivered, window->bulk_end);
    uint64_t space = window->bytes - min_u64(in_flight, window->bytes);

    if (window->phase == LINK_WINDOW_OPEN)
        return space >= LINK_WINDOW_PACKET_BYTES ? space : 0;
    return window->phase == LINK_WINDOW_PROBING && in_flight == 0 ? WINDOW_PROBE_BYTES : 0;
}

void link_window_sent(struct link_window *window, uint64_t bytes, uint64_t bulk_bytes)
{
    CHECK(bulk_bytes <= bytes);
    window->sent += bytes;
    if (bulk_bytes > 0)
        window->bulk_end = window->sent;
}

bool link_window_needs_news(const struct link_window *window, uint64_t bulk_bytes)
{
    return bulk_bytes > link_window_space(window) || window->phase == LINK_WINDOW_PROBING;
}

uint64_t link_window_pause_ms(const struct link_window *window, uint64_t now_ms)
{
    uint64_t lasted_ms = now_ms - min_u64(window->round.start_ms, now_ms);

    return 1 + min_u64(lasted_ms, window_target_ms(window)) / WINDOW_OBSERVATIONS;
}

bool link_window_is_overrun(const struct link_window *window, uint64_t queued_bytes)
{
    return queued_bytes > WINDOW_OVERRUN * window->bytes;
}

/* ---- Observing ----------------------------------------------------------------------------- */

static void begin_round(struct link_window *window, uint64_t until, uint64_t now_ms)
{
    window->round =
        (struct link_round){.start_ms = now_ms, .from = window->delivered, .until = until};
}

/* The extra bytes matter more to a small window, so connections that share a link converge on equal
 * parts of it. */
static uint64_t measured_window(const struct link_window *window, uint64_t now_ms)
{
    uint64_t bytes = window->delivered - window->round.from;
    uint64_t took_ms = max_u64(now_ms - window->round.start_ms - window->round.silent_ms, 1);
    uint64_t in_time = min_u64(bytes * window_target_ms(window) / took_ms, 2 * bytes);

    return max_u64(in_time + (uint64_t)sqrt((double)in_time * LINK_WINDOW_PACKET_BYTES),
                   WINDOW_BYTES_MIN);
}

/* A stall of this thread delays the observation, so only `waited_ms` proves a queue. */
static bool has_found_queue(const struct link_window *window)
{
    return window->round.waited_ms > window->base_ms + allowed_delay_ms(window) / 2;
}

/* All connections of a node repeat their probes together. Otherwise each would take the queue that
 * the others have made for a part of the base. */
static uint64_t next_probe_ms(const struct link_window *window, uint64_t now_ms)
{
    uint64_t period_ms =
        window->base_ms < WINDOW_FAR_MS ? LINK_WINDOW_PERIOD_MS : WINDOW_FAR_PERIOD_MS;

    if (window->probe.began_ms == 0 || now_ms >= window->probe.began_ms + 2 * period_ms)
        return now_ms;
    return now_ms - now_ms % period_ms + period_ms;
}

static void end_round(struct link_window *window, uint64_t now_ms)
{
    const struct link_round *round = &window->round;
    uint64_t bytes = measured_window(window, now_ms);

    if (window->full_ms >= round->start_ms && !has_found_queue(window))
        bytes = max_u64(bytes, 2 * (round->until - round->from));
    if (2 * bytes >= window->bytes)
        window->confirmed_ms = round->start_ms;
    window->bytes = max_u64(window->bytes, bytes);
    if (now_ms >= window->confirmed_ms + LINK_WINDOW_VALID_MS)
        window->bytes = min_u64(window->bytes, LINK_WINDOW_FIRST_BYTES);
    begin_round(window, window->sent, now_ms);
}

static void continue_round(struct link_window *window, uint64_t now_ms)
{
    window->round.waited_ms = now_ms - window->round.start_ms;
    if (window->delivered == window->round.from)
        window->round.silent_ms = min_u64(window->round.waited_ms, window->base_ms);
    if (has_found_queue(window) && window->probe.due_ms == 0 && window->phase == LINK_WINDOW_OPEN)
        window->probe.due_ms = next_probe_ms(window, now_ms);
    if (window->round.waited_ms > window_target_ms(window))
        window->bytes = min_u64(window->bytes, measured_window(window, now_ms));
}

/* The pause outlasts the queue, which the node's other connections have filled too. It is needless
 * once the window no longer holds anything back. */
static void begin_probe(struct link_window *window, const struct link_tcp *tcp, uint64_t now_ms)
{
    uint64_t end_ms = window->probe.due_ms + (uint64_t)tcp->round_trip_ms * 3 / 2;

    CHECK(window->phase == LINK_WINDOW_OPEN);
    window->probe.due_ms = 0;
    if (now_ms > window->full_ms + window_target_ms(window))
        return;
    window->phase = LINK_WINDOW_DRAINING;
    window->probe =
        (struct link_probe){.began_ms = now_ms, .end_ms = end_ms, .least_ms = UINT64_MAX};
}

/* All bulk data has been delivered. The kernel's smoothed round trip corrects a piece that was lost
 * or observed late. */
static void continue_probe(struct link_window *window, const struct link_tcp *tcp, uint64_t now_ms)
{
    struct link_probe *probe = &window->probe;

    if (window->phase == LINK_WINDOW_PROBING && window->bulk_end >= window->round.until)
        probe->least_ms = min_u64(probe->least_ms, now_ms - window->round.start_ms);
    if (window->phase == LINK_WINDOW_PROBING && now_ms >= probe->end_ms) {
        window->base_ms = min_u64(probe->least_ms, tcp->round_trip_ms);
        window->phase = LINK_WINDOW_OPEN;
        begin_round(window, window->sent, now_ms);
    } else {
        window->phase = LINK_WINDOW_PROBING;
        begin_round(window, window->sent + 1, now_ms);
    }
}

/* Whether this connection cannot have made a queue, so that its round trip is the base. */
static bool is_light(const struct link_window *window, uint64_t now_ms)
{
    return window->bytes <= LINK_WINDOW_FIRST_BYTES &&
           (window->full_ms == 0 || now_ms >= window->full_ms + LINK_WINDOW_PERIOD_MS);
}

void link_window_observe(struct link_window *window, const struct link_tcp *tcp, uint64_t now_ms)
{
    CHECK(now_ms >= window->round.start_ms);
    /* The kernel also counts the bytes that TLS adds. */
    window->delivered =
        max_u64(window->delivered, window->sent - min_u64(tcp->queued_bytes, window->sent));
    if (tcp->round_trip_ms < window->base_ms || is_light(window, now_ms))
        window->base_ms = tcp->round_trip_ms;
    if (window->phase != LINK_WINDOW_PROBING && window->delivered >= window->round.until)
        end_round(window, now_ms);
    else if (window->phase != LINK_WINDOW_PROBING)
        continue_round(window, now_ms);
    if (window->probe.due_ms != 0 && now_ms >= window->probe.due_ms)
        begin_probe(window, tcp, now_ms);
    if (window->phase != LINK_WINDOW_OPEN && window->delivered >= window->bulk_end)
        continue_probe(window, tcp, now_ms);
    if (link_window_space(window) == 0)
        window->full_ms = now_ms;
}
