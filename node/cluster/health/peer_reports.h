/*
 * peer_reports.h - keeps the members' health records (node/cluster/membership/peer_health.h) up to
 * date.
 *
 *    FRAME_MEMORY    memory.limit, the workers, the connections and the memory that they leave. It
 *                    is sent whenever a link comes up, or the connections have changed notably.
 *    FRAME_DAMAGED   the replicas that have corrupt files, need a seal, or decline to lead. It is
 *                    sent twice a second while there are any, and once more afterward.
 *
 * Errors   Reports have no response. A lost one is replaced by the next, and a malformed one is
 *          ignored.
 * Thread   The worker that is passed. Payloads are borrowed.
 */
#ifndef NODE_CLUSTER_HEALTH_PEER_REPORTS_H
#define NODE_CLUSTER_HEALTH_PEER_REPORTS_H

#include "node/worker/worker.h"

/** Send an urgent frame to every connected peer that supports it, ignoring failures. Does nothing
 * if `payload` is NULL, and otherwise releases the caller's reference. */
void peer_reports_broadcast(struct worker *worker, uint16_t type, uint64_t request,
                            struct buf *payload);

/** Every 100 ms: record the peers' feature levels, adapt the memory budgets to the connections and
 * to a new map, and report on this node's replicas if that is due, or `at_once`. Only worker 0 does
 * anything. */
void peer_reports_tick(struct worker *worker, uint64_t now_ms, bool at_once);
void peer_reports_link_up(struct worker *worker, uint64_t peer);

void peer_reports_receive_memory(struct worker *worker, uint64_t from,
                                 const struct frame_header *header, struct buf *payload);
void peer_reports_receive_replicas(struct worker *worker, uint64_t from,
                                   const struct frame_header *header, struct buf *payload);

#endif
