/*
 * conn_now.h - a small write that is over when the call returns.
 *
 * conn_write() tells of its end in a later turn. That costs the turn with its epoll_wait(2), and
 * libuv adds an epoll_ctl(2). Nearly always the socket takes a small write at once, and one send(2)
 * is all that it needs.
 *
 * Thread  The loop's.
 */
#ifndef CLIENT_NET_CONN_NOW_H
#define CLIENT_NET_CONN_NOW_H

#include "client/net/conn.h"

enum { CONN_NOW_BYTES_MAX = 8192 };

/**
 * Write as much as the socket takes at once, and cut that off the parts. What is left of them has
 * to go to conn_write() next, which also finds any error.
 *
 * Returns  How many bytes are written. None of more than CONN_NOW_BYTES_MAX, none with TLS, and
 *          none while an earlier write is not done.
 */
size_t conn_now_write(struct conn *conn, uv_buf_t *parts, unsigned count);

enum conn_now_side {
    CONN_NOW_THERE,
    CONN_NOW_SILENT, /* It sends no more. It may have closed, or may still read. */
    CONN_NOW_GONE,
};

/** What the kernel knows of the other side, also while the connection is not read. */
enum conn_now_side conn_now_side(const struct conn *conn);

#endif
