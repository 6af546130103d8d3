/*
 * fence_producer.h - the producer (storage/producers.h) as which all meta leaders write results.
 *
 * It changes with a recovery, and with a restore, which renames the cluster. After either, the meta
 * group's log may be behind the epochs that the shards know.
 *
 * Thread   Any.
 */
#ifndef NODE_CLUSTER_HEALTH_FENCE_PRODUCER_H
#define NODE_CLUSTER_HEALTH_FENCE_PRODUCER_H

#include "node/cluster/health/trust.h"
#include "node/worker/node.h"

#define FENCE_PRODUCER_RULES "rules"

/** The producer of the write fence with this name. It is never 0. */
static inline uint64_t fence_producer_of(const struct node *node, const char *name)
{
    uint64_t words[] = {key_hash(name, strlen(name)), node->cluster, trust_generation(node)};

    return key_hash(words, sizeof words) | 1;
}

#endif
