#include "node/cluster/routing/old_leader.h"

#include <stdlib.h>

#include "client/common/protocol/level.h"
#include "node/cluster/routing/router.h"
#include "storage/base/log_line.h"

enum { RETRY_MS = 250, REMINDER_MS = 10 * 60 * 1000 };

static void finalize_done(struct route *route)
{
    struct old_level *old = &route->origin->node->old_level;
    bool is_refused = route->answer.code == ERR_VERSION;

    if (is_refused)
        log_every(REMINDER_MS, LOG_WARN, "the meta leader has refused to finalize the upgrade: %s",
                  route->answer.text);
    atomic_store(&old->is_refused, is_refused);
    router_free_order((struct order_request *)route);
}

void old_leader_tick(struct worker *worker, uint64_t now_ms)
{
    struct node *node = worker->node;
    struct old_level *old = &node->old_level;
    struct order_request *request;

    if (worker->number != 0)
        return;
    if (node_level(node) >= LEVEL_OLDEST || node_leader(node, META_GROUP) == node->server) {
        atomic_store(&old->is_refused, false);
        return;
    }
    if (!worker->access_current || now_ms < old->request_ms ||
        (request = calloc(1, sizeof *request)) == NULL)
        return;
    old->request_ms = now_ms + RETRY_MS;
    request->route = (struct route){.kind = ROUTE_ORDER, .origin = worker, .done = finalize_done};
    request->frame = FRAME_FINALIZE;
    router_order(worker, request);
}
