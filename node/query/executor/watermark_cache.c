#include "node/query/executor/watermark_cache.h"

#include <stdlib.h>

#include "client/common/protocol/fleet_wire.h"
#include "client/common/protocol/level.h"
#include "client/common/protocol/service_call.h"
#include "node/cluster/meta/meta.h"
#include "node/cluster/meta/meta_registry.h"
#include "node/cluster/routing/router.h"
#include "node/worker/worker.h"
#include "storage/base/clk.h"

enum {
    COPY_VALID_MS = 500, /* It grows by 1 ms for each entry, since a large copy costs more. */
    LEADER_WAIT_MS = 250,
};

struct watermark_request {
    struct order_request request; /* First, so that router_free_order() frees all of it. */
    struct watermark_cache *cache;
};

void watermark_cache_fini(struct watermark_cache *cache)
{
    watermarks_unref(cache->index);
    cache->index = NULL;
}

static void take_watermarks(struct route *route)
{
    struct watermark_request *sent = (struct watermark_request *)route;
    struct watermarks *index;

    if (route->answer.code == ERR_OK &&
        watermarks_new(bytes_text(&sent->request.answer), &index) == ERR_OK) {
        watermarks_unref(sent->cache->index);
        sent->cache->index = index;
    }
    sent->cache->is_in_flight = false;
    router_free_order(&sent->request);
}

static void request_watermarks(struct watermark_cache *cache, struct worker *worker)
{
    struct watermark_request *sent = calloc(1, sizeof *sent);
    struct bytes payload = {0};

    if (sent == NULL)
        return;
    sent->cache = cache;
    sent->request.route =
        (struct route){.kind = ROUTE_ORDER, .origin = worker, .done = take_watermarks};
    sent->request.frame = FRAME_FLEET;
    fleet_wire_put_watermarks_request((struct slice){"", 0}, &payload);
    service_call_put(&(struct service_call){.payload = bytes_text(&payload)},
                     &sent->request.message);
    bytes_fini(&payload);
    cache->requested_ns = clk_now_ns();
    cache->is_in_flight = true;
    router_order(worker, &sent->request);
}

enum err watermark_cache_get(struct watermark_cache *cache, struct worker *worker,
                             struct watermarks **ret_index)
{
    const struct meta_state *state = meta_state(worker->node->meta);
    const struct document *stored =
        documents_find(&state->documents, slice_from_text(WATERMARKS_DOCUMENT));
    uint32_t count;
    enum err err = ERR_OK;

    *ret_index = NULL;
    if ((state->registry.count == 0 && stored == NULL) || state->level < LEVEL_WATERMARKS)
        return ERR_OK;
    (void)watermarks_entries(cache->index, &count);
    if (!cache->is_in_flight &&
        (cache->requested_ns == 0 ||
         clk_now_ns() - cache->requested_ns >= (COPY_VALID_MS + (uint64_t)count) * NS_PER_MS))
        request_watermarks(cache, worker);
    if (cache->is_in_flight && clk_now_ns() - cache->requested_ns < LEADER_WAIT_MS * NS_PER_MS)
        return ERR_END;
    if (cache->index == NULL && stored != NULL)
        err = watermarks_new_stored(document_body(stored),
                                    meta_registry_history(worker->node->meta), &cache->index);
    *ret_index = watermarks_ref(cache->index);
    return err;
}
