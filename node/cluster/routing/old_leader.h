/*
 * old_leader.h - lets a meta leader of release 0.14.0 raise a site that is below LEVEL_OLDEST.
 *
 * Such a leader waits for a day, or for an operator, and this node cannot serve meanwhile. So it
 * requests FRAME_FINALIZE until the level has risen. A leader of this release raises the level by
 * itself (node/cluster/meta/meta_level.c), and responds with ERR_UNAVAILABLE until then.
 *
 * Errors   A refusal is logged, and sets `is_refused` in node/worker/old_level.h.
 * Thread   The worker's. Only worker 0 does anything.
 */
#ifndef NODE_CLUSTER_ROUTING_OLD_LEADER_H
#define NODE_CLUSTER_ROUTING_OLD_LEADER_H

#include "node/worker/worker.h"

/** Call this every 100 ms. */
void old_leader_tick(struct worker *worker, uint64_t now_ms);

#endif
