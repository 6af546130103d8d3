/*
 * clock_watch.h - compare clocks with the other nodes, and keep the time of the site.
 *
 *    worker 0 --CLOCK--> other nodes --CLOCK_OK--> site_clock.h --> site_time.h, TLS, the file
 *
 * A node is asked when its link comes up, and then twice a second. The number of the request is the
 * steady time of the question, so an answer that lay in a socket for long does not count.
 *
 * FILE     `time` in the data directory has the site's time as text, in seconds since 1970. The
 *          pool replaces it once a minute. Without a good one, the last change to the log counts.
 * Errors   A file that cannot be written stays older, so retention is later.
 * Thread   Any worker, under a lock of its own, unless a function says otherwise.
 */
#ifndef NODE_ROUTING_CLOCK_WATCH_H
#define NODE_ROUTING_CLOCK_WATCH_H

#include "node/worker/worker.h"

/** Make node->clock. Main thread, before the log is opened. ERR_NO_MEMORY. */
MUST_CHECK enum err clock_watch_open(struct node *node);
/** Write the time down, and free. Main thread, after the workers have ended. */
void clock_watch_close(struct node *node);

/** Every 100 ms, and when a link has come up (`at_once`). Does nothing but on worker 0. */
void clock_watch_tick(struct worker *worker, bool at_once);
/** Take a frame of another node. `payload` is borrowed. False: it is not about clocks. */
bool clock_watch_frame(struct worker *worker, uint64_t from, const struct frame_header *header,
                       const struct buf *payload);
/** The operator vouches for the clocks of this node and of those that it reaches. */
void clock_watch_confirm(struct worker *worker);

struct clock_state {
    enum site_clock_source source;
    bool trusted;      /* This machine's clock agrees with the site's time. */
    bool synchronized; /* The kernel says that NTP keeps it. */
    int64_t skew_ns;   /* How far it is ahead of the site's time; 0 if that is unknown. */
    int64_t late_ns;   /* How far retention is behind the site's time; negative: it waits. */
};
struct clock_state clock_watch_state(struct node *node);

#endif
