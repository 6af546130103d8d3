/*
 * Requests for the state of recording and alerting rules, which the leader evaluates (node/ruler).
 */
#include "node/meta/meta_internal.h"

static void confirmed_cb(void *meta, void *request, bool confirmed)
{
    meta_order_end(
        meta, request,
        confirmed ? ERR_OK
                  : err_set(ERR_UNAVAILABLE, "no quorum confirmed the meta group's leader; retry"));
}

void meta_rules(struct meta *meta, struct order_request *request)
{
    struct worker *worker = meta->replica->worker;
    struct slice message = {(const char *)request->message.data, request->message.size};
    enum err err = ERR_OK;

    if (!replica_can_propose(meta->replica, &request->route.answer)) {
        router_answer(worker, &request->route);
        return;
    }
    if (message.size > 0)
        err = worker->node->rules.describe(worker->node->rules.ctx, message, &request->answer);
    if (err == ERR_OK)
        err = replica_read(meta->replica, confirmed_cb, request);
    if (err != ERR_OK)
        meta_order_end(meta, request, err);
}
