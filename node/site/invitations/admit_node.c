#include <inttypes.h>

#include "node/cluster/repair/recovery.h"
#include "node/cluster/replica/replica.h"
#include "node/site/authority/authority.h"
#include "node/site/invitations/invitations_internal.h"

static_assert(sizeof(struct site_key) == JOIN_SITE_KEY_SIZE, "a response holds the site's key");

bool admit_node_responds(const struct invitations *invitations, uint64_t id)
{
    return id == invitations->node->server ||
           reports_is_valid(reports_node(&invitations->node->reports, id).at_ms, worker_now_ms());
}

bool admit_node_is_member(const struct site_map *map, const struct invitation_use *use)
{
    const struct site_node *node = site_map_node(map, use->node);

    return node != NULL && memcmp(node->key, use->key, sizeof use->key) == 0;
}

/* ---- Checks ---------------------------------------------------------------------------------- */

/* A mistyped ID would cut off a healthy node. */
static enum err check_replaced(const struct invitations *invitations, uint64_t id)
{
    const struct site_node *node = site_map_node(&invitations_state(invitations)->site, id);
    uint64_t led_ms = invitations->worker->replicas[META_GROUP]->led_since_ms;

    if (node == NULL || node->leaving)
        return err_set(ERR_NOT_FOUND,
                       "node %" PRIu64 " %s; invite a new node with millrace cluster invite", id,
                       node == NULL ? "is not a member of the site" : "is being removed");
    if (site_recovery_awaits(node))
        return err_set(ERR_INVALID,
                       "node %" PRIu64
                       " has not joined the restored site yet; run millrace restore "
                       "--id %" PRIu64 " on any machine, and join it without --replace",
                       id, id);
    if (admit_node_responds(invitations, id))
        return err_set(ERR_INVALID,
                       "node %" PRIu64 " at %s has responded within the last %d s, so it cannot be "
                       "replaced; stop it first, or add a node with millrace cluster invite and "
                       "then run millrace cluster remove %" PRIu64,
                       id, node->host, (int)REPORTS_VALID_MS / 1000, id);
    if (worker_now_ms() < led_ms + REPORTS_VALID_MS)
        return err_set(ERR_BUSY, "not all nodes have reported to the meta leader yet; retry");
    return ERR_OK;
}

enum err admit_node_check(const struct invitations *invitations,
                          const struct invitation *invitation)
{
    const struct meta_state *state = invitations_state(invitations);
    struct site_sets sets = site_map_sets(&state->site);

    if (authority_site_key(invitations->node) == NULL)
        return err_set(ERR_INVALID,
                       "only a site that millrace init has made can invite nodes; give the node a "
                       "certificate, and run millrace cluster add ID HOST");
    if (invitation->kind == INVITATION_REPLACEMENT)
        return check_replaced(invitations, invitation->node);
    if (invitation->kind == INVITATION_ARBITER &&
        site_count(sets.all & ~sets.arbiters & ~sets.leaving) < 2)
        return err_set(ERR_LIMIT, "an arbiter needs two data nodes; first add the second one with "
                                  "millrace cluster invite");
    if (state->site.node_count == SITE_NODES_MAX && site_recovery_awaited(&state->site) == 0)
        return err_set(ERR_LIMIT, "a site has at most %d nodes", (int)SITE_NODES_MAX);
    return ERR_OK;
}

static enum err check_unique(const struct site_map *map, uint64_t id,
                             const struct join_request *request)
{
    const struct site_node *node = &request->node;

    for (const struct site_node *other = map->nodes; other < map->nodes + map->node_count; other++)
        if (other->id != id && strcmp(other->host, node->host) == 0 &&
            (other->peer_port == node->peer_port || other->native_port == node->native_port))
            return err_set(ERR_INVALID,
                           "node %" PRIu64 " already has the address %s; if this machine replaces "
                           "it, use a token of millrace cluster invite --replace %" PRIu64,
                           other->id, other->host, other->id);
    for (const struct site_node *other = map->nodes; other < map->nodes + map->node_count; other++)
        if (memcmp(other->key, request->key, sizeof other->key) == 0)
            return err_set(ERR_INVALID,
                           "node %" PRIu64 " already has the key of this machine, which may be a "
                           "copy of it; join with an empty data directory",
                           other->id);
    return ERR_OK;
}

