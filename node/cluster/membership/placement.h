/*
 * placement.h - which members hold the replicas of a group, and which of them should lead it.
 *
 * The results come from the site map, so they may be a little behind a group's own configuration.
 * Until the site has a map, every member holds a replica of every group.
 *
 * ONE LEADER   Each leader makes all replicas sync on its own, so a commit is cheapest if one node
 *          leads all shards. That applies if the site has no more data nodes than a shard has
 *          replicas. In a larger site, the map names a preferred leader for each group.
 * Thread   Any. These functions do no I/O, read no clock and change nothing.
 */
#ifndef NODE_CLUSTER_MEMBERSHIP_PLACEMENT_H
#define NODE_CLUSTER_MEMBERSHIP_PLACEMENT_H

#include "node/cluster/membership/members.h"

struct placement {
    uint32_t count;
    uint64_t replicas[MEMBERS_MAX]; /* Member ids, in the order of the map. */
};

/** The members that vote in a group and have its state. In a shard, that excludes an arbiter. */
struct placement placement_of(const struct members *members, uint32_t group);

enum placement_role {
    PLACEMENT_VOTERS = 1,
    PLACEMENT_LEARNERS = 2,
    PLACEMENT_TARGET = 4,   /* The members that should have a replica. */
    PLACEMENT_ARBITERS = 8, /* Do not leave out an arbiter that has one of the other roles. */
};
/** The members that have any of these roles in a group. */
struct placement placement_with(const struct members *members, uint32_t group, unsigned roles);

/** Whether a member is among them. */
bool placement_has(const struct placement *placement, uint64_t id);

/** Whether one node should lead all shards. */
bool placement_has_one_leader(const struct members *members);
/** The leader that the map names for a group; 0: the site has no map. */
uint64_t placement_preferred_leader(const struct members *members, uint32_t group);

/** Whether every replica of a group has corrupt files, as far as this node knows. */
bool placement_is_corrupt_everywhere(const struct members *members, uint32_t group,
                                     uint64_t now_ms);
/** Whether a member, which may be this node, is known to have corrupt files of a group. */
bool placement_is_corrupt(const struct members *members, uint32_t group, uint64_t id,
                          uint64_t now_ms);

#endif
