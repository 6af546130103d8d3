/*
 * A replica follows the site map: its leader changes the group's members (node/cluster/move.h), and
 * a replica that was removed closes.
 */
#include <inttypes.h>

#include "node/cluster/move.h"
#include "node/health/trust.h"
#include "node/repair/state/rejoin.h"
#include "node/replica/replica_internal.h"
#include "storage/base/log_line.h"
#include "storage/base/metric.h"

const struct site_map *replica_map(struct replica *replica)
{
    struct worker *worker = replica->worker;

    if (worker->map.version != members_version(&worker->node->members)) {
        members_map(&worker->node->members, &worker->map);
        rejoin_wake(worker->node->rejoin);
    }
    return worker->map.version == 0 ? NULL : &worker->map;
}

/* A node that is removed keeps its meta group, which tells it so at its next start. */
void replica_check_removed(struct replica *replica, const struct site_map *map,
                           const struct group_state *state)
{
    struct node *node = replica->worker->node;
    struct group_report report;

    if (replica->number == META_GROUP ||
        (site_map_holders(map, replica->number) & site_map_bit(map, node->server)) != 0)
        return;
    report = reports_group(&node->reports, replica->number);
    if (!move_may_drop(map, trust_has(node, report.leader) ? &report : NULL, state) ||
        !trust_map_is_applied(node))
        return;
    log_info("group=%" PRIu32 " closing this replica, which was removed from its group",
             replica->number);
    rejoin_removed(node->rejoin, replica->number);
    replica_close(replica);
}

static bool has_promised(const struct group_state *state, uint64_t server)
{
    for (uint32_t i = 0; i < state->servers; i++)
        if (state->peers[i].server == server)
            return !state->peers[i].learner || state->peers[i].match > 0;
    return false;
}

/* Once a member is removed, its next acknowledgment comes from a new log. */
static void forget_removed(struct replica *replica, const struct group_state *state)
{
    uint32_t kept = 0;

    for (uint32_t i = 0; i < replica->lost_count && state->leading; i++)
        if (has_promised(state, replica->lost[i]))
            replica->lost[kept++] = replica->lost[i];
    replica->lost_count = kept;
}

/* An attempt that fails holds writes up for an election timeout. Let them go on in between. */
static bool transfer(struct replica *replica, uint64_t to, uint64_t now_ms)
{
    if (now_ms - replica->left_ms < 2 * (uint64_t)replica->worker->node->options.raft.election_ms ||
        replica_transfer(replica, to) != ERR_OK)
        return false;
    replica->left_ms = now_ms;
    return true;
}

bool replica_move(struct replica *replica, const struct site_map *map,
                  const struct group_state *state, uint64_t now_ms)
{
    struct move move;

    forget_removed(replica, state);
    move = move_tick(replica->group, map, replica->lost, replica->lost_count);
    if (move.kind == MOVE_NONE)
        return false;
    if (move.kind == MOVE_CHANGE)
        metric_add(METRIC_RAFT_CHANGES, 1);
    if (move.kind == MOVE_CHANGE || transfer(replica, move.server, now_ms))
        log_info("group=%" PRIu32 " %s %" PRIu64, replica->number, move_text(&move), move.server);
    return true;
}
