/*
 * webhook_job.h - the job that lists, changes or tests webhooks, through the meta leader.
 *
 *     a list     {"webhooks": [{"name": "a", "version": 7, "format": "ntfy", ...}]}
 *     a change   {"changed": true}
 *     a test     {"delivered": false, "status": 404, "error": "HTTP status 404: check the URL ..."}
 *
 * A change first reads the webhook, to learn which secrets are its own. It then stores the
 * document and those secrets in one entry. The leader drops them together (config_change.h). A
 * webhook that the web UI has not written has the format "custom". It can be tested and dropped.
 *
 * PERMISSIONS  Only an authenticated admin. Whoever can store a webhook can make a node send
 *              requests to any address, so a site without authentication refuses everybody.
 * SECRETS      No response has a URL, a credential, a document's text, or any text of a receiver.
 *              The URL and the credentials change only together. The job erases its copies.
 * LIMITS       Those of leader_call.h. The leader ends a test within 8 s.
 * ERRORS       ERR_SEQUENCE: the webhook has another version. ERR_DENIED, ERR_INVALID, ERR_LIMIT,
 *              ERR_NOT_FOUND and transient errors.
 * Thread       One at a time.
 */
#ifndef NODE_API_HTTP_WEBHOOK_JOB_H
#define NODE_API_HTTP_WEBHOOK_JOB_H

#include "node/query/core/job.h"

struct webhook_request {
    enum webhook_op { WEBHOOK_OP_LIST, WEBHOOK_OP_PUT, WEBHOOK_OP_DROP, WEBHOOK_OP_TEST } op;
    const char *name;  /* Without the prefix. A list has none. */
    uint64_t base;     /* The version that a change replaces; 0: there is none. */
    struct slice body; /* To put: the JSON of webhook_form_read(). */
};

/** Create the job, which copies the request, and has allocated `*ret_bytes` outside its account.
 * ERR_INVALID, ERR_NO_MEMORY. */
MUST_CHECK enum err webhook_job_new(const struct webhook_request *request, uint64_t *ret_bytes,
                                    struct job **ret_job);

#endif
