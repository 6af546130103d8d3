/*
 * conn.h - one connection as bytes in and bytes out: under the links between nodes, the native
 * protocol, HTTP, and the sessions of the client library. It is TCP, or a Unix socket.
 *
 *     conn_connect() or conn_accept() --> conn_read(true) --> room(), read(), ... end()
 *                                         conn_write() --> done()
 *     conn_close() --> done() of every write under way (ERR_CANCELED) --> closed(): memory may go
 *
 * ONE PLACE  Only client/common/net calls libuv's functions for sockets; tests/check_layers.py
 * holds that.
 * TLS        Has its place between the socket and room(), read(), conn_write(). conn_encrypt() and
 *            the listener say where. No byte reaches the user before the other side has shown who
 *            it is. The user limits the time for the handshake.
 * OWNER      A conn is embedded by its user, and owns no buffers. The user says where the next
 *            bytes go, such as straight into a large payload, and keeps what it writes until
 *            done(). So no byte is copied here, unless it is encrypted.
 * LIMITS     None of its own. `queued_bytes` tells how much the other side has not taken yet. When
 *            that is too much, the user calls conn_read(false), so it gets no further requests.
 * ERRORS     After the first error the user has to close the connection. ERR_CANCELED is not a
 *            failure: the write was under way when the user closed.
 * Thread     The loop's. Callbacks may call conn_close(); nothing is called after closed().
 */
#ifndef CLIENT_COMMON_NET_CONN_H
#define CLIENT_COMMON_NET_CONN_H

#include <stdbool.h>
#include <stdint.h>
#include <uv.h>

#include "client/common/net/listener.h"
#include "client/common/net/tls.h"
#include "storage/base/attrs.h"
#include "storage/base/err.h"
#include "storage/base/slice.h"
#include "storage/base/thread.h"

struct conn;
struct conn_tls;
struct conn_write;

/** What one kind of connection needs. Static, since connections borrow it. */
struct conn_events {
    /* Returns the memory for the next bytes, which has to stay valid until read() is called with
     * it. Size 0 means that there is no memory: end() follows with ERR_IO. */
    void (*room)(struct conn *conn, uint8_t **ret_room, size_t *ret_size);
    /* Takes new bytes, where room() wanted them. `size` is 1 or more. */
    void (*read)(struct conn *conn, const uint8_t *bytes, size_t size);
    /* No more bytes will come: ERR_END, or an error with a detail. The user has to close the
     * connection. ERR_VERSION: the other side does without TLS where it is demanded. What
     * conn_try_write() tells it is not encrypted either. ERR_INVALID: the other side's certificate
     * is not good any more. What is being written may be finished first. */
    void (*end)(struct conn *conn, enum err err);
    /* The handle is closed. This is the last call. */
    void (*closed)(struct conn *conn);
    /* Seconds without data after which the kernel checks whether the other side is still there; 0:
     * it never does. */
    unsigned probe_after_s;
    /* With probes, the milliseconds after which the kernel gives up on a side that confirms neither
     * data nor probes. 0: after five probes at that interval, or about 15 minutes for data. */
    unsigned silence_ms_max;
};

struct conn {
    struct thread_owner owner;
    union {
        uv_handle_t handle;
        uv_stream_t stream;
        uv_tcp_t tcp;
        uv_pipe_t pipe;
    };
    bool local; /* A Unix socket: `pipe` is in use, and not `tcp`. */
    union {
        uv_connect_t connect;
        uv_shutdown_t shutdown;
    } request; /* A connection never needs both at the same time. */
    const struct conn_events *events;
    void (*connected)(struct conn *conn, enum err err);
    struct conn_tls *tls;  /* Owned; NULL: bytes go as they are. */
    uint64_t queued_bytes; /* Bytes given to conn_write() that the kernel has not taken yet. */
    /* Borrowed while end() reports ERR_VERSION: the first bytes that came without TLS. */
    struct slice refused;
    bool reading; /* The user wants bytes. */
    bool polling; /* The socket is being read. */
    bool closing;
};

/** One write under way. Its user embeds it. */
struct conn_write {
    uv_write_t request;
    size_t size;
    char *sealed; /* Owned: the encrypted bytes; NULL: they go as they are. */
    void (*done)(struct conn_write *write, enum err err);
};

/** Set up a connection. It has to be closed from now on, whatever else fails. */
void conn_init(struct conn *conn, uv_loop_t *loop, const struct conn_events *events);

/** As conn_init(), for a Unix socket. */
void conn_init_local(struct conn *conn, uv_loop_t *loop, const struct conn_events *events);

