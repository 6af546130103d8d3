/*
 * router_command.h - the node as the sender of a command (client/common/protocol/command.h).
 *
 *    router_order() --> a copy goes to the leader, here or elsewhere --a result--> done()
 *                          ^                          |
 *                          '---- at the next tick ----' it is in doubt, and has time left
 *
 * A command that is in doubt is retried until its deadline, and then ends with ERR_TIMEOUT. So when
 * its caller gets a result, no copy that this node has sent can take effect any more, unless the
 * node is shutting down. Any other failure is the caller's to retry.
 *
 * Thread   The caller's worker.
 */
#ifndef NODE_CLUSTER_ROUTING_ROUTER_COMMAND_H
#define NODE_CLUSTER_ROUTING_ROUTER_COMMAND_H

#include "node/worker/router_request.h"

/** Execute a request whose `command` is set. `send` routes one copy of it. */
void router_command_start(struct worker *worker, struct order_request *request,
                          void (*send)(struct worker *worker, struct order_request *request));

/** The payload of a FRAME_COMMAND for the copy that is being sent. NULL: there is no memory. */
struct buf *router_command_frame(struct order_request *request, uint64_t server);

/** Every 100 ms, and when the worker closes: send the commands again that wait for a retry. */
void router_command_tick(struct worker *worker);

#endif
