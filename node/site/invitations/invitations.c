#include "node/site/invitations/invitations.h"

#include <stdlib.h>

#include "client/common/net/networks.h"
#include "client/common/protocol/gateway_mark.h"
#include "node/site/invitations/invitations_internal.h"
#include "storage/base/check.h"
#include "storage/base/log_line.h"
#include "storage/base/metric.h"

enum { SWEEP_MS = 500 };

/* ---- The leader's own changes ---------------------------------------------------------------- */

/* A clock that is set back by less than an invitation's age would extend it. */
static void watch_clock(struct invitations *invitations)
{
    int64_t offset_ns;

    if (invitation_store_now(invitations, &offset_ns) != ERR_OK)
        return;
    offset_ns -= (int64_t)clk_boot_ns();
    if (offset_ns + SITE_CLOCK_NEAR_NS < invitations->offset_max_ns)
        invitations->set_back_version = invitations_state(invitations)->documents.version;
    else if (offset_ns < invitations->offset_max_ns)
        return;
    invitations->offset_max_ns = offset_ns;
}

/* End the repeats of nodes that have connected or are gone. Returns whether there were any. */
static bool settle_uses(const struct invitations *invitations, struct invitation *invitation)
{
    bool changed = false;

    for (uint32_t i = 0; i < invitation->use_count; i++) {
        struct invitation_use *use = &invitation->uses[i];

        if (use->is_pending &&
            (admit_node_responds(invitations, use->node) ||
             !admit_node_is_member(&invitations_state(invitations)->site, use))) {
            use->is_pending = false;
            changed = true;
        }
    }
    return changed;
}

static void sweep_records(const struct invitations *invitations, struct invitation_change *change)
{
    struct invitation invitation;
    uint32_t count;
    const struct document *records = documents_with_prefix(
        &invitations_state(invitations)->documents, INVITATION_PREFIX, &count);

    for (uint32_t at = 0; at < count && change->edit_count < INVITATION_CHANGE_EDITS; at++) {
        enum invitation_state before;

        if (invitation_get(document_body(&records[at]), &invitation) != ERR_OK)
            continue;
        before = invitation.state;
        invitation.state = invitation_store_state(invitations, &records[at], &invitation);
        if (settle_uses(invitations, &invitation) || invitation.state != before)
            invitation_store_put_record(change, &invitation);
    }
}

/* A node leaves the map by several kinds of entry, of which most cannot change a client. */
static bool has_left(const struct site_map *map, uint64_t id)
{
    const struct site_node *node = site_map_node(map, id);

    return node != NULL ? !site_map_node_has_key(node) : site_map_is_retired(map, id);
}

/* The disk of a node that has left still has the token of its gateway. */
static void sweep_gateways(const struct invitations *invitations, struct invitation_change *change)
{
    const struct meta_state *state = invitations_state(invitations);
    uint32_t count;
    const struct document *marks =
        documents_with_prefix(&state->documents, GATEWAY_MARK_PREFIX, &count);

    for (uint32_t at = 0; at < count && change->edit_count < INVITATION_CHANGE_EDITS; at++) {
        struct slice client = gateway_mark_client(&marks[at]);

        if (!has_left(&state->site, gateway_mark_node(&marks[at])) ||
            access_by_name(&state->access, client) == NULL)
            continue;
        CHECK(change->order_count < INVITATION_CHANGE_ORDERS);
        change->orders[change->order_count++] =
            (struct access_order){.op = ACCESS_DROP, .name = client};
        invitation_store_drop(change, marks[at].name);
    }
}

/* Otherwise a later client of the same name would inherit the mark. */
static void sweep_marks(const struct invitations *invitations, struct invitation_change *change)
{
    const struct meta_state *state = invitations_state(invitations);
    struct access_key key = {.kind = ACCESS_CERTIFICATE};
    uint32_t count;
    const struct document *marks =
        documents_with_prefix(&state->documents, GATEWAY_MARK_PREFIX, &count);

    for (uint32_t at = 0; at < count && change->edit_count < INVITATION_CHANGE_EDITS; at++) {
        (void)snprintf(key.name, sizeof key.name, "%.*s", (int)ACCESS_NAME_MAX,
                       gateway_mark_client(&marks[at]).data);
        if (access_find(&state->access, &key) == NULL)
            invitation_store_drop(change, marks[at].name);
    }
}

