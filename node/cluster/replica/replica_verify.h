/*
 * replica_verify.h - has the replicas that stay in a shard verified before another one is deleted
 * (node/cluster/membership/move.h).
 *
 *    leader --FRAME_VERIFY, repeated--> a replica that stays --> its scrub reads the log and the
 *       ^                                        |               shard's files, and repairs them
 *       '---FRAME_VERIFY_OK, once it is intact---'
 *
 * INVARIANTS  A response means that every file was read after the round began, and that none is
 *             corrupt now. Clocks are not compared: a request says how long ago the round began.
 * Errors      A lost frame is replaced by the next, and a malformed one is ignored.
 * Thread      The worker that is passed, or that of the replica. Payloads are borrowed.
 */
#ifndef NODE_CLUSTER_REPLICA_REPLICA_VERIFY_H
#define NODE_CLUSTER_REPLICA_REPLICA_VERIFY_H

#include "node/cluster/replica/replica.h"

/** Every tick, after replica_request_save(): publish whether this replica is intact. */
void replica_verify_publish(struct replica *replica, uint64_t saved);
/** Every tick, before the next step of a move: repeat the requests of the round if that is due, and
 * set its `verified`. */
void replica_verify_poll(struct replica *replica, uint64_t now_ms);

/** A file from this node has failed its verification here. Have that node check its files for
 * corruption. */
void replica_verify_suspect(struct worker *worker, uint64_t server, uint32_t shard);

/** Handle FRAME_VERIFY and FRAME_VERIFY_OK. */
void replica_verify_receive_request(struct worker *worker, uint64_t from,
                                    const struct frame_header *header, struct buf *payload);
void replica_verify_receive(struct worker *worker, uint64_t from, const struct frame_header *header,
                            struct buf *payload);

#endif
