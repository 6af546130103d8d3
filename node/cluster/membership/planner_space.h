/*
 * planner_space.h - the planner's rule for disk space, for those who explain PLANNER_SPACE.
 *
 * Thread   Any.
 */
#ifndef NODE_CLUSTER_MEMBERSHIP_PLANNER_SPACE_H
#define NODE_CLUSTER_MEMBERSHIP_PLANNER_SPACE_H

#include "node/cluster/membership/planner.h"

/** The free bytes that the node at `at` needs to receive a shard's group: the size of a replica,
 * and the reserve that must stay free. */
uint64_t planner_space_needed(const struct site_map *map, const struct planner_facts *facts,
                              uint32_t at, uint32_t group);

#endif
