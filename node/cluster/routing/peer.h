/*
 * peer.h - dispatches the frames that peers send, and serves their requests.
 *
 * A write, declaration, order or shard query becomes a request of the worker that received it. The
 * response returns on that worker's own connection to the peer. A request that this node cannot
 * serve because it is not the leader fails with ERR_NOT_LEADER; it is never forwarded again.
 *
 * Thread   The worker that is passed.
 */
#ifndef NODE_CLUSTER_ROUTING_PEER_H
#define NODE_CLUSTER_ROUTING_PEER_H

#include "client/common/protocol/frame.h"
#include "storage/base/bytes.h"

struct buf;
struct worker;

/** Handle any frame other than a Raft message or FRAME_STATUS. An unknown type is logged.
 * `payload` is borrowed. */
void peer_dispatch(struct worker *worker, uint64_t from, const struct frame_header *header,
                   struct buf *payload);

/** Send the response to request `number` of the node `to`, and free `bytes`. */
void peer_respond(struct worker *worker, uint64_t to, uint16_t type, uint64_t number,
                  struct bytes *bytes, bool urgent);

/** The link to that server broke: cancel the queries that it has asked for. */
void peer_down(struct worker *worker, uint64_t server);

/** Encode the error of an answer as the payload of a FRAME_ERROR, for somebody who speaks that
 * level (client/common/protocol/level.h). native_server.c uses it too, for clients. */
struct answer;
void peer_encode_answer(const struct answer *answer, const uint32_t *ids, uint32_t id_count,
                        struct bytes *out);

#endif
