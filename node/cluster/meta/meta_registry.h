/*
 * meta_registry.h - serves FRAME_REGISTRY, and applies its changes
 * (client/common/protocol/registry.h).
 *
 * The leader adds to a claim what depends on its node or its clock, so that all replicas decide
 * alike. An ENTRY_REGISTRY is a u8, which is 1 if a claim would close a cycle, and the request.
 *
 * Thread   Worker 0's.
 */
#ifndef NODE_CLUSTER_META_META_REGISTRY_H
#define NODE_CLUSTER_META_META_REGISTRY_H

#include "node/cluster/meta/meta.h"

/** Propose a change, or respond to a read once a quorum has confirmed that this node leads. */
void meta_registry(struct meta *meta, struct order_request *request);
/** Apply an ENTRY_REGISTRY. ERR_NO_MEMORY. */
MUST_CHECK enum err meta_registry_apply(struct meta *meta, uint64_t index, const void *body,
                                        size_t size);
/** Bring the metrics about sources up to date. */
void meta_registry_tick(struct meta *meta, uint64_t now_ms);

/** Return an ID that changes when the site is restored or recovered. Unlike the site's own ID, it
 * is known before the first site map. */
uint64_t meta_registry_history(const struct meta *meta);

#endif
