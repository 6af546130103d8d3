/*
 * http_site.h - what the HTTP server asks of the site, for /query and for writes to a policy.
 *
 * A write that has to wait is held, and asks again after each
 * http_server_wake(), which comes at least every 100 ms.
 *
 * Thread   The worker's.
 */
#ifndef NODE_HTTP_HTTP_SITE_H
#define NODE_HTTP_HTTP_SITE_H

#include "node/query/job_task.h"

struct query_task;

struct http_site {
    /* Whether this database is there for this key to write to, with all changes that were answered
     * before `since_ns` (clk_now_ns()). ERR_NOT_FOUND: no; ERR_END: ask again; others may pass. */
    enum err (*find_policy)(void *ctx, const struct access_key *key, struct slice name,
                            uint64_t since_ns);
    /* Count the memory of a request, as memory_hold(). ERR_BUSY: it has to end. */
    enum err (*hold)(uint64_t *counted, uint64_t bytes);
    /* As in node/ports/query_task.h. */
    enum err (*task_new)(void *ctx, const struct job_task *with, struct query_task **ret_task);
    enum err (*task_peek)(const struct query_task *task, struct job_piece *piece);
    void (*task_next)(struct query_task *task);
    void (*task_free)(struct query_task *task);
};

#endif
