/*
 * peer_probe.h - finds out which nodes respond right now, and which address each gives itself.
 *
 * A node counts as up for three seconds after its last report. That is too long for a change of the
 * site that depends on the node, so the meta leader probes first.
 *
 *    FRAME_PROBE      empty
 *    FRAME_PROBE_OK   u64: site_edit_address() of the sender's own entry in its cluster.nodes;
 *                     in a managed site, then u64: the version of the map that it has applied
 *
 * Errors   A lost frame is replaced by the next, and a malformed one is ignored.
 * Thread   The worker that is passed. Payloads are borrowed.
 */
#ifndef NODE_CLUSTER_HEALTH_PEER_PROBE_H
#define NODE_CLUSTER_HEALTH_PEER_PROBE_H

#include "node/cluster/membership/planner.h"
#include "node/worker/worker.h"

/** Whether every node that `facts` calls up has responded since `since_ms`. Those that have not are
 * probed, and count as down after REPORTS_VALID_MS. The others' addresses are filled in. */
bool peer_probe_all(struct worker *worker, const struct site_map *map, uint64_t since_ms,
                    struct planner_facts *facts);

/** Whether a node of a managed site is known to have applied this version of the site map, or a
 * later one. If not, it is probed. */
bool peer_probe_has_map(struct worker *worker, uint64_t id, uint64_t version);

/** Handle FRAME_PROBE and FRAME_PROBE_OK. */
void peer_probe_receive_request(struct worker *worker, uint64_t from,
                                const struct frame_header *header, struct buf *payload);
void peer_probe_receive(struct worker *worker, uint64_t from, const struct frame_header *header,
                        struct buf *payload);

#endif
