/*
 * conn_tls.h - the encrypted kind of a connection: what conn.c does between the socket and its
 * user. For conn.c and conn_move.c only.
 *
 *     socket --> conn_tls_room(), conn_tls_take() --> the user's room(), read(), end()
 *     conn_write() --> conn_tls_seal()            --> socket
 *
 * STOPPING  While the user does not read, bytes that have come already wait here, at most
 *           TLS_LOOP_BUFFER_BYTES and one record. The socket is not read then.
 * MEMORY    An idle session takes about 14 KiB, and 32 KiB more during its handshake. What is
 *           written is held twice until the socket has taken it: by the user, and encrypted.
 * PACING    The handshakes of clients are jobs of tls_loop.h. Those with nodes never wait.
 * KEYS      Every TLS_LOOK_MS the other side's certificate is checked again, against the time and
 *           our files. If it would not be let in today, the user's end() is called.
 * Thread    The loop's.
 */
#ifndef CLIENT_COMMON_NET_CONN_TLS_H
#define CLIENT_COMMON_NET_CONN_TLS_H

#include <stdbool.h>
#include <stdint.h>
#include <uv.h>

#include "client/common/net/tls.h"

enum {
    CONN_TLS_HANDSHAKE_READ_BYTES = 4096, /* The most input that a queued handshake holds. */
    /* Limit for answers that the other side makes us give and does not take, such as to requests
     * for new keys. */
    CONN_TLS_UNASKED_MAX = 64 * 1024,
};

struct conn;
struct conn_tls;

/** Make what a connection needs. NULL: there is no memory. */
struct conn_tls *conn_tls_new(struct conn *conn, uv_loop_t *loop, struct tls *tls,
                              enum tls_side side, bool demand);

/** Say goodbye, if the socket takes it at once. Call conn_tls_free() once the socket is closed. */
void conn_tls_close(struct conn_tls *of);
void conn_tls_free(struct conn_tls *of); /* NULL is allowed. */

/** Whether the handshake is over or not needed, and no bytes wait here in either direction. */
bool conn_tls_is_idle(const struct conn_tls *of);
/** Part an idle session from its connection and its loop. It can then be attached or freed. */
void conn_tls_detach(struct conn_tls *of);
/** Continue on another connection. False: there is no memory, and the session stays detached. */
bool conn_tls_attach(struct conn_tls *of, struct conn *conn);

/** Whether the other side does without this. Looks at the first byte that has come. */
bool conn_tls_is_plain(struct conn_tls *of);

/** The socket is connected: greet. The user's connected() follows. */
void conn_tls_greet(struct conn_tls *of);

/** Get memory for bytes from the socket, to be given back with conn_tls_take(). */
uv_buf_t conn_tls_room(struct conn_tls *of);
/** `size` is libuv's: what came, or below 0 why nothing more will. */
void conn_tls_take(struct conn_tls *of, const char *room, ssize_t size);

/** Whether the socket is to be read now. To be asked when the user starts or stops reading. */
bool conn_tls_wants_bytes(struct conn_tls *of);

/** Encrypt the parts of one write. The user frees *ret_sealed. ERR_NO_MEMORY, ERR_IO. */
MUST_CHECK enum err conn_tls_seal(struct conn_tls *of, const uv_buf_t *parts, unsigned count,
                                  uv_buf_t *ret_sealed);

/** Encrypt and send the parts. Returns their size, or 0 if the socket has not taken everything:
 * then the same parts must go to conn_tls_seal() next, which returns what is left. */
size_t conn_tls_write_now(struct conn_tls *of, const uv_buf_t *parts, unsigned count);

/** For conn_try_write(). */
void conn_tls_try_write(struct conn_tls *of, const uv_buf_t *part);

/** Announce that nothing more will be written. */
void conn_tls_finish(struct conn_tls *of);

/** Whether a few bytes may be written as they are. */
bool conn_tls_takes_plain(const struct conn_tls *of);

/** Whether its handshake has begun, and has ended without success. */
bool conn_tls_has_failed(const struct conn_tls *of);
/** Whether that was because of an error or an alert, and not because the other side has left. */
bool conn_tls_is_rejected(const struct conn_tls *of);

/** See the functions of conn.h with these names. */
bool conn_tls_is_in_handshake(const struct conn_tls *of);
uint64_t conn_tls_delay_ms(const struct conn_tls *of);

/** Who the other side is; NULL: it has no certificate, or has not shown it yet. */
const struct identity *conn_tls_identity(const struct conn_tls *of);

#endif
