#include "node/api/http/http_server.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "client/common/net/admission.h"
#include "node/api/http/http_internal.h"
#include "storage/base/check.h"

/* ---- Time ---------------------------------------------------------------------------------- */

enum { SLICE_PAUSE_MS = 10 };

static void sweep_cb(uv_timer_t *timer)
{
    struct http_server *server = timer->data;
    uint64_t now_ms = uv_now(server->loop);
    struct admission sweep =
        admission_begin(atomic_load(server->options.connections), server->options.connections_max);

    if (server->cursor == NULL)
        server->cursor = server->conns;
    for (uint32_t i = 0; i < ADMISSION_SLICE && server->cursor != NULL; i++) {
        struct http_conn *conn = server->cursor;

        server->cursor = conn->next;
        if ((http_access_is_stranger(conn) || conn_is_in_handshake(&conn->conn)) &&
            admission_is_late(&sweep, &conn->conn, now_ms - conn->known_ms))
            http_conn_close(conn);
        else
            http_conn_check_time(conn, now_ms);
    }
    if (server->cursor != NULL)
        (void)uv_timer_start(timer, sweep_cb, SLICE_PAUSE_MS, uv_timer_get_repeat(timer));
    if (server->accept_later && server->listener.open)
        http_conn_accept(server);
    if (server->conns == NULL && !server->accept_later)
        (void)uv_timer_stop(timer);
}

/* Often enough for the shortest time limit, but not so often that it costs anything. */
static uint64_t sweep_period_ms(const struct http_server *server)
{
    uint64_t period_ms = server->options.idle_ms / 4;

    return period_ms < 20 ? 20 : period_ms > 1000 ? 1000 : period_ms;
}

void http_server_watch(struct http_server *server)
{
    if (!uv_is_active((uv_handle_t *)&server->sweeper))
        (void)uv_timer_start(&server->sweeper, sweep_cb, sweep_period_ms(server),
                             sweep_period_ms(server));
}

static void add_pending(struct http_conn *conn)
{
    if (!list_is_linked(&conn->pending))
        list_append(&conn->server->pending, &conn->pending);
}

static void inflate_cb(uv_idle_t *idle)
{
    struct http_server *server = idle->data;
    bool more = false, woken = server->woken;
    struct list due;

    server->woken = false;
    server->holds = server->holds && !woken;
    list_init(&due);
    list_splice(&due, &server->pending);
    while (!list_is_empty(&due)) {
        struct list *first = list_pop(&due);
        struct http_conn *conn = CONTAINER_OF(first, struct http_conn, pending);

        if (conn->sm.now == HTTP_INFLATING)
            http_conn_inflate(conn);
        else if (woken && conn->request.held)
            http_conn_wake(conn);
        more = more || conn->sm.now == HTTP_INFLATING;
        if (conn->sm.now == HTTP_INFLATING || (conn->request.held && conn->sm.now != HTTP_CLOSING))
            add_pending(conn);
    }
    if (!more && !server->woken)
        (void)uv_idle_stop(idle);
}

void http_server_inflate(struct http_conn *conn)
{
    add_pending(conn);
    (void)uv_idle_start(&conn->server->inflater, inflate_cb);
}

void http_route_hold(struct http_conn *conn)
{
    conn->request.held = true;
    conn->server->holds = true;
    add_pending(conn);
}

void http_server_wake(struct http_server *server)
{
    if (!server->holds || server->closing)
        return;
    server->woken = true;
    (void)uv_idle_start(&server->inflater, inflate_cb);
}

const char *http_server_date(struct http_server *server)
{
    time_t now = time(NULL);
    struct tm parts;

    if (now != server->date_s && gmtime_r(&now, &parts) != NULL) {
        server->date_s = now;
        (void)strftime(server->date, sizeof server->date, "%a, %d %b %Y %H:%M:%S GMT", &parts);
    }
    return server->date;
}

/* ---- Listening ----------------------------------------------------------------------------- */

static void connection_waits(struct listener *listener)
{
    struct http_server *server = CONTAINER_OF(listener, struct http_server, listener);

    http_conn_accept(server);
    http_server_watch(server);
}

