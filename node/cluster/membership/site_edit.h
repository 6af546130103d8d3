/*
 * site_edit.h - applies an operator's change to the site map, after checking that it can be done.
 *
 * A change edits only the nodes or the settings. The planner then moves the replicas. To refuse an
 * impossible change before anything moves, and to predict the moves, the planner is first run to
 * its end on a copy of the map, as if every move succeeded at once.
 *
 * Thread   Any. Nothing here does I/O or reads a clock.
 */
#ifndef NODE_CLUSTER_MEMBERSHIP_SITE_EDIT_H
#define NODE_CLUSTER_MEMBERSHIP_SITE_EDIT_H

#include "client/common/protocol/site_change.h"
#include "node/cluster/membership/planner.h"

/** A digest of the address at which peers reach a node. Never 0. */
uint64_t site_edit_address(const struct site_node *node);

/** Whether the change is safe only with facts that were gathered after it had arrived: it removes a
 * node, or changes the replication factor or a member's address or key. */
bool site_edit_needs_probe(const struct site_map *map, const struct site_change *change);

/**
 * Apply a change, and fill in the outcome except for its version. The caller handles SITE_DRY_RUN,
 * and increments the version. On failure the map is unchanged.
 *
 * Errors  ERR_INVALID: the change makes no sense; ERR_NOT_FOUND: there is no such node; ERR_LIMIT:
 *         the site has too many nodes or too few, or too little space, or nodes that the change
 *         needs are down. Each says what to do.
 */
MUST_CHECK enum err site_edit_apply(struct site_map *map, const struct planner_facts *facts,
                                    const struct site_change *change,
                                    struct site_outcome *ret_outcome);

/** Drop a node's key, and let it leave. Nothing but a lost quorum may delay that, so it is not
 * checked whether its replicas can move. `down` is the set of the nodes that do not respond.
 * ERR_NOT_FOUND, ERR_LIMIT. */
MUST_CHECK enum err site_edit_revoke(struct site_map *map, uint32_t down, uint64_t id);

#endif
