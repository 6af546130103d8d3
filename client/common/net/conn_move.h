/*
 * conn_move.h - moves an accepted TCP connection, with its TLS session, to another event loop.
 *
 *     conn_move_out(), conn_close() --other thread--> conn_init(), conn_move_in()
 *
 * The other side notices nothing. What it sends meanwhile waits in the kernel.
 *
 * Thread   That of the connection's loop. A struct conn_move may pass to any other.
 */
#ifndef CLIENT_COMMON_NET_CONN_MOVE_H
#define CLIENT_COMMON_NET_CONN_MOVE_H

#include "client/common/net/conn.h"

/** A connection between two loops. It must go to conn_move_in() or conn_move_drop(). */
struct conn_move {
    int fd;               /* Owned. */
    struct conn_tls *tls; /* Owned. NULL: there is none. */
};

/** Take the socket out of a connection, which the caller must then close at once. Returns false,
 * and changes nothing, if bytes wait in either direction or there is no file descriptor. */
bool conn_move_out(struct conn *conn, struct conn_move *ret_move);

/** Give the socket to a connection from conn_init(). It keeps its options. After ERR_IO or
 * ERR_NO_MEMORY, the caller must close the connection. */
MUST_CHECK enum err conn_move_in(struct conn *conn, struct conn_move move);

/** Close the socket instead. */
void conn_move_drop(struct conn_move move);

#endif
