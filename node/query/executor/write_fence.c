#include "node/query/executor/write_fence.h"

#include <stdlib.h>

#include "client/common/protocol/sender.h"
#include "node/cluster/health/fence_producer.h"
#include "node/cluster/routing/router.h"
#include "node/worker/worker.h"
#include "node/write/ingest/ingest.h"

struct fence_claim {
    struct order_request request; /* First, so that both are freed together. */
    struct write_fence *fence;
};

struct fence_opening {
    struct write_request request; /* Likewise. */
    struct write_fence *fence;
};

static void fail(struct write_fence *fence, enum err err)
{
    if (fence->error.code == ERR_OK)
        err_save(&fence->error, err);
}

/* ---- Opening ------------------------------------------------------------------------------- */

static void opened(struct route *route)
{
    struct fence_opening *opening = (struct fence_opening *)route;

    opening->fence->in_flight--;
    if (route->answer.code != ERR_OK)
        fail(opening->fence, err_set(route->answer.code, "%s", route->answer.text));
    router_free_write(&opening->request);
}

static enum err open_shard(struct write_fence *fence, uint32_t shard)
{
    struct fence_opening *opening = calloc(1, sizeof *opening);
    enum err err = opening == NULL
                       ? err_set(ERR_NO_MEMORY, "no memory for a fence")
                       : sender_opening(&(struct sender){.epoch = fence->held.epoch},
                                        fence->held.producer, shard, &opening->request.entry);

    if (opening == NULL || err != ERR_OK) {
        free(opening);
        return err;
    }
    opening->fence = fence;
    opening->request.route =
        (struct route){.kind = ROUTE_WRITE, .origin = fence->worker, .done = opened};
    opening->request.shard = shard;
    fence->in_flight++;
    router_write(fence->worker, &opening->request);
    return ERR_OK;
}

/* ---- Claiming ------------------------------------------------------------------------------ */

static void claimed(struct route *route)
{
    struct fence_claim *claim = (struct fence_claim *)route;
    struct write_fence *fence = claim->fence;
    struct reader response = reader_on(claim->request.answer.data, claim->request.answer.size);
    uint64_t index = reader_u64(&response);

    if (route->answer.code != ERR_OK)
        fail(fence, err_set(route->answer.code, "%s", route->answer.text));
    else if (index == 0 || index > UINT32_MAX)
        fail(fence, err_set(ERR_LIMIT, "the meta group's log is too long for an epoch, so no "
                                       "result can be written: export the data into a new site"));
    router_free_order(&claim->request);
    fence->state = WRITE_FENCE_OPENING;
    fence->held.producer = fence_producer_of(fence->worker->node, fence->name);
    fence->held.epoch = (uint32_t)index;
    for (uint32_t i = 0; i < fence->worker->node->shards && fence->error.code == ERR_OK; i++)
        fail(fence, open_shard(fence, i));
    fence->in_flight--;
}

static enum err start_claim(struct write_fence *fence)
{
    struct fence_claim *claim = calloc(1, sizeof *claim);

    if (claim == NULL)
        return err_set(ERR_NO_MEMORY, "no memory for a fence");
    claim->fence = fence;
    claim->request.route =
        (struct route){.kind = ROUTE_ORDER, .origin = fence->worker, .done = claimed};
    claim->request.frame = FRAME_CLAIM;
    claim->request.local_only = true;
    fence->state = WRITE_FENCE_CLAIMING;
    fence->error.code = ERR_OK;
    fence->in_flight++;
    router_order(fence->worker, &claim->request);
    return ERR_END;
}

/* ---- For the owner ------------------------------------------------------------------------- */

enum err write_fence_open(struct write_fence *fence, struct worker *worker, const char *name)
{
    *fence = (struct write_fence){.worker = worker, .name = name};
    return ingest_open_fenced(worker, &fence->held.ingest);
}

enum err write_fence_get(struct write_fence *fence, struct job_fence *ret_fence)
{
    if (fence->in_flight > 0)
        return ERR_END;
    if (fence->state == WRITE_FENCE_NONE)
        return start_claim(fence);
    if (fence->error.code != ERR_OK) {
        fence->state = WRITE_FENCE_NONE;
        return err_restore(&fence->error);
    }
    if (fence->state == WRITE_FENCE_OPENING &&
        !ingest_set_fence(fence->held.ingest, fence->held.producer, fence->held.epoch))
        return ERR_END;
    fence->state = WRITE_FENCE_HELD;
    *ret_fence = fence->held;
    return ERR_OK;
}

void write_fence_drop(struct write_fence *fence)
{
    if (fence->state == WRITE_FENCE_HELD)
        fence->state = WRITE_FENCE_NONE;
}
