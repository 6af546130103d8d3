/*
 * planner.h - decides which nodes should hold each group, by changing the targets of the site map.
 *
 * The meta leader runs it. Each step makes the first of these changes that is possible:
 *
 *    1. Give a group the number of replicas that it should have.
 *    2. Replace a replica on a node that is leaving or dead, or on an arbiter that is not needed.
 *    3. Spread a group over more zones.
 *    4. Even out the replicas per node, without spreading any group over fewer zones.
 *    5. Even out the preferred leaders per node.
 *
 * These five criteria form a score, compared in this order. Every step improves it, so the planner
 * comes to rest. Steps 3 to 5 need `balance`, and pause while a node is down but not yet dead.
 * Counts stand in for sizes, since hashing makes the shards alike.
 *
 * INVARIANTS  A node receives one shard at a time, and none that would leave its disk too full.
 *             A shard whose quorum is dead or lost does not count as being received, and nor does
 *             one that has no intact replica to copy.
 *             A replica on a dead node stays in the target until another node can take it.
 *             A group without a live quorum keeps its target.
 *             Nothing moves while a restored shard is awaited (site_recovery.h), since the first
 *             nodes would fill their disks with replicas that belong on the later ones.
 *             A target always has a data node, and its preferred leader is one.
 * Thread      Any. These functions do no I/O and read no clock, so the simulator runs them too.
 */
#ifndef NODE_CLUSTER_MEMBERSHIP_PLANNER_H
#define NODE_CLUSTER_MEMBERSHIP_PLANNER_H

#include "client/common/protocol/site_map.h"

enum { PLANNER_DISK_PERCENT_MAX = 80 };
/* A large disk may be mostly filled by others. It still qualifies if it keeps this much free for
 * the log and compactions, and as much again as the site stores. */
#define PLANNER_SPARE_BYTES (UINT64_C(8) << 30)

/** What the planner knows besides the map. Zeroed: all nodes are up, and all disks have space. */
struct planner_facts {
    uint32_t down; /* The set of nodes that have not reported recently. */
    struct {
        uint64_t total_bytes; /* 0: not known. */
        uint64_t free_bytes;
    } disks[SITE_NODES_MAX];               /* By index in the map. */
    uint64_t group_bytes[SITE_GROUPS_MAX]; /* The size of one replica. */
    bool corrupt[SITE_GROUPS_MAX];         /* Every replica that is up has a corrupt file. */
    /* By index in the map: the site_edit_address() that the node gives itself; 0: not known. */
    uint64_t addresses[SITE_NODES_MAX];
};

/** A change of one target. `from` and `to` are sets of at most one node; both are empty if only the
 * preferred leader has changed. */
struct planner_move {
    uint32_t group, from, to;
};

/** Change one target. Returns false if there is nothing to do until a move ends or the facts
 * change. */
bool planner_step(struct site_map *map, const struct planner_facts *facts,
                  struct planner_move *ret_move);

/** How many nodes should be in the target of a group. */
uint32_t planner_wanted(const struct site_map *map, uint32_t group);

/** Retire the leaving nodes that hold no shard and do not vote. Call it only after the leader of
 * every group has reported that it has this map, and no change in flight. Returns whether any node
 * was retired. */
bool planner_retire(struct site_map *map);

/** Why a site has not come to rest. */
enum planner_wait {
    PLANNER_SETTLED, /* It has come to rest. */
    PLANNER_MOVING,  /* Replicas are moving, or are about to. */
    PLANNER_QUORUM,  /* A group that should move has no live quorum. */
    PLANNER_NODES,   /* A replica has no node to go to, since too few are up. */
    PLANNER_SPACE,   /* A replica has no node to go to, since their disks are too full. */
    PLANNER_PAUSED,  /* Balancing waits for a node that is down. */
};
/** Explain why the site has not come to rest. `ret_group` gets a group to which the result
 * applies. */
enum planner_wait planner_waits_for(const struct site_map *map, const struct planner_facts *facts,
                                    uint32_t *ret_group);

#endif