/* ---- Life ---------------------------------------------------------------------------------- */

/* Free the server when its last handle is closed. */
static void end_if_last(struct http_server *server)
{
    void (*closed)(void *ctx) = server->closed;
    void *ctx = server->closed_ctx;

    if (server->handles > 0 || server->conn_count > 0)
        return;
    free(server);
    if (closed != NULL)
        closed(ctx);
}

static void handle_closed_cb(uv_handle_t *handle)
{
    struct http_server *server = handle->data;

    server->handles--;
    end_if_last(server);
}

void http_server_forget(struct http_server *server)
{
    CHECK(server->conn_count > 0);
    server->conn_count--;
    if (server->closing)
        end_if_last(server);
}

static void listener_closed(struct listener *listener)
{
    struct http_server *server = CONTAINER_OF(listener, struct http_server, listener);

    server->handles--;
    end_if_last(server);
}

static void close_handle(uv_handle_t *handle)
{
    if (!uv_is_closing(handle))
        uv_close(handle, handle_closed_cb);
}

enum err http_server_new(uv_loop_t *loop, const struct http_options *options,
                         const struct http_handlers *handlers, struct http_server **ret_server)
{
    struct http_server *server = calloc(1, sizeof *server);
    enum err err;

    if (server == NULL)
        return err_set(ERR_NO_MEMORY, "HTTP: no memory for a server");
    server->options = *options;
    server->handlers = *handlers;
    server->loop = loop;
    list_init(&server->pending);
    /* These fail only when memory or descriptors are short, and they take neither. */
    CHECK(uv_timer_init(loop, &server->sweeper) == 0);
    CHECK(uv_idle_init(loop, &server->inflater) == 0);
    server->sweeper.data = server;
    server->inflater.data = server;
    server->handles = 2;

    err = listener_open(&server->listener, loop, options->host, options->port, options->reuse_port,
                        connection_waits);
    if (err != ERR_OK) {
        http_server_close(server, NULL, NULL);
        return err_wrap(err, "HTTP");
    }
    server->listener.tls = options->tls;
    server->listener.side = TLS_FROM_HTTP;
    server->listener.tls_demand = options->tls_demand;
    server->handles++;
    *ret_server = server;
    return ERR_OK;
}

void http_server_update(struct http_server *server, const struct http_options *options,
                        const struct http_handlers *handlers)
{
    bool closes_plain = options->tls_demand && !server->options.tls_demand;
    bool changes_access = handlers->judge != server->handlers.judge;

    server->options = *options;
    server->handlers = *handlers;
    server->listener.tls_demand = options->tls_demand;
    for (struct http_conn *conn = server->conns, *next; conn != NULL; conn = next) {
        next = conn->next;
        if (conn->sm.now != HTTP_CLOSING && ((closes_plain && !conn_is_encrypted(&conn->conn)) ||
                                             (changes_access && !http_access_check_again(conn))))
            http_conn_close(conn);
    }
}

void http_server_drain(struct http_server *server)
{
    server->draining = true;
    (void)listener_close(&server->listener, listener_closed);
}

bool http_server_is_receiving(const struct http_server *server)
{
    for (const struct http_conn *conn = server->conns; conn != NULL; conn = conn->next) {
        if (http_conn_is_receiving(conn))
            return true;
    }
    return false;
}

void http_server_close(struct http_server *server, void (*closed)(void *ctx), void *ctx)
{
    server->closing = true;
    server->closed = closed;
    server->closed_ctx = ctx;
    for (struct http_conn *conn = server->conns, *next; conn != NULL; conn = next) {
        next = conn->next;
        http_conn_close(conn);
    }
    (void)listener_close(&server->listener, listener_closed);
    close_handle((uv_handle_t *)&server->sweeper);
    close_handle((uv_handle_t *)&server->inflater);
}

uint16_t http_server_port(const struct http_server *server)
{
    return listener_port(&server->listener);
}

uint32_t http_server_connections(const struct http_server *server)
{
    return server->conn_count;
}
