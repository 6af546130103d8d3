/*
 * clock_watch.h - compares clocks with the peers, and maintains the site's time.
 *
 *    worker 0 --CLOCK--> peers --CLOCK_OK--> site_clock.h --> site_time.h, TLS, the file
 *
 * A peer is polled when its link comes up, and then twice a second. The request id is the steady
 * time of the request, so a response that was delayed in a socket does not count.
 *
 * FILE     `time` in the data directory holds the site's time as text, in seconds since 1970. The
 *          pool replaces it once a minute. If it is unreadable, the log's last change is used.
 * Errors   If the file cannot be written, it keeps an older time, which only delays retention.
 * Thread   Any worker, under the module's own lock, unless a function says otherwise.
 */
#ifndef NODE_CLUSTER_HEALTH_CLOCK_WATCH_H
#define NODE_CLUSTER_HEALTH_CLOCK_WATCH_H

#include "node/worker/worker.h"

/** Create node->clock. Main thread, before the log is opened. ERR_NO_MEMORY. */
MUST_CHECK enum err clock_watch_open(struct node *node);
/** Persist the time, and free node->clock. Main thread, after the workers have ended. */
void clock_watch_close(struct node *node);

/** Every 100 ms, and when a link has come up (`at_once`). Only worker 0 does anything. */
void clock_watch_tick(struct worker *worker, bool at_once);
/** Handle FRAME_CLOCK, FRAME_CLOCK_OK and FRAME_CONFIRM. `payload` is borrowed. */
void clock_watch_receive_request(struct worker *worker, uint64_t from,
                                 const struct frame_header *header, struct buf *payload);
void clock_watch_receive_time(struct worker *worker, uint64_t from,
                              const struct frame_header *header, struct buf *payload);
void clock_watch_receive_confirm(struct worker *worker, uint64_t from,
                                 const struct frame_header *header, struct buf *payload);
/** The operator vouches for the clocks of this node and of those that it reaches. */
void clock_watch_confirm(struct worker *worker);

struct clock_state {
    enum site_clock_source source;
    bool trusted;      /* This machine's clock agrees with the site's time. */
    bool synchronized; /* The kernel says that NTP keeps it. */
    bool confirmed;    /* The operator vouches for it. */
    int64_t skew_ns;   /* How far it is ahead of the site's time; 0 if that is unknown. */
    int64_t late_ns;   /* How far retention is behind the site's time; negative: it waits. */
};
struct clock_state clock_watch_state(struct node *node);

#endif
