/*
 * refusal.h - why a connection without TLS is refused, in a frame that every client and node
 * understands, and who is told of the TLS handshakes that fail.
 *
 * Thread   The loop's, unless a function says otherwise.
 */
#ifndef CLIENT_COMMON_NET_REFUSAL_H
#define CLIENT_COMMON_NET_REFUSAL_H

#include "client/common/net/conn.h"
#include "client/common/net/conn_tls.h"

/** Send this thread's error detail as FRAME_ERROR, if the socket takes it at once. To be called
 * from end(), for ERR_VERSION. */
void refusal_send(struct conn *conn);

/** `port` is the local port of the connection. It is called on the connection's thread. */
typedef void (*refusal_cb)(const void *ctx, const struct conn *conn, uint16_t port);

/** Have `watcher` called for each failed handshake of this process; NULL: nobody. `ctx` is borrowed
 * until the next call. Any thread, but one at a time. */
void refusal_watch(refusal_cb watcher, const void *ctx);
/** The TLS handshake of an accepted connection has failed. */
void refusal_note(const struct conn *conn);
/** For end(): whether that is why the connection ends, or the client has left during it. */
static inline bool refusal_is_of_handshake(const struct conn *conn)
{
    return conn->tls != NULL && conn_tls_has_failed(conn->tls);
}

#endif
