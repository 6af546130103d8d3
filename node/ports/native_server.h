/*
 * native_server.h - the native protocol's server: one listener a worker, requests in, answers out.
 *
 *    HELLO first; then PING, TOPOLOGY, DECLARE, DATABASE, DELETE, WRITE, QUERY, CANCEL, STATUS
 *
 * A request is answered when it is done, in any order. A connection with more than
 * limits.inflight_bytes / 16 of unanswered writes is not read from until some are answered.
 *
 * The worker 0 also listens on the admin socket (listen.admin_socket). It speaks the same protocol.
 * Whoever may open that file administers the node: limits.connections does not keep them out, and
 * it goes on until the node's last connection closes.
 *
 * Thread    The worker's.
 */
#ifndef NODE_PORTS_NATIVE_SERVER_H
#define NODE_PORTS_NATIVE_SERVER_H

#include "node/worker/worker.h"

struct native_server;

/** Listen on the native port. ERR_IO names the address and the reason. */
MUST_CHECK enum err native_new(struct worker *worker, struct native_server **ret_server);
/** To be called at the end of a turn: send what was queued. */
void native_flush(struct native_server *server);
/** Close connections that did not greet, or show who they are, in time. */
void native_tick(struct native_server *server, uint64_t now_ms);
/** Take no more clients. The admin socket stays open. */
void native_stop_listening(struct native_server *server);
/** Close all connections. closed() is called when their memory is freed. */
void native_close(struct native_server *server, void (*closed)(struct worker *worker));

#endif
