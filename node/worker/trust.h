/*
 * trust.h - whether this node, and another one, may take part: the answers of the node's witness
 * (replication/witness/witness.h). A site of one node has none, and trusts itself.
 *
 * Thread   Any.
 */
#ifndef NODE_WORKER_TRUST_H
#define NODE_WORKER_TRUST_H

#include "node/worker/node.h"
#include "replication/witness/witness.h"

/** Whether the other node's data has the same history as ours. */
bool trust_has(const struct node *node, uint64_t server);

/** The same with a reason; `server` may be this node. ERR_UNAVAILABLE. */
MUST_CHECK enum err trust_check(const struct node *node, uint64_t server);

/** The number of the site's era, as this node knows it. */
uint32_t trust_era(const struct node *node);

/** A node's bit in a set that is sent: by ascending id, whatever order cluster.nodes has. */
uint16_t trust_bit(const struct node *node, uint64_t server);

#endif