/** Accept the connection that waits at a listener of the same kind. ERR_IO. */
MUST_CHECK enum err conn_accept(struct conn *conn, struct listener *listener);

/** Connect. If this succeeds, connected() follows. ERR_IO. */
MUST_CHECK enum err conn_connect(struct conn *conn, const struct sockaddr *address,
                                 void (*connected)(struct conn *conn, enum err err));

/** As conn_connect(), to the Unix socket at `path`. */
MUST_CHECK enum err conn_connect_path(struct conn *conn, const char *path,
                                      void (*connected)(struct conn *conn, enum err err));

/** Speak TLS with a node. Call it before conn_connect(), or once a tunnel is open. connected() then
 * comes when both sides know each other, or with ERR_VERSION: the other one seems to know nothing
 * of TLS. `tls` is borrowed; NULL: nothing happens. ERR_NO_MEMORY. */
MUST_CHECK enum err conn_encrypt(struct conn *conn, struct tls *tls);

/** Send no more probes, because the protocol notices by itself when the other side is gone. */
void conn_stop_probes(struct conn *conn);

/** Whether the bytes that come are for TLS. Valid once the first of them has arrived. */
bool conn_is_encrypted(const struct conn *conn);

/** Whether TLS has begun or is demanded, and its handshake is not complete. */
bool conn_is_in_handshake(const struct conn *conn);

/** For how long its handshake has waited for the loop to begin it (tls_loop.h). */
uint64_t conn_delay_ms(const struct conn *conn);

/** Who the other side is, borrowed; NULL: it does without TLS, or has no certificate. */
const struct identity *conn_identity(const struct conn *conn);

/** The address of the other side of a TCP connection; AF_UNSPEC: it is gone. */
struct sockaddr_storage conn_remote(const struct conn *conn);

/** Start or stop reading. Cheap if nothing changes. */
void conn_read(struct conn *conn, bool on);

/**
 * Write the parts, in order, as one. `write` and what the parts point to are borrowed until done(),
 * which is called in a later turn; the array of parts is not.
 *
 * Errors  ERR_IO, ERR_CANCELED: done() will not be called. Close it.
 */
MUST_CHECK enum err conn_write(struct conn *conn, struct conn_write *write, const uv_buf_t *parts,
                               unsigned count,
                               void (*done)(struct conn_write *write, enum err err));

/** Write a few bytes if the socket takes them at once. Otherwise they may be dropped, and so they
 * are if the other side expects TLS and the handshake is not complete. */
void conn_try_write(struct conn *conn, const char *text, size_t size);

/** After all writes, tell the other side that no more will come. Reading goes on. ERR_IO: close the
 * connection. A later failure is reported by end(). */
MUST_CHECK enum err conn_finish(struct conn *conn);

/** Close now, and drop what is not sent yet. May be called again. */
void conn_close(struct conn *conn);

/* ---- For conn_tls.c ------------------------------------------------------------------------ */

/** Whether the socket is to be read has changed: ask, and do it. */
void conn_read_again(struct conn *conn);

/* ---- Immediate writes ------------------------------------------------------------------------ */

/*
 * A write that is over when the call returns.
 *
 * conn_write() tells of its end in a later turn. That costs the turn with its epoll_wait(2), and
 * libuv adds an epoll_ctl(2). Nearly always the socket takes a write at once, and one system call
 * is all that it needs.
 *
 * Thread  The loop's.
 */

/**
 * Write as much as the socket takes at once, and cut that off the parts. What is left of them has
 * to go to conn_write() next, which also finds any error.
 *
 * Returns  How many bytes are written: none while an earlier write is not done, and with TLS all
 *          or none.
 */
size_t conn_now_write(struct conn *conn, uv_buf_t *parts, unsigned count);

/** Bytes given to conn_write() that the other side's TCP has not acknowledged yet. */
uint64_t conn_now_unconfirmed(const struct conn *conn);

/** Whether the kernel has bytes from the other side that are not read yet. */
bool conn_now_has_input(const struct conn *conn);

enum conn_now_side {
    CONN_NOW_THERE,
    CONN_NOW_SILENT, /* It sends no more. It may have closed, or may still read. */
    CONN_NOW_GONE,
};

/** What the kernel knows of the other side, also while the connection is not read. */
enum conn_now_side conn_now_side(const struct conn *conn);

/** How long ago the kernel received the last bytes of a TCP connection, whenever they were read.
 * 0: it is of another kind. */
uint32_t conn_now_quiet_ms(const struct conn *conn);

#endif
