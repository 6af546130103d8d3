/*
 * move.h - brings the members of one Raft group in line with the site map, one change at a time.
 *
 * The group's leader takes the first of these steps that is possible:
 *
 *    1. Remove a learner that should have no replica, or a member that has lost its log.
 *    2. Add a node that should have a replica as a learner.
 *    3. If a learner in the target has caught up: remove a voter outside the target that is
 *       dead, or else promote the learner.
 *    4. Once the whole target votes, have the replicas that stay verified, and remove a voter
 *       outside the target. If that is the leader, transfer leadership first.
 *
 * Every node of the map has a replica of the meta group, so steps 3 and 4 demote its voters.
 *
 * INVARIANTS  No procedure is stored: each step follows from the map and the group's state, so any
 *             new leader continues a move.
 *             After each step a quorum of the voters is online and caught up.
 *             The leader never removes itself, and hands over only to a data node.
 *             In a shard, step 3 waits until the map has recorded the present configuration. So a
 *             leader with a stale map never promotes a node that has been retired.
 *             An arbiter that leads changes nothing.
 * VERIFY      A node that is removed deletes its files, which may be the only intact ones. So step
 *             4 takes a copy of a shard away only after every data node that stays and is online,
 *             and at least one, has read all its files and has no corrupt one left. Until then
 *             they can repair from the node that leaves. Step 3 needs no such round if the learner
 *             is a data node, since it has verified each file that it copied.
 * LOST        A node that has lost its log stays silent in the group, and tells the leader. Once it
 *             is removed, no quorum counts on what it has promised. It may start again after
 *             move_admits().
 * Thread      move_tick(): the group's. The rest is pure, and for any thread.
 */
#ifndef NODE_CLUSTER_MEMBERSHIP_MOVE_H
#define NODE_CLUSTER_MEMBERSHIP_MOVE_H

#include "node/cluster/membership/reports.h"
#include "replication/raft/group.h"

enum move_kind {
    MOVE_NONE,
    MOVE_CHANGE,   /* group_change(change, server) */
    MOVE_TRANSFER, /* Transfer leadership to `server`. */
    MOVE_VERIFY,   /* `server` is removed once the nodes of the round have verified their files. */
};

struct move {
    enum move_kind kind;
    enum group_change change;
    uint64_t server;
};

/* Reading a large shard takes minutes, and a busy node is often offline or behind for a moment. If
 * that began a new round each time, the move would never end. So a round waits this long for its
 * nodes and for a quorum. */
enum { MOVE_ROUND_PAUSE_MS = 5000 };

/** One verification of the replicas that stay, in the leader's memory. It lasts until all surplus
 * voters are gone, unless it pauses for too long or other nodes come to stay. Zeroed: there is
 * none. */
struct move_round {
    uint64_t began_ms;  /* Only files that were read after this time count. */
    uint64_t active_ms; /* When the move last waited for exactly these nodes. */
    uint32_t count;
    uint64_t nodes[SITE_NODES_MAX];
    bool verified; /* Set by the caller before each step: all these nodes are intact. */
};

/** Return the next step for the node whose state this is. `lost` lists the nodes that have reported
 * that they have no log of this group. A node may stay in that list until it starts its replica. */
struct move move_next(const struct site_map *map, const struct group_state *state,
                      const uint64_t *lost, uint32_t lost_count, const struct move_round *round);

/** Begin, keep or end the round after the step that move_next() has returned. */
void move_update_round(const struct site_map *map, const struct group_state *state,
                       enum move_kind step, uint64_t now_ms, struct move_round *round);

/** For each tick of every replica, once the site has a map: call group_manage(), propose the next
 * change, and update the round. Returns the change that was proposed, or a transfer or verification
 * that the caller has to make. The group may run its callbacks, so `map` must not be borrowed under
 * a lock. */
struct move move_tick(struct group *group, const struct site_map *map, const uint64_t *lost,
                      uint32_t lost_count, uint64_t now_ms, struct move_round *round);

/** Whether a node without a log may install a snapshot and start: the leader's configuration is
 * committed, and has it as a learner that has acknowledged nothing. The state counts only if it was
 * taken after group_read() confirmed the leader. */
bool move_admits(const struct group_state *state, uint64_t server);

/** Whether the node whose state this is may delete its replica: it should have none, and a
 * configuration without it is committed that supersedes all in its own log. If so, the group must
 * be stopped before it gets another message. `report` is the last one on the group, or NULL. */
bool move_may_drop(const struct site_map *map, const struct group_report *report,
                   const struct group_state *state);

/** For log lines: "adding learner", "promoting", and so on. A node id follows. */
const char *move_text(const struct move *move);

#endif
