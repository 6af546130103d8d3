/*
 * A replica follows the site map: its leader changes the group's members
 * (node/cluster/membership/move.h), and a replica that was removed closes.
 */
#include <inttypes.h>

#include "node/cluster/health/trust.h"
#include "node/cluster/membership/leadership.h"
#include "node/cluster/membership/move.h"
#include "node/cluster/repair/state/rejoin.h"
#include "node/cluster/replica/replica_internal.h"
#include "storage/base/log_line.h"
#include "storage/base/metric.h"

enum { SAME_SUCCESSOR_MS = 3000 };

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

/* Forget reports of a lost log that no longer apply. A node without a log is silent in the group,
 * and keeps requesting admission. So if the member is online, its request was a late one. */
static void expire_lost(struct replica *replica, const struct group_state *state)
{
    uint32_t kept = 0;

    for (uint32_t i = 0; i < replica->lost_count && state->leading; i++) {
        const struct group_member *member = replica_promiser(state, replica->lost[i]);

        if (member != NULL && !member->online)
            replica->lost[kept++] = replica->lost[i];
    }
    replica->lost_count = kept;
}

/* A node of the target, other than `except`, that is willing to lead; 0: there is none. */
static uint64_t find_successor(const struct replica *replica, const struct site_map *map,
                               const struct group_state *state, uint64_t except, uint64_t now_ms)
{
    const struct node *node = replica->worker->node;
    struct group_state among = *state;

    for (uint32_t i = 0; i < among.servers; i++) {
        struct group_member *member = &among.peers[i];

        member->online &=
            member->caught_up && member->server != except &&
            (map->groups[replica->number].target & site_map_bit(map, member->server)) != 0;
    }
    return leadership_any_successor(&node->members, &among, now_ms);
}

/* An attempt that fails holds writes up for an election timeout. So the next one goes to another
 * node if possible, and otherwise waits for longer. Returns the successor; 0: there was no
 * attempt. */
static uint64_t transfer(struct replica *replica, const struct site_map *map,
                         const struct group_state *state, uint64_t now_ms)
{
    uint64_t pause_ms = 2 * (uint64_t)replica->worker->node->options.raft.election_ms;
    uint64_t to = find_successor(replica, map, state, replica->left_for, now_ms);

    if (to == 0) {
        to = find_successor(replica, map, state, 0, now_ms);
        pause_ms += SAME_SUCCESSOR_MS;
    }
    if (to == 0 || now_ms - replica->left_ms < pause_ms || replica_transfer(replica, to) != ERR_OK)
        return 0;
    replica->left_ms = now_ms;
    replica->left_for = to;
    return to;
}

bool replica_move(struct replica *replica, const struct site_map *map,
                  const struct group_state *state, uint64_t now_ms)
{
    struct move move =
        move_tick(replica->group, map, replica->lost, replica->lost_count, now_ms, &replica->round);

    expire_lost(replica, state);
    if (move.kind == MOVE_NONE)
        return false;
    if (move.kind == MOVE_CHANGE)
        metric_add(METRIC_RAFT_CHANGES, 1);
    else if (move.kind == MOVE_TRANSFER)
        move.server = transfer(replica, map, state, now_ms);
    else if (replica->round.began_ms != now_ms)
        return true; /* A verification is logged only when it begins. */
    if (move.server != 0)
        log_info("group=%" PRIu32 " %s %" PRIu64, replica->number, move_text(&move), move.server);
    return true;
}
