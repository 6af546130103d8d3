/*
 * Clients and their rights in the meta group: checked by the leader, decided by the log, told to
 * every worker of every node. Only from level 2 on, since older programs know nothing of them.
 */
#include "client/common/protocol/level.h"
#include "node/cluster/meta/meta_internal.h"

static enum err propose(struct meta *meta, struct order_request *request,
                        const struct access_order *order)
{
    enum err err = access_check(&meta->state.access, order);

    if (err == ERR_OK)
        err = meta_level_check_settled(meta);
    if (err == ERR_OK && meta->state.level < LEVEL_ACCESS)
        err = err_set(ERR_VERSION, "access control is not available at feature level 1: complete "
                                   "the upgrade with millrace cluster finalize");
    if (err == ERR_OK && order->tag.size > 0 && meta->state.level < LEVEL_UPLINKS)
        err = err_set(ERR_VERSION,
                      "a bound tag requires feature level %d: run millrace cluster finalize",
                      (int)LEVEL_UPLINKS);
    return err != ERR_OK
               ? err
               : meta_propose(meta, ENTRY_ACCESS, &request->message, &request->wait_index);
}

void meta_access(struct meta *meta, struct order_request *request)
{
    struct access_order order;
    enum err err = access_get_order(request->message.data, request->message.size, &order);

    if (err == ERR_OK && !replica_can_propose(meta->replica, &request->route.answer)) {
        router_answer(meta->replica->worker, &request->route);
        return;
    }
    if (err == ERR_OK && order.op == ACCESS_LIST) {
        access_put(&meta->state.access, false, &request->answer);
        meta_order_end(meta, request, ERR_OK);
        return;
    }
    if (err == ERR_OK)
        err = propose(meta, request, &order);
    if (err != ERR_OK)
        meta_order_end(meta, request, err);
    else
        meta_order_wait(meta, request);
}

enum err meta_apply_access(struct meta *meta, uint64_t index, const void *body, size_t size)
{
    struct worker *worker = meta->replica->worker;
    struct order_request *request;
    struct access_order order;
    enum err err = access_get_order(body, size, &order);

    if (err != ERR_OK)
        return err;
    /* Another order may have come first. Then this one changes nothing, on any replica. */
    err = access_apply(&meta->state.access, &order);
    if (err == ERR_NO_MEMORY)
        return err;
    for (uint32_t i = 0; err == ERR_OK && i < worker->node->worker_count; i++)
        worker_teach_access(worker, &worker->node->workers[i], &meta->state.access);
    request = meta_order_applied(meta, index);
    if (request != NULL && err == ERR_OK)
        meta_order_done(meta, request);
    else if (request != NULL)
        meta_order_end(meta, request, err);
    return ERR_OK;
}
