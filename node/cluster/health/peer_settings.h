/*
 * peer_settings.h - tells each node whether its peers have the same shared settings
 * (node/settings/shared_settings.h).
 *
 * FRAME_SETTINGS is a u32 for each setting. It is sent when a link comes up, and after a change.
 *
 * Errors   It has no response. Values that are missing count as unknown, and extra ones are
 *          ignored. All values of a peer that is disconnected are unknown too.
 * Owner    There is one table for the process.
 * Thread   Any, or the worker that is passed. Each value is valid on its own.
 */
#ifndef NODE_CLUSTER_HEALTH_PEER_SETTINGS_H
#define NODE_CLUSTER_HEALTH_PEER_SETTINGS_H

#include "node/settings/shared_settings.h"
#include "node/worker/worker.h"

/** Take this node's values, at the start and after each change. */
void peer_settings_set_own(const struct options *options);
/** Every 100 ms: send them if that is due. Only worker 0 does anything. */
void peer_settings_tick(struct worker *worker);
void peer_settings_link_up(struct worker *worker);
void peer_settings_receive(struct worker *worker, uint64_t from, const struct frame_header *header,
                           struct buf *payload);

/** List the nodes whose value of a setting differs from the others', in ascending order. Returns
 * their number. */
uint32_t peer_settings_outliers(const struct node *node, uint32_t setting,
                                uint64_t ret_servers[MEMBERS_MAX]);
/** A node that is known to have no certificate; 0: there is none. */
uint64_t peer_settings_without_tls(const struct node *node);

#endif
