/*
 * meta_rise.c - brings a new site, or one with older data, to LEVEL_OLDEST.
 *
 * A leader proposes that level as soon as it leads. A quorum is enough, since no older node can
 * connect to it. If it waited for all nodes, one dead machine would keep the site's data closed.
 *
 * A leader of release 0.14.0 does not do that by itself, so a follower asks it to finalize.
 *
 * Thread   Worker 0.
 */
#include <stdlib.h>

#include "client/common/protocol/level.h"
#include "node/cluster/meta/meta_internal.h"
#include "node/cluster/routing/router.h"
#include "node/worker/gate_audit.h"
#include "storage/base/log_line.h"

enum {
    RETRY_MS = 250,
    REMINDER_MS = 10 * 60 * 1000, /* Between warnings that the level cannot rise. */
};

/* A leader of this release responds with ERR_UNAVAILABLE until the level has risen. */
static void finalize_done(struct route *route)
{
    bool is_refused = route->answer.code == ERR_VERSION;

    if (is_refused)
        log_every(REMINDER_MS, LOG_WARN, "the meta leader has refused to finalize the upgrade: %s",
                  route->answer.text);
    atomic_store(&route->origin->node->old_level.is_refused, is_refused);
    router_free_order((struct order_request *)route);
}

static void request_finalize(struct worker *worker)
{
    struct order_request *request = calloc(1, sizeof *request);

    if (request == NULL)
        return;
    request->route = (struct route){.kind = ROUTE_ORDER, .origin = worker, .done = finalize_done};
    request->frame = FRAME_FINALIZE;
    router_order(worker, request);
}

void meta_rise_tick(struct meta *meta, uint64_t now_ms)
{
    struct worker *worker = meta->replica->worker;
    struct old_level *old = &worker->node->old_level;
    bool has_risen = meta->state.level >= LEVEL_OLDEST, leads = replica_leads(meta->replica);
    bool has_conflict = gate_audit_conflict(&meta->state.map, meta->state.level) != NULL;
    uint64_t index;

    atomic_store(&old->has_name_conflict, has_conflict);
    if (has_risen || leads)
        atomic_store(&old->is_refused, false);
    if (has_risen || now_ms < meta->rise_ms || !worker->access_current)
        return;
    meta->rise_ms = now_ms + RETRY_MS;
    if (!leads)
        request_finalize(worker);
    else if (has_conflict ? old_level_check(worker->node) != ERR_OK
                          : meta_level_propose(meta, LEVEL_OLDEST, &index) != ERR_OK)
        log_every(REMINDER_MS, LOG_WARN, "the site cannot serve yet: %s", err_detail());
}
