/*
 * notifier_post.h - one HTTP request of the meta leader to an Alertmanager or a webhook.
 *
 *     idle --start--> confirming <--> connecting --> sending --> done() --> idle
 *
 * Each request has its own connection. Nothing is sent unless a quorum has just confirmed that this
 * node still leads the meta group. So a node that was deposed while it was paused or cut off sends
 * nothing. libcurl may begin to send in any step of a connection, so until it has, a step waits for
 * a new confirmation if the last one is old. The owner limits the time, with notifier_post_end().
 *
 * Owner    The struct is embedded, and stays until it is idle or its worker has exited.
 * Thread   That of worker 0.
 */
#ifndef NODE_RULES_SCHEDULE_NOTIFIER_POST_H
#define NODE_RULES_SCHEDULE_NOTIFIER_POST_H

#include "node/rules/notify/notifier_http.h"
#include "node/worker/worker.h"

struct notifier_post;

struct notifier_post_ops {
    /* Fill `request`, once the leadership is confirmed. NULL: it is filled already. */
    enum err (*build)(struct notifier_post *post);
    /* Return the outcome for a response that has a status. */
    enum err (*check)(struct notifier_post *post, const struct http_transfer_response *response);
    /* The outcome is known. ERR_CANCELED is no failure of the receiver. */
    void (*done)(struct notifier_post *post, enum err err);
    /* The connection is closed, and the next request can start. May be NULL. */
    void (*idle)(struct notifier_post *post);
};

/** Set the first two members, and zero the rest. */
struct notifier_post {
    struct worker *worker;
    const struct notifier_post_ops *ops; /* Static. */
    struct notifier_request request;     /* It is wiped when the request has ended. */
    bool is_open;                        /* The outcome is not known yet. */

    bool is_confirming, is_sending;
    uint64_t confirmed_ns; /* When the last confirmation began (clk_boot_ns()). */
    struct tls *tls;
    struct http_transfer_pool *pool; /* Owned. While it exists, `poll` is open or closing. */
    struct http_transfer *transfer;  /* NULL once it has ended. */
    uv_poll_t poll;
};

/** Start a request on an idle struct. done() may run during the call. `tls` is NULL for http://, or
 * borrowed until the struct is idle again. */
void notifier_post_start(struct notifier_post *post, struct tls *tls);
/** End the request with this outcome, unless it has ended. */
void notifier_post_end(struct notifier_post *post, enum err err);
/** Whether there is no request, and nothing of the last one is left in the loop. */
bool notifier_post_is_idle(const struct notifier_post *post);

#endif
