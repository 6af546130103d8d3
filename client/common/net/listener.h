/*
 * listener.h - a listening socket: the one rule for how all ports of a node are opened.
 *
 *     listener_open(), listener_open_path()
 *         --> ready(), once for each connection: conn_accept() --> listener_close()
 *
 * SHARED   Each worker can have a listener of its own for one port (SO_REUSEPORT), and the kernel
 *          spreads the connections over them. Only one process shares it: another one fails. A port
 *          that is not shared can be had once. Shared sockets can outlive the process:
 *          listener_kept.h.
 * BACKLOG  LISTENER_BACKLOG connections wait in the kernel while a turn of the loop lasts; more are
 *          refused. The kernel's net.core.somaxconn may allow fewer.
 * PAUSE    Without descriptors, connections stay in the backlog, and it tries again 20 times a
 *          second. libuv's own loop would spin once another thread has taken its spare one.
 * TLS      With `tls` set, connections are encrypted (conn.h).
 * PATHS    A Unix socket lets in its owner and its group (mode 0660). The file of a process that
 *            has
 *          ended is replaced, that of a living one is not. It stays when the listener closes.
 * ERRORS   Name the address and the port, or the path.
 * Thread   The loop's.
 */
#ifndef CLIENT_COMMON_NET_LISTENER_H
#define CLIENT_COMMON_NET_LISTENER_H

#include <stdbool.h>
#include <stdint.h>
#include <uv.h>

#include "client/common/net/tls.h"
#include "storage/base/attrs.h"
#include "storage/base/err.h"

enum {
    LISTENER_BACKLOG = 65535, /* All devices of a failed node may arrive at once. */
    LISTENER_NAME_MAX = 64,
};

struct listener { /* Zeroed, it is valid and closed. */
    union {
        uv_handle_t handle;
        uv_poll_t poll;
    };
    uv_timer_t pause;
    int fd;
    int accepted_fd; /* The connection that ready() has told of; -1: none. */
    uint8_t handles; /* Those of libuv that are not closed yet. */
    bool open;
    uint16_t shared_port; /* 0: it is not shared. */
    bool local;           /* A Unix socket. */
    /* For errors: "127.0.0.1:7400", or the end of a path. */
    char name[LISTENER_NAME_MAX];
    /* Set by the user, when it is open. */
    struct tls *tls;    /* Borrowed; NULL: connections are not encrypted. */
    enum tls_side side; /* Who connects here. */
    bool tls_demand;    /* Connections without TLS are refused. */
    /* A connection waits, and conn_accept() takes it. Until then no other one is reported. */
    void (*ready)(struct listener *listener);
    void (*closed)(struct listener *listener);
};

/**
 * Listen on an IPv4 or IPv6 address.
 *
 * port    0: one that is free, see listener_port()
 * Errors  ERR_INVALID: `host` is no IP address. ERR_IO: it cannot be had. Nothing is to be closed.
 */
MUST_CHECK enum err listener_open(struct listener *listener, uv_loop_t *loop, const char *host,
                                  uint16_t port, bool shared,
                                  void (*ready)(struct listener *listener));

/**
 * Listen on a Unix socket.
 *
 * path    of any length
 * Errors  ERR_BUSY: a living process listens there. ERR_IO: it cannot be had, such as where another
 *         kind of file has the name. Nothing is to be closed.
 */
MUST_CHECK enum err listener_open_path(struct listener *listener, uv_loop_t *loop, const char *path,
                                       void (*ready)(struct listener *listener));

/** For conn_accept(): the descriptor that waits, which the caller then owns. -1: none. */
int listener_take(struct listener *listener);

/** The port that it listens on; 0: it is not open, or a Unix socket. */
uint16_t listener_port(const struct listener *listener);

/** Close. closed() follows, and then the memory may be freed. False: it was not open, so closed()
 * is not called. */
bool listener_close(struct listener *listener, void (*closed)(struct listener *listener));
/** As listener_close(), for an address that is given up: its socket is not kept for a restart. */
bool listener_discard(struct listener *listener, void (*closed)(struct listener *listener));

#endif