/* Only the directory that was restored for an awaited node can take its place, and only once. A
 * machine without one has most likely skipped the restore, and would use up the invitation. */
static enum err check_restored(const struct invitations *invitations,
                               const struct invitation *invitation,
                               const struct site_recovery_share *share)
{
    const struct site_map *map = &invitations_state(invitations)->site;
    uint32_t awaited = site_recovery_awaited(map) & ~site_map_sets(map).leaving;
    uint64_t next = site_map_first_id(map, awaited);
    enum err err;

    if (share->node == 0 && (awaited == 0 || invitation->kind == INVITATION_REPLACEMENT))
        return ERR_OK;
    if (share->node == 0)
        return err_set(ERR_INVALID,
                       "the restored site takes no new node before node %" PRIu64 " has joined; "
                       "run millrace restore --id %" PRIu64
                       " on its machine, and join there without --set-aside",
                       next, next);
    if (awaited == 0 || invitation->kind == INVITATION_REPLACEMENT)
        return err_set(ERR_INVALID,
                       "this machine was restored as node %" PRIu64 ", which %s; add --set-aside "
                       "to join without the restored shards",
                       share->node,
                       awaited == 0 ? "the site does not wait for" : "cannot replace a node");
    err = recovery_check_share(invitations->node, share);
    if (err == ERR_OK && (site_map_bit(map, share->node) & awaited) == 0)
        return err_set(ERR_INVALID,
                       "this machine was restored as node %" PRIu64 ", but the site waits for node "
                       "%" PRIu64 "; empty its data directory, and restore it with that --id",
                       share->node, next);
    return err;
}

/* ---- The map --------------------------------------------------------------------------------- */

/* The ID after the highest, since the map forgets the oldest retired ones. Past the last possible
 * ID, it is the lowest that the map does not know. */
static uint64_t next_id(const struct site_map *map)
{
    uint64_t id = 0;

    for (uint32_t at = 0; at < map->node_count; at++)
        id = map->nodes[at].id > id ? map->nodes[at].id : id;
    for (uint32_t at = 0; at < map->retired_count; at++)
        id = map->retired[at] > id ? map->retired[at] : id;
    do
        id = id % UINT16_MAX + 1;
    while (site_map_node(map, id) != NULL || site_map_is_retired(map, id));
    return id;
}

enum err admit_node_add(const struct invitations *invitations, const struct invitation *invitation,
                        const struct join_request *request, struct invitation_use *use,
                        struct site_map *map)
{
    struct site_change change = {.verb = SITE_ADD, .node = request->node};
    struct site_outcome outcome;
    enum err err;

    change.node.id = invitation->node != 0 ? invitation->node : next_id(map);
    if (request->restored.node != 0)
        change.node.id = request->restored.node;
    if (invitation->kind == INVITATION_ARBITER)
        change.flags |= SITE_ARBITER;
    if (request->node.zone[0] != '\0')
        change.flags |= SITE_HAS_ZONE;
    memcpy(change.node.key, request->key, sizeof change.node.key);
    err = check_restored(invitations, invitation, &request->restored);
    if (err == ERR_OK)
        err = check_unique(map, change.node.id, request);
    if (err == ERR_OK)
        err = meta_service_edit_map(invitations->node->meta, &change, map, &outcome);
    if (err != ERR_OK)
        return err;
    use->node = change.node.id;
    memcpy(use->key, request->key, sizeof use->key);
    use->is_pending = true;
    return ERR_OK;
}

void admit_node_describe_site(const struct invitations *invitations, struct join_response *response)
{
    const struct node *node = invitations->node;

    response->settings = members_fixed_settings(&node->members, &node->options);
    memcpy(response->site_key, authority_site_key(node)->bytes, sizeof response->site_key);
}
