/*
 * notifier_post.h - one HTTP request of the meta leader to an Alertmanager or a webhook.
 *
 *     idle --start--> resolving --> connecting --> confirming --> sending --> done() --> idle
 *
 * Each request has its own connection. Before anything is sent, a quorum confirms that this node
 * still leads the meta group. So a node that was deposed while it was paused or cut off sends
 * nothing. The owner limits the time, with notifier_post_end().
 *
 * Owner    The struct is embedded, and stays until it is idle or its worker has exited.
 * Thread   That of worker 0.
 */
#ifndef NODE_RULES_SCHEDULE_NOTIFIER_POST_H
#define NODE_RULES_SCHEDULE_NOTIFIER_POST_H

#include "client/common/net/conn.h"
#include "client/common/net/resolve.h"
#include "node/rules/notify/notifier_http.h"

struct notifier_post;
struct worker;

struct notifier_post_ops {
    /* Fill `head` and `body`, once the leadership is confirmed. NULL: they are filled already. */
    enum err (*build)(struct notifier_post *post);
    /* Return the outcome for what has arrived of the response, or ERR_END if more is needed. */
    enum err (*check)(struct notifier_post *post, struct slice response, bool is_complete);
    /* The outcome is known. ERR_CANCELED is no failure of the receiver. */
    void (*done)(struct notifier_post *post, enum err err);
    /* The connection is closed, and the next request can start. May be NULL. */
    void (*idle)(struct notifier_post *post);
};

/** Set the first two members, and zero the rest. */
struct notifier_post {
    struct worker *worker;
    const struct notifier_post_ops *ops; /* Static. */
    struct bytes head, body;             /* They are wiped when the request has ended. */
    bool is_open;                        /* The outcome is not known yet. */

    bool is_resolving, is_connected, is_confirming;
    struct tls *tls;
    struct resolve resolve;
    struct conn conn;
    struct conn_write write;
    char response[NOTIFIER_RESPONSE_MAX];
    size_t response_size;
};

/** Start a request on an idle struct. done() may run during the call. `tls` is NULL, or borrowed
 * until the struct is idle again. */
void notifier_post_start(struct notifier_post *post, const struct notifier_url *url,
                         struct tls *tls);
/** End the request with this outcome, unless it has ended. */
void notifier_post_end(struct notifier_post *post, enum err err);
/** Whether there is no request, and nothing of the last one is left in the loop. */
bool notifier_post_is_idle(const struct notifier_post *post);

#endif
