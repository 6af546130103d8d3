/*
 * fake_conn.h - one listener and its connections (client/common/net/conn.h) without sockets or a
 * loop.
 *
 * The test plays the peers. A program that includes this file does not link the real functions.
 */
#ifndef TESTS_SUPPORT_FAKE_CONN_H
#define TESTS_SUPPORT_FAKE_CONN_H

#include "client/common/net/conn.h"
#include "client/common/net/conn_tls.h"
#include "storage/base/check.h"

struct fake_peer {
    struct conn *conn; /* NULL after it is closed. */
    const struct identity *identity;
    struct bytes received;
    bool saw_end;             /* conn_finish() was called. */
    bool stalls;              /* The peer does not read. */
    bool has_unread;          /* It has sent bytes that the connection has not read yet. */
    struct conn_write *write; /* In flight. */
};

static struct listener *fake_listener;
static struct fake_peer *fake_connecting;

enum err listener_open(struct listener *listener, uv_loop_t *loop, const char *host, uint16_t port,
                       bool shared, void (*ready)(struct listener *listener))
{
    (void)loop, (void)host, (void)port, (void)shared;
    *listener = (struct listener){.open = true, .ready = ready};
    fake_listener = listener;
    return ERR_OK;
}

bool listener_close(struct listener *listener, void (*closed)(struct listener *listener))
{
    if (!listener->open)
        return false;
    listener->open = false;
    fake_listener = NULL;
    closed(listener);
    return true;
}

bool listener_discard(struct listener *listener, void (*closed)(struct listener *listener))
{
    return listener_close(listener, closed);
}

void conn_init(struct conn *conn, uv_loop_t *loop, const struct conn_events *events)
{
    (void)loop;
    *conn = (struct conn){.events = events};
    conn->handle.data = fake_connecting;
    fake_connecting->conn = conn;
}

static inline struct fake_peer *fake_peer_of(const struct conn *conn)
{
    return conn->handle.data;
}

enum err conn_accept(struct conn *conn, struct listener *listener)
{
    (void)conn, (void)listener;
    return ERR_OK;
}

const struct identity *conn_identity(const struct conn *conn)
{
    return fake_peer_of(conn)->identity;
}

bool conn_is_encrypted(const struct conn *conn)
{
    return fake_peer_of(conn)->identity != NULL;
}

bool conn_tls_has_failed(const struct conn_tls *of)
{
    (void)of;
    return false;
}

uint64_t conn_delay_ms(const struct conn *conn)
{
    (void)conn;
    return 0;
}

void conn_stop_probes(struct conn *conn)
{
    (void)conn;
}

bool conn_is_in_handshake(const struct conn *conn)
{
    (void)conn;
    return false;
}

struct sockaddr_storage conn_remote(const struct conn *conn)
{
    (void)conn;
    return (struct sockaddr_storage){.ss_family = AF_INET};
}

void conn_read(struct conn *conn, bool on)
{
    conn->reading = on && !conn->closing;
}

size_t conn_now_write(struct conn *conn, uv_buf_t *parts, unsigned count)
{
    struct fake_peer *peer = fake_peer_of(conn);

    CHECK(count == 1 && !peer->saw_end);
    if (peer->stalls)
        return 0;
    bytes_put(&peer->received, parts->base, parts->len);
    return parts->len;
}

bool conn_now_has_input(const struct conn *conn)
{
    return fake_peer_of(conn)->has_unread;
}

enum err conn_write(struct conn *conn, struct conn_write *write, const uv_buf_t *parts,
                    unsigned count, void (*done)(struct conn_write *write, enum err err))
{
    struct fake_peer *peer = fake_peer_of(conn);

    CHECK(count == 1 && peer->write == NULL);
    bytes_put(&peer->received, parts->base, parts->len);
    conn->queued_bytes = parts->len;
    write->done = done;
    peer->write = write;
    return ERR_OK;
}

enum err conn_finish(struct conn *conn)
{
    fake_peer_of(conn)->saw_end = true;
    return ERR_OK;
}

void conn_close(struct conn *conn)
{
    conn->closing = true;
    conn->reading = false;
}

static inline void fake_peer_connect(struct fake_peer *peer)
{
    fake_connecting = peer;
    fake_listener->ready(fake_listener);
}

/** Deliver data in reads of at most `piece` bytes, for as long as the connection reads. Returns the
 * number of bytes delivered. */
static inline size_t fake_peer_send(struct fake_peer *peer, const void *data, size_t size,
                                    size_t piece)
{
    size_t sent = 0;

    while (sent < size && peer->conn != NULL && peer->conn->reading) {
        size_t most = size - sent < piece ? size - sent : piece, buffer_size;
        uint8_t *buffer;

        peer->conn->events->room(peer->conn, &buffer, &buffer_size);
        most = most < buffer_size ? most : buffer_size;
        memcpy(buffer, (const uint8_t *)data + sent, most);
        peer->conn->events->read(peer->conn, buffer, most);
        sent += most;
    }
    return sent;
}

static inline void fake_peer_hang_up(struct fake_peer *peer)
{
    if (peer->conn == NULL || peer->conn->closing)
        return;
    peer->conn->reading = false;
    peer->conn->events->end(peer->conn, err_set(ERR_END, "closed by the other side"));
}

/** Complete a pending write and a pending close, as an iteration of the event loop would. */
static inline void fake_peer_turn(struct fake_peer *peer)
{
    struct conn *conn = peer->conn;
    struct conn_write *write = peer->write;

    if (write != NULL && (!peer->stalls || conn->closing)) {
        peer->write = NULL;
        conn->queued_bytes = 0;
        write->done(write, conn->closing ? err_set(ERR_CANCELED, "closed") : ERR_OK);
    }
    if (conn != NULL && conn->closing) {
        peer->conn = NULL;
        conn->events->closed(conn);
    }
}

#endif
