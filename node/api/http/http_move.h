/*
 * http_move.h - moves the connection of a lone client to the worker that has the shards.
 *
 * On any other worker, each query or write switches threads twice, which is a large part of a small
 * one. That matters to a program that sends one after another. Concurrent clients gain more from
 * several workers, so they stay where they are (docs/adr/query-execution.md).
 *
 *     http_move_if_due() --> the handler move() --other worker--> http_move_adopt()
 *
 * Thread   The worker's.
 */
#ifndef NODE_API_HTTP_HTTP_MOVE_H
#define NODE_API_HTTP_HTTP_MOVE_H

#include <stdbool.h>
#include <stdint.h>

struct http_conn;
struct http_move;
struct http_server;

/** A connection's latest small queries or writes, between which no other connection has had one. */
struct http_streak {
    uint32_t length;
    uint32_t end; /* How many of that kind all connections had had after the last of them. */
};

/** After a response: count its request, and move the connection if that is due. True: it is closed
 * on this worker. */
bool http_move_if_due(struct http_conn *conn);
/** Take over a connection that another server has given to its handler move(). If `server` is NULL,
 * the connection is closed. */
void http_move_adopt(struct http_server *server, struct http_move *move);

#endif
