/*
 * Proposals of the meta group, and the orders of operators from the request to the response.
 *
 *    meta_order() --> checked, proposed --> waits for its entry --applied--> waits until the other
 *         |                                      |                           nodes know it
 *         '-- rejected --> response              '-- leadership lost --> response      |
 *                                                                     response <-------'
 */
#include <string.h>

#include "client/common/protocol/time_limits.h"
#include "node/cluster/meta/meta_internal.h"
#include "storage/base/check.h"

enum err meta_propose(struct meta *meta, enum entry_kind kind, const struct bytes *body,
                      struct order_request *request, uint64_t *ret_index)
{
    size_t size = sizeof(struct entry_header) + body->size;
    struct buf *entry;
    enum err err;

    if (size > ENTRY_SIZE_MAX)
        return err_set(ERR_TOO_LARGE, "an entry of %zu bytes for the meta group", size);
    entry = entry_new((struct entry_header){.kind = (uint8_t)kind}, body);
    if (entry == NULL)
        return err_set(ERR_NO_MEMORY, "an entry of %zu bytes for the meta group", size);
    err = request != NULL ? replica_propose_command(meta->replica, request, &entry)
                          : replica_propose(meta->replica, entry, ret_index);
    buf_unref(entry);
    if (err == ERR_OK && request != NULL && ret_index != NULL)
        *ret_index = request->wait_index;
    return err;
}

void meta_order_end(struct meta *meta, struct order_request *request, enum err err)
{
    if (err == ERR_OK && request->answer.failed)
        err = err_set(ERR_NO_MEMORY, "an answer of the meta group");
    if (err != ERR_OK) {
        router_fail(meta->replica->worker, &request->route, err,
                    err == ERR_BUSY || err == ERR_UNAVAILABLE ? META_RETRY_MS : 0);
        return;
    }
    request->route.answer.code = ERR_OK;
    router_answer(meta->replica->worker, &request->route);
}

void meta_order_wait(struct meta *meta, struct order_request *request)
{
    /* meta_order_applied() looks only at the first order, and only once for each entry. */
    DCHECK(request->wait_index > meta->state.applied);
    DCHECK(meta->orders == NULL ||
           CONTAINER_OF(meta->orders_end, struct order_request, next)->wait_index <
               request->wait_index);
    request->next = NULL;
    *meta->orders_end = request;
    meta->orders_end = &request->next;
}

static void take_first(struct order_request **first, struct order_request ***end)
{
    *first = (*first)->next;
    if (*first == NULL)
        *end = first;
}

struct order_request *meta_order_applied(struct meta *meta, uint64_t index)
{
    struct order_request *request = meta->orders;

    if (request == NULL || request->wait_index != index)
        return NULL;
    take_first(&meta->orders, &meta->orders_end);
    return request;
}

void meta_order_reject(struct meta *meta, struct order_request *request, enum err err)
{
    CHECK(err != ERR_OK);
    meta->replica->entry_is_void = true;
    if (request != NULL)
        meta_order_end(meta, request, err);
}

void meta_order_done(struct meta *meta, struct order_request *request)
{
    request->due_ms = worker_now_ms() + TIME_LIMIT_SPREAD_MS;
    request->next = NULL;
    *meta->decided_end = request;
    meta->decided_end = &request->next;
}

void meta_answer_orders(struct meta *meta, uint64_t now_ms)
{
    while (meta->decided != NULL && meta->decided->due_ms <= now_ms) {
        struct order_request *request = meta->decided;

        take_first(&meta->decided, &meta->decided_end);
        meta_order_end(meta, request, ERR_OK);
    }
}

void meta_lose_orders(struct meta *meta)
{
    replica_fail_reads(meta->replica);
    meta_answer_orders(meta, UINT64_MAX);
    while (meta->orders != NULL) {
        struct order_request *request = meta->orders;

        meta->orders = request->next;
        meta_order_end(meta, request,
                       err_set(ERR_UNAVAILABLE,
                               "the meta group's leader changed before the change was committed"));
    }
    meta->orders_end = &meta->orders;
}