/* Each sweep continues at the next tick until it finds nothing to change. */
static void tick(struct part *part, uint64_t now_ms)
{
    struct invitations *invitations = CONTAINER_OF(part, struct invitations, part);
    bool clients_changed = invitations->access_changes != invitations->worker->access_changes;
    struct invitation_change change = {0};
    enum err err;

    if (!atomic_load(&invitations->node->takes_writes[META_GROUP])) {
        invitations->offset_max_ns = INT64_MIN;
        return;
    }
    watch_clock(invitations);
    if (!clients_changed && now_ms < invitations->sweep_ms)
        return;
    if (site_map_has_keys(&invitations_state(invitations)->site))
        sweep_gateways(invitations, &change);
    if (clients_changed)
        sweep_marks(invitations, &change);
    sweep_records(invitations, &change);
    if (change.edit_count == 0) {
        invitations->access_changes = invitations->worker->access_changes;
        invitations->sweep_ms = now_ms + SWEEP_MS;
        return;
    }
    err = invitation_store_commit(invitations, &change, NULL);
    for (uint32_t i = 0; err == ERR_OK && i < change.order_count; i++)
        log_info("dropping the client %.*s, since its node has left the site",
                 (int)change.orders[i].name.size, change.orders[i].name.data);
    if (err != ERR_OK && err != ERR_BUSY && err != ERR_NOT_LEADER)
        log_every(10000, LOG_WARN, "failed to end an invitation or a gateway, and will retry: %s",
                  err_detail());
}

/* ---- Life cycle ------------------------------------------------------------------------------ */

static void free_invitations(struct part *part)
{
    free(CONTAINER_OF(part, struct invitations, part));
}

static const struct part_ops ops = {.tick = tick, .free = free_invitations};

enum err invitations_open(struct worker *worker)
{
    struct invitations *invitations;

    if (worker->number != 0)
        return ERR_OK;
    invitations = calloc(1, sizeof *invitations);
    if (invitations == NULL)
        return err_set(ERR_NO_MEMORY, "invitations");
    invitations->worker = worker;
    invitations->node = worker->node;
    invitations->offset_max_ns = INT64_MIN;
    invitations->invite = (struct meta_service){FRAME_INVITE, .serve = invite_service_serve};
    invitations->join = (struct meta_service){FRAME_JOIN, .serve = join_service_serve};
    meta_service_add(worker->node->meta, &invitations->invite);
    meta_service_add(worker->node->meta, &invitations->join);
    part_add(&worker->parts, &invitations->part, &ops);
    return ERR_OK;
}

/* ---- Screening ------------------------------------------------------------------------------- */

enum err invitations_screen(struct worker *worker, const struct in6_addr *source,
                            struct slice payload)
{
    struct invitations *invitations =
        CONTAINER_OF(part_find(&worker->parts, &ops), struct invitations, part);
    uint64_t now_ms = worker_now_ms();
    char address[INET6_ADDRSTRLEN];
    enum err err;

    if (!join_limiter_allows(&invitations->limiter, source, now_ms)) {
        metric_add(METRIC_JOIN_LIMITED, 1);
        return err_set(ERR_BUSY, "too many requests to join from this address have failed; retry");
    }
    err = join_service_screen(invitations, payload);
    if (err == ERR_OK)
        return ERR_OK;
    join_limiter_count_failure(&invitations->limiter, source, now_ms);
    if (err == ERR_NOT_FOUND && meta_may_lag(worker->node->meta))
        return err_set(ERR_UNAVAILABLE, "this node may not know the latest invitations; retry");
    metric_add(METRIC_JOIN_REFUSED, 1);
    log_every(1000, LOG_WARN, "refused a request to join from %s: %s",
              networks_format(source, address), err_detail());
    return err == ERR_NOT_FOUND ? ERR_DENIED : err;
}
