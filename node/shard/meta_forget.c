/*
 * Types that the site forgets, from level 2 on: those of a dropped database, and those of a table
 * whose rows are all deleted. client/client_delete.c says why no row with an old type is left.
 */
#include "node/shard/meta_internal.h"
#include "node/shard/shard_internal.h"

void meta_forget_types(struct meta *meta, struct slice database, struct slice table_key)
{
    struct worker *worker = meta->shard->worker;

    schema_map_forget(&meta->state.map, database, table_key);
    for (uint32_t i = 0; i < worker->node->worker_count; i++)
        worker_teach_forget(worker, &worker->node->workers[i], database, table_key);
}

void meta_forget(struct meta *meta, struct order_request *request)
{
    enum err err;

    if (!shard_can_propose(meta->shard, &request->route.answer)) {
        router_answer(meta->shard->worker, &request->route);
        return;
    }
    if (request->message.size == 0 || request->message.size > KEY_SIZE_MAX)
        err = err_set(ERR_INVALID, "a table key of %zu bytes", request->message.size);
    else if (meta->state.level < 2)
        err = err_set(ERR_VERSION, "the site speaks level 1, which keeps all types");
    else
        err = meta_propose(meta, ENTRY_FORGET, &request->message, &request->wait_index);
    if (err != ERR_OK)
        meta_order_end(meta, request, err);
    else
        meta_order_wait(meta, request);
}

enum err meta_apply_forget(struct meta *meta, uint64_t index, const void *body, size_t size)
{
    struct order_request *request = meta_order_applied(meta, index);

    meta_forget_types(meta, (struct slice){"", 0}, (struct slice){body, size});
    if (request != NULL)
        meta_order_done(meta, request);
    return ERR_OK;
}
