/*
 * http_server.h - HTTP/1.1 for writers and operators, on a worker's loop.
 *
 * Each worker has one server for the data port (SO_REUSEPORT spreads connections over them);
 * worker 0 has a second one for the admin port.
 *
 *   data     POST /write, /api/v2/write, /api/v3/write_lp    line protocol, plain or gzip
 *            GET, POST /query                                InfluxQL (http_query.c)
 *            /api/v1/write, /api/v1/read, /federate          (http_prometheus.c)
 *            /api/v1/prom/write, /api/v1/prom/read           the same, at the paths of InfluxDB
 *            POST /v1/metrics                                OTLP (http_otlp.h)
 *            GET  /ping, /health, /ready, /leader, /metrics
 *   admin    GET  /ping, /health, /ready, /leader, /metrics, /status
 *
 * ONE AT A TIME  A connection has one request under way. While its answer waits, nothing is read:
 *                that is the back-pressure, and pipelined requests are answered in order.
 * BOUNDS         Request line 2 KiB, headers 16 KiB, body body_bytes (also inflated), connections
 *                counted over all servers of the node. Headers have to be there after 10 s, a body
 *                has to come at 1 KiB/s or more; an idle connection is closed after idle_ms.
 * STRANGERS      With judge(), a connection that no client has claimed gets one answer and little
 *                time (client/common/protocol/access.h), and nothing is inflated for it.
 * REFUSALS       A refusal may be sent before the whole body has come. The server then drops what
 *                is still on its way, and closes the connection.
 * Thread         The worker's.
 */
#ifndef NODE_API_HTTP_HTTP_SERVER_H
#define NODE_API_HTTP_HTTP_SERVER_H

#include <stdatomic.h>
#include <stdbool.h>
#include <uv.h>

#include "client/common/protocol/access.h"
#include "node/api/http/http_site.h"
#include "node/write/ingest/ingest.h"
#include "storage/base/bytes.h"

struct conn;
struct http_move;
struct http_server;

struct http_options {
    const char *host; /* An IP address. */
    uint16_t port;    /* 0: any free port, see http_server_port(). */
    bool reuse_port;  /* Other workers listen on the same port. */
    bool admin;       /* Serve the admin port's paths instead of the data port's. */
    struct tls *tls;  /* Borrowed; NULL: HTTP alone. */
    bool tls_demand;  /* HTTPS alone. */
    uint64_t body_bytes;
    uint32_t idle_ms;
    uint32_t connections_max;
    /* Borrowed, and shared by all servers whose connections count against the same limit. */
    atomic_uint *connections;
    /* Static. The program's version for /health and headers, such as "0.1.0". */
    const char *version;
    const char *plain_tables;  /* Borrowed: prometheus.plain_tables. NULL: none. */
    const char *browser_names; /* Borrowed: listen.browser_names. NULL: none. */
    uint32_t lookback_ms;      /* prometheus.lookback */
};

/** What the server needs from the node. */
struct http_handlers {
    void *ctx;
    const struct access *access; /* Borrowed: the clients, to name a sender. May be NULL. */
    /* ERR_OK: writes can be acknowledged now, and `why` may have a note. After an error it says
     * what is missing. */
    enum err (*ready)(void *ctx, char *why, size_t room);
    /* Whether this node leads a shard. NULL: it never does. */
    bool (*leads)(void *ctx);
    /* ERR_UNAVAILABLE: the node cannot apply the site's stored settings. NULL: it always can. */
    enum err (*check_settings)(void *ctx);
    /* Whether the holder of this key has one of the roles for this database: ERR_DENIED, or an
     * error that may pass. Moves the connection's seat to that client, as gate_seat() does. NULL:
     * everybody may do everything. */
    enum err (*judge)(void *ctx, const struct access_key *key, unsigned roles,
                      struct slice database, struct allowance **seat);
    /* judge() has denied a request to this path, for which it needed `roles`, with err_detail().
     * May be NULL. */
    void (*denied)(void *ctx, const struct conn *conn, const struct access_key *key, unsigned roles,
                   const char *path);
    /* Gives the seat back, when the connection ends. */
    void (*leave)(struct allowance *seat);
    /* A client writes, and has shown this key, even if none is needed. It is called at most once a
     * second for a connection. May be NULL. */
    void (*writes)(void *ctx, const struct conn *conn, const struct access_key *key);
    void (*metrics)(void *ctx, struct bytes *out);
    /* Write the status as JSON, with what this client may see. */
    void (*status)(void *ctx, const struct access_key *key, struct bytes *json);
    /* Seconds until a write that found no room should come back, 1 or more. NULL: 1. */
    uint32_t (*wait_s)(void *ctx);
    /* Take a connection, and pass it to http_move_adopt() on the worker that has the shards. NULL:
     * connections stay. */
    void (*move)(void *ctx, struct http_move *move);
    const struct http_site *site; /* Static. For the data port. */
    /* Takes the rows; NULL: this is the admin port. */
    struct ingest *ingest;
    ingest_begin_fn begin_lines, begin_blocks, begin_samples;
    void (*ingest_input)(struct ingest_request *request, const char *text, size_t size, bool last);
    void (*ingest_abandon)(struct ingest_request *request);
};

/**
 * Listen. Both structs are copied, what they point to is borrowed.
 *
 * Errors  ERR_IO: the address cannot be bound (says which and why), ERR_INVALID: it is none,
 *         ERR_NO_MEMORY
 */
MUST_CHECK enum err http_server_new(uv_loop_t *loop, const struct http_options *options,
                                    const struct http_handlers *handlers,
                                    struct http_server **ret_server);

/** Replace both structs, except for the address. If TLS or a key is newly needed, the connections
 * that lack TLS, and the requests in flight that lack a key, are closed. */
void http_server_update(struct http_server *server, const struct http_options *options,
                        const struct http_handlers *handlers);

/** Check the time limits of the connections from now on, for as long as there are any. */
void http_server_watch(struct http_server *server);

/** Let requests that are held ask again (http_site.h), with the next turn of the loop. */
void http_server_wake(struct http_server *server);

/** Take no new connections. The others are told with their next answer that it is the last one, and
 * close after it. Those without a request stay: their client may be sending one just now. */
void http_server_drain(struct http_server *server);

/** Whether a request has only partly arrived. That includes the first request of a new connection,
 * which may still be in its TLS handshake: clients do not expect such a connection to close. */
bool http_server_is_receiving(const struct http_server *server);

/** Close everything. `closed` is called on the loop when all memory is freed, that of the server
 * too. */
void http_server_close(struct http_server *server, void (*closed)(void *ctx), void *ctx);

uint16_t http_server_port(const struct http_server *server);
uint32_t http_server_connections(const struct http_server *server);

#endif
