/*
 * meta_old_ids.h - decides how long an upgraded site keeps its old series IDs
 * (node/worker/old_ids.h).
 *
 * They are kept while the document site/old-ids exists. Every replica creates it, empty, when it
 * applies the entry that raises a site with databases to LEVEL_FORGETTING. The leader writes the
 * time into it, renews that once a day while any node reports old IDs, and drops it after a week
 * without. It is never created again.
 *
 * Thread   Worker 0.
 */
#ifndef NODE_CLUSTER_META_META_OLD_IDS_H
#define NODE_CLUSTER_META_META_OLD_IDS_H

#include "node/cluster/meta/meta.h"

/** The level has just reached LEVEL_FORGETTING. ERR_NO_MEMORY. */
MUST_CHECK enum err meta_old_ids_begin(struct meta *meta);
/** Tell the shards whether the IDs are kept. */
void meta_old_ids_publish(const struct meta *meta);
/** Once a second. `are_used`: some node reports old IDs. */
void meta_old_ids_tick(struct meta *meta, bool are_used);

#endif
