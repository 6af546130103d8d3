/*
 * router_expiry.c - ends the requests whose entries are not committed by their deadline.
 */
#include <inttypes.h>

#include "node/worker/router_request.h"
#include "node/worker/worker.h"

void router_fail_uncommitted(struct worker *worker, struct route *route)
{
    enum { RETRY_MS = 1000 };

    router_fail(worker, route,
                err_set(ERR_TIMEOUT,
                        "the leader, node %" PRIu64 ", could not commit in time; millrace status "
                        "shows which disks or links are slow",
                        worker->node->server),
                RETRY_MS);
}

void router_expire_orders(struct worker *worker, struct order_request **list,
                          struct order_request ***end, uint64_t applied, uint64_t now_ms)
{
    struct order_request *expired = NULL;

    while (*list != NULL) {
        struct order_request *request = *list;

        if (request->wait_index <= applied || now_ms < request->route.expires_ms) {
            list = &request->next;
            continue;
        }
        *list = request->next;
        request->next = expired;
        expired = request;
    }
    if (end != NULL)
        *end = list;
    for (struct order_request *next; expired != NULL; expired = next) { /* done() may add others. */
        next = expired->next;
        router_fail_uncommitted(worker, &expired->route);
    }
}
