/*
 * http_site.h - the calls through which the HTTP server runs queries and resolves the retention
 * policy of a write.
 *
 * If the policy cannot be resolved yet, the write is held. It calls find_policy() again after each
 * http_server_wake(), which comes at least every 100 ms.
 *
 * Thread  The worker's.
 */
#ifndef NODE_API_HTTP_HTTP_SITE_H
#define NODE_API_HTTP_HTTP_SITE_H

#include "client/common/protocol/policy.h"
#include "node/query/core/job_task.h"

struct query_task;

/** The database and retention policy that a write names. */
struct policy_request {
    struct slice database, policy; /* An empty policy selects the default one. */
    /* A policy that this client may not write to counts as unknown. */
    const struct access_key *key;
    uint64_t since_ns; /* When the request arrived (clk_now_ns()). */
};

struct http_site {
    /* Find the storage name. ERR_END means to call again later, and ERR_NOT_FOUND that there is no
     * such policy, or no default. Other errors are transient. */
    enum err (*find_policy)(void *ctx, const struct policy_request *request,
                            struct policy_storage *ret_storage);
    /* Account for the memory of a request, like memory_hold(). After ERR_BUSY, the request must
     * end. */
    enum err (*hold)(uint64_t *counted, uint64_t bytes);
    /* These are the functions of node/query/executor/query_task.h. */
    enum err (*task_new)(void *ctx, const struct job_task *with, struct query_task **ret_task);
    enum err (*task_peek)(const struct query_task *task, struct job_piece *piece);
    void (*task_next)(struct query_task *task);
    void (*task_free)(struct query_task *task);
};

#endif
