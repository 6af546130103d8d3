/*
 * leadership.h - chooses the replica to which a leader transfers leadership, or a large scan.
 *
 * A peer is ELIGIBLE if it is online, votes, is not a shard's arbiter, and does not decline to
 * lead, as a node does that is drained, is stopping or has a failing disk. It is HEALTHY if it also
 * has nearly all entries and has reported no corruption in this group's files or in its log.
 *
 * If one node should lead all shards (placement.h), the nodes of a shard's target have a PRIORITY:
 * the preferred leader comes first, and the others follow by ascending id, wrapping around. Without
 * the preferred leader, the shards thus meet on the next node. A healthy leader yields only to a
 * higher priority, so leadership cannot move in a circle, even if nodes see different peers.
 *
 * The caller decides when to transfer, and does so. Each function takes the state of a group that
 * this node leads, and returns the id of another member, or 0 if there is no better one.
 *
 * Thread   Any. These functions do no I/O, read no clock and change nothing, so the simulator runs
 *          them too.
 */
#ifndef NODE_CLUSTER_MEMBERSHIP_LEADERSHIP_H
#define NODE_CLUSTER_MEMBERSHIP_LEADERSHIP_H

#include "node/cluster/membership/members.h"
#include "replication/raft/group.h"

enum {
    /* A node leads for at least this long before it transfers to the preferred leader. */
    LEADERSHIP_REBALANCE_MS = 3000,
    LEADERSHIP_FIRST_TERM = 2, /* The term of a group's first election. */
    LEADERSHIP_LAG_MAX = 64,   /* How many entries a healthy peer may lack. */
};

/** The preferred leader (placement.h), if it is a healthy peer. With priorities, the healthy peer
 * with the highest one, if that is above this node's. */
uint64_t leadership_rebalance(const struct members *members, const struct group_state *state,
                              uint32_t site_level, uint64_t now_ms);

/** A healthy peer: the one with the highest priority. Without priorities, different groups get
 * different ones where possible. */
uint64_t leadership_healthy_successor(const struct members *members,
                                      const struct group_state *state, uint32_t site_level,
                                      uint64_t now_ms);

/** The healthy peer with the next higher id, or else the lowest, so that all get their turn. */
uint64_t leadership_next_successor(const struct members *members, const struct group_state *state,
                                   uint64_t now_ms);

/** For a node that must not lead: a healthy peer, or else the eligible one with most entries. */
uint64_t leadership_any_successor(const struct members *members, const struct group_state *state,
                                  uint32_t site_level, uint64_t now_ms);

/** The healthy peer that should run a shard's large scans, if one node leads all of the site's
 * `shard_count` shards. The healthy peers and this node get equal shares of the shards, as far as
 * possible. A shard keeps its node while the same peers are healthy, so caches stay warm. */
uint64_t leadership_scanner(const struct members *members, const struct group_state *state,
                            uint32_t shard_count, uint32_t site_level, uint64_t now_ms);

#endif
