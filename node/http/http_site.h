/*
 * http_site.h - what the HTTP server asks of the site, for /query and for writes to a policy.
 *
 * Nothing here calls back. A request that has to wait is held, and asks again after each
 * http_server_wake(), which comes at least every 100 ms.
 *
 * Thread   The worker's.
 */
#ifndef NODE_HTTP_HTTP_SITE_H
#define NODE_HTTP_HTTP_SITE_H

#include "client/wire/access.h"

struct influxql;
struct query_task;

struct http_site {
    /* Whether this database is there for this key to write to, with all changes that were answered
     * before `since_ns` (clk_now_ns()). ERR_NOT_FOUND: no; ERR_END: ask again; others may pass. */
    enum err (*find_policy)(void *ctx, const struct access_key *key, struct slice name,
                            uint64_t since_ns);
    /* Count the memory of a request, as memory_hold(). ERR_BUSY: it has to end. */
    enum err (*hold)(uint64_t *counted, uint64_t bytes);
    /* The query has begun, and is borrowed until task_free(). NULL: there is no memory. */
    struct query_task *(*task_new)(void *ctx, const struct access_key *key, struct influxql *query);
    /* Go on, until the query is `done`. An error ends the task: ERR_DENIED, or one that may
     * pass. */
    enum err (*task_step)(struct query_task *task);
    void (*task_free)(struct query_task *task);
};

#endif
