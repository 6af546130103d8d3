/*
 * shard_applied.h - tell how far this node's replica of a group is, whoever leads: FRAME_APPLIED.
 *
 * Thread   The group's worker.
 */
#ifndef NODE_SHARD_SHARD_APPLIED_H
#define NODE_SHARD_SHARD_APPLIED_H

#include "node/shard/shard.h"

/** Answer at once. ERR_UNAVAILABLE: the replica does not serve yet. */
void shard_applied(struct shard *shard, struct order_request *request);

#endif
