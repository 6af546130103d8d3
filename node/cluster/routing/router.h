/*
 * router.h - requests that may have to be carried out elsewhere: by another worker, another node.
 *
 *    router_write()   shard led here  -> its worker: shard_write()
 *                     led elsewhere   -> FRAME_WRITE over the link -> there: shard_write()
 *    answer           -> the worker that asked -> request->done()
 *
 * LEADERS    are known from this node's replica or, where it has no vote, from the reports
 *            (node_leader()). A request for a shard that it does not store never runs here: without
 *            a known leader it ends with ERR_UNAVAILABLE.
 * REQUESTS   are structs of the asker, made with malloc, carried by pointer and given back through
 *            done(), always exactly once, on the asker's worker. A request that went over a link is
 *            found again by its number: worker (8 bits), slot (24), generation (32).
 *            A link that breaks, a new leader, or its deadline end it with ERR_UNAVAILABLE or
 *            ERR_TIMEOUT: then it is unknown whether it was carried out, and the caller retries,
 *            a writer with the same sequence.
 * COMMANDS   Orders that change state take effect at most once (router_command.h).
 */
#ifndef NODE_CLUSTER_ROUTING_ROUTER_H
#define NODE_CLUSTER_ROUTING_ROUTER_H

#include "client/common/protocol/frame.h"
#include "node/worker/router_request.h"

struct buf;
struct worker;

void router_fini(struct router *router);

/** Carry out a request. Its own members are set, and so are route.origin and route.done. */
void router_write(struct worker *worker, struct write_request *request);
void router_declare(struct worker *worker, struct declare_request *request);
void router_order(struct worker *worker, struct order_request *request);
/** The same, with another deadline for an order that needs a command, but has none yet. */
void router_order_until(struct worker *worker, struct order_request *request, uint64_t deadline_ms);
void router_query(struct worker *worker, struct query_request *request);
void router_piece(struct worker *worker, struct piece_request *request);

/** Renew the lease on a shard's state at a log index (query_snapshot.h), on this node or another.
 * There is no response, and the renewal may be lost. */
void router_renew(struct worker *worker, uint64_t server, uint32_t shard, uint64_t index);

/** The answer is no longer needed. The query ends soon, wherever it runs. done() is called in any
 * case, perhaps before this returns. To be called on the asker's worker. */
void router_cancel(struct worker *worker, struct query_request *request);

/** Put the payload of an answer into its request. For router.c alone. ERR_END: there is more to
 * come. */
MUST_CHECK enum err router_take(struct worker *worker, struct route *route, uint16_t type,
                                struct buf *payload);

/** Pass a response from a peer to the worker that sent the request. `payload` is borrowed. */
void router_frame(struct worker *worker, uint64_t from, const struct frame_header *header,
                  struct buf *payload);
/** The link to that server broke. End the requests that it has. */
void router_peer_down(struct worker *worker, uint64_t server);
/** The worker is closing. End all requests that other nodes have, and refuse new ones. */
void router_close(struct worker *worker);
/** End requests that have waited too long, or whose node no longer leads or reports. */
void router_tick(struct worker *worker, uint64_t now_ms);

#endif
