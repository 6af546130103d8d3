/*
 * link_window.h - limits the bulk data that a connection has given to the kernel.
 *
 * Nothing can overtake bytes that are in a socket or in a router's queue. If TCP alone decided how
 * many those are, it would fill the queue of a thin link until packets are dropped, and heartbeats
 * and votes would wait for seconds. So bulk data stays in link_queue.h until the link can take it.
 *
 * TARGET   The time that data may take to be acknowledged: the *base*, which is the round trip of
 *          the empty link, and LINK_WINDOW_DELAY_MS or a quarter of the base.
 * WINDOW   What the link delivers in the target time, and a little more. It limits the bytes up to
 *          the last one of bulk data. Urgent frames are never held back.
 * ROUND    The time until the bytes that were in flight at its start are acknowledged. A full round
 *          that finds no queue doubles the window. One that exceeds the target shrinks it.
 * PROBE    What looks like a queue may be a longer route, or the traffic of other programs. So bulk
 *          data then pauses, and small pieces measure the base anew. While the queue lasts, that is
 *          repeated every LINK_WINDOW_PERIOD_MS, and less often on a long link.
 * MEMORY   A window that no round has confirmed for LINK_WINDOW_VALID_MS is forgotten.
 *
 * The peer's kernel acknowledges the bytes, so the peer's program takes no part. Without the
 * kernel's figures, nothing is held back.
 *
 * Thread   One at a time. Nothing here fails, allocates, does I/O or reads a clock.
 */
#ifndef REPLICATION_LINK_LINK_WINDOW_H
#define REPLICATION_LINK_LINK_WINDOW_H

#include "replication/link/link_tcp.h"

enum {
    LINK_WINDOW_DELAY_MS = 50,
    LINK_WINDOW_PACKET_BYTES = 1300, /* It fits a packet, with the headers of a frame and of TLS. */
    LINK_WINDOW_FIRST_BYTES = 6 * LINK_WINDOW_PACKET_BYTES,
    LINK_WINDOW_PERIOD_MS = 10000,
    LINK_WINDOW_VALID_MS = 60000,
};

struct link_window {
    uint64_t bytes;
    /* Positions in the stream. `delivered` is that of the last observation. */
    uint64_t sent, bulk_end, delivered;
    struct link_round {
        uint64_t start_ms;
        uint64_t from, until; /* `delivered` and `sent` at the start. */
        uint64_t waited_ms;   /* For so long it has been seen to last. */
        uint64_t silent_ms;   /* The part of the base before anything was acknowledged. */
    } round;
    enum { LINK_WINDOW_OPEN, LINK_WINDOW_DRAINING, LINK_WINDOW_PROBING } phase;
    uint64_t base_ms;
    uint64_t confirmed_ms; /* When a round last confirmed the window. */
    uint64_t full_ms;      /* When bulk data last had to wait; 0: never. */
    struct link_probe {
        uint64_t
            due_ms; /* When the next one begins; 0: no round has found a queue since the last. */
        uint64_t began_ms, end_ms;
        uint64_t least_ms; /* The round trip of its quickest piece. */
    } probe;
};

/** Begin a new connection. */
void link_window_init(struct link_window *window);

/** The bytes of bulk data that may be sent now, as far as the last observation shows. */
uint64_t link_window_space(const struct link_window *window);
/** The kernel has been given `bytes`, of which `bulk_bytes` are bulk data and come last. */
void link_window_sent(struct link_window *window, uint64_t bytes, uint64_t bulk_bytes);

/** Whether link_window_observe() should be called before `bulk_bytes` are sent. */
bool link_window_needs_news(const struct link_window *window, uint64_t bulk_bytes);
void link_window_observe(struct link_window *window, const struct link_tcp *tcp, uint64_t now_ms);
/** The pause until the next observation, while one is needed. It is at least 1. */
uint64_t link_window_pause_ms(const struct link_window *window, uint64_t now_ms);

/** Whether `queued_bytes` in the kernel hold up urgent frames for much longer than the target. That
 * happens only when a link has suddenly become slower. */
bool link_window_is_overrun(const struct link_window *window, uint64_t queued_bytes);

#endif
