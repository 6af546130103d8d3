#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/common/net/conn.h"
#include "client/common/net/networks.h"
#include "node/api/http/http_cors.h"
#include "node/api/http/http_internal.h"
#include "node/api/http/http_otlp.h"
#include "node/api/http/http_redirect.h"
#include "node/api/http/http_report.h"
#include "storage/base/metric.h"

/*
 *          .-----------------------------------------------.
 *          v                                               | answer written, connection kept
 *     READING --request complete--> WAITING --answer--> WRITING
 *      |  ^                                               ^ |
 *      |  '--all of it inflated-- INFLATING --refusal-----' | answer written, connection not kept
 *      |                             ^                      v
 *      '--more than one turn's worth-'                  LINGERING
 *
 *     READING --headers name a policy--> HOLDING --woken--> READING
 *     from everywhere: error, time-out, end of input or of the server ---> CLOSING
 */
static const struct sm_state states[HTTP_STATES] = {
    [HTTP_READING] = {"reading", SM_TO(HTTP_HOLDING) | SM_TO(HTTP_INFLATING) | SM_TO(HTTP_WAITING) |
                                     SM_TO(HTTP_WRITING) | SM_TO(HTTP_CLOSING)},
    [HTTP_INFLATING] = {"inflating",
                        SM_TO(HTTP_READING) | SM_TO(HTTP_WRITING) | SM_TO(HTTP_CLOSING)},
    [HTTP_HOLDING] = {"holding", SM_TO(HTTP_READING) | SM_TO(HTTP_CLOSING)},
    [HTTP_WAITING] = {"waiting", SM_TO(HTTP_WRITING) | SM_TO(HTTP_CLOSING)},
    [HTTP_WRITING] = {"writing", SM_TO(HTTP_READING) | SM_TO(HTTP_LINGERING) | SM_TO(HTTP_CLOSING)},
    [HTTP_LINGERING] = {"lingering", SM_TO(HTTP_CLOSING)},
    [HTTP_CLOSING] = {"closing", SM_FINAL},
};

static void decide(struct http_conn *conn);

static void move(struct http_conn *conn, enum http_state next)
{
    sm_move(&conn->sm, next);
    if (next != HTTP_READING && next != HTTP_LINGERING)
        conn_read(&conn->conn, false);
    conn->since_ms = uv_now(conn->server->loop);
}

/* ---- From bytes to decisions --------------------------------------------------------------- */

/* Returns how many bytes were parsed: all, or fewer if the parser was paused. */
static size_t parse(struct http_conn *conn, const char *data, size_t size)
{
    if (conn->request.since_ms == 0)
        conn->request.since_ms = uv_now(conn->server->loop);
    return http_request_parse(conn, data, size);
}

/* Parse bytes from the socket. If the parser is paused, the rest is kept for later. */
static void take(struct http_conn *conn, const char *data, size_t size)
{
    size_t used = parse(conn, data, size);

    if (used < size && conn->request.refuse_status == 0)
        bytes_put(&conn->input, data + used, size - used);
    decide(conn);
}

/* Go on in state READING, with the bytes that were kept, or else with new ones. */
static void resume(struct http_conn *conn)
{
    size_t left = conn->input.size - conn->input_at;

    if (left > 0)
        conn->input_at += parse(conn, (const char *)conn->input.data + conn->input_at, left);
    else if (conn->request.in_body) /* The request may have ended where the parser was paused. */
        (void)parse(conn, "", 0);
    if (conn->input_at == conn->input.size) {
        bytes_fini(&conn->input); /* Most connections never need this memory again. */
        conn->input_at = 0;
    }
    decide(conn);
}

static const char *refusal_headers(const struct http_request *request)
{
    unsigned status = request->refuse_status;

    /* With Basic the browser would put its own dialog in front of the page. */
    if (status == HTTP_STATUS_UNAUTHORIZED && request->page.from_script)
        return "WWW-Authenticate: Bearer realm=\"millrace\"\r\n";
    if (status == HTTP_STATUS_UNAUTHORIZED) /* Some send a password only when they are asked. */
        return "WWW-Authenticate: Basic realm=\"millrace\"\r\n"
               "WWW-Authenticate: Bearer realm=\"millrace\"\r\n";
    return status == HTTP_STATUS_SERVICE_UNAVAILABLE ? "Retry-After: 1\r\n" : NULL;
}

/* Choose the next state after each call of the parser. */
static void decide(struct http_conn *conn)
{
    struct http_request *request = &conn->request;

    if (conn->input.failed || conn->packed.failed) {
        http_conn_close(conn);
    } else if (request->refuse_status != 0) {
        http_write_reset(conn);
        http_query_reset(conn);
        request->keep_alive = false;
        http_route_error(conn, request->refuse_status, refusal_headers(request),
                         request->refuse_text);
    } else if (request->held) {
        move(conn, HTTP_HOLDING);
    } else if (request->inflate_more) {
        move(conn, HTTP_INFLATING);
        http_server_inflate(conn);
    } else if (request->complete) {
        move(conn, HTTP_WAITING);
        request->route->end(conn);
    } else {
        conn_read(&conn->conn, true);
    }
}

void http_conn_inflate(struct http_conn *conn)
{
    const char *in = (const char *)conn->packed.data;
    size_t left = conn->packed.size - conn->packed_at;

    conn->packed_at += http_request_inflate(conn, left > 0 ? in + conn->packed_at : "", left);
    if (conn->request.refuse_status != 0) {
        decide(conn);
    } else if (!conn->request.inflate_more) {
        bytes_fini(&conn->packed);
        conn->packed_at = 0;
        move(conn, HTTP_READING);
        resume(conn);
    }
}

void http_conn_wake(struct http_conn *conn)
{
    struct http_request *request = &conn->request;

    request->held = false;
    if (conn->sm.now == HTTP_WAITING) {
        request->route->end(conn);
        return;
    }
    request->since_ms = uv_now(conn->server->loop); /* The sender is not to blame for the wait. */
    move(conn, HTTP_READING);
    request->route->begin(conn);
    if (request->held || request->refuse_status != 0)
        decide(conn);
    else
        resume(conn);
}

static void room(struct conn *of, uint8_t **ret_room, size_t *ret_size)
{
    struct http_conn *conn = CONTAINER_OF(of, struct http_conn, conn);

    *ret_room = conn->server->room;
    *ret_size = sizeof conn->server->room;
}

static bool owes_answer(const struct http_conn *conn)
{
    return conn->sm.now == HTTP_WAITING || conn->sm.now == HTTP_WRITING;
}

static void read_bytes(struct conn *of, const uint8_t *bytes, size_t size)
{
    struct http_conn *conn = CONTAINER_OF(of, struct http_conn, conn);

    if (conn->sm.now == HTTP_READING)
        take(conn, (const char *)bytes, size);
    /* In state LINGERING the bytes are dropped. */
}

#define TLS_DEMAND                                                                      \
    "Connection: close\r\nContent-Type: application/json\r\nContent-Length: 46\r\n\r\n" \
    "{\"error\":\"this port requires TLS: use https\"}\n"

/* Prometheus, Telegraf and the Collector drop a batch after status 403, but keep it after 503. */
static void refuse_plaintext(struct http_conn *conn)
{
    char redirect[HTTP_REDIRECT_MAX];
    size_t size = http_redirect_format(conn->conn.refused, redirect);
    const char *demand = http_report_plaintext(conn, conn->conn.refused)
                             ? "HTTP/1.1 503 Service Unavailable\r\n" TLS_DEMAND
                             : "HTTP/1.1 403 Forbidden\r\n" TLS_DEMAND;

    conn_try_write(&conn->conn, size > 0 ? redirect : demand, size > 0 ? size : strlen(demand));
}

static void end(struct conn *of, enum err err)
{
    struct http_conn *conn = CONTAINER_OF(of, struct http_conn, conn);

    if (err == ERR_VERSION && of->refused.size > 0)
        refuse_plaintext(conn);
    else
        http_report_end(conn);
    if (err == ERR_INVALID && owes_answer(conn)) {
        conn->request.keep_alive = false; /* First the answer. */
        return;
    }
    /* Clients come and go, so this is not worth a line in the log. */
    http_conn_close(conn);
}

/* ---- Answers ------------------------------------------------------------------------------- */

bool http_conn_is_old(const struct http_conn *conn)
{
    return conn->parser.http_major < 1 ||
           (conn->parser.http_major == 1 && conn->parser.http_minor == 0);
}

/* All but the empty line. */
static void put_head(struct http_conn *conn, const struct http_answer *answer)
{
    unsigned status = answer->status;
    char line[] = "HTTP/1.1 000 ", type[256];

    for (char *digit = line + strlen("HTTP/1.1 00"); *digit == '0'; digit--, status /= 10)
        *digit = (char)('0' + status % 10);
    if (conn->server->draining || http_access_is_stranger(conn))
        conn->request.keep_alive = false;
    bytes_put_text(&conn->out, line + conn->request.query.job.probed);
    bytes_put_text(&conn->out, http_status_reason(answer->status));
    bytes_put_text(&conn->out, "\r\nDate: ");
    bytes_put_text(&conn->out, http_server_date(conn->server));
    bytes_put_text(&conn->out, "\r\nX-Influxdb-Version: 1.8-millrace");
    bytes_put_text(&conn->out, conn->server->options.version);
    bytes_put_text(&conn->out, "\r\nX-Influxdb-Build: OSS\r\n");
    bytes_put_text(&conn->out, http_cors_headers(conn));
    if (!conn->request.keep_alive)
        bytes_put_text(&conn->out, "Connection: close\r\n");
    else if (http_conn_is_old(conn))
        bytes_put_text(&conn->out, "Connection: keep-alive\r\n");
    if (answer->headers != NULL)
        bytes_put_text(&conn->out, answer->headers);
    if (answer->type != NULL) {
        (void)snprintf(type, sizeof type, "Content-Type: %s\r\nContent-Length: %zu\r\n",
                       answer->type, answer->body.size);
        bytes_put_text(&conn->out, type);
    }
}

static void written(struct conn_write *write, enum err err);

void http_answer(struct http_conn *conn, const struct http_answer *answer)
{
    uv_buf_t part;

    http_report_response(conn, answer);
    conn->request.held = false;
    move(conn, HTTP_WRITING);
    bytes_clear(&conn->out);
    put_head(conn, answer);
    bytes_put_text(&conn->out, "\r\n");
    if (answer->type != NULL && conn->parser.method != HTTP_HEAD)
        bytes_put(&conn->out, answer->body.data, answer->body.size);
    part = uv_buf_init((char *)conn->out.data, (unsigned)conn->out.size);
    /* A request that has come already waits for the next turn: calls would nest without end. */
    if (answer->at_once && !conn->out.failed && conn->input.size == 0 &&
        conn_now_write(&conn->conn, &part, 1) == conn->out.size)
        written(&conn->out_write, ERR_OK);
    else if (conn->out.failed ||
             conn_write(&conn->conn, &conn->out_write, &part, 1, written) != ERR_OK)
        http_conn_close(conn);
}

void http_conn_begin_stream(struct http_conn *conn, const char *type, const char *headers)
{
    bool old = http_conn_is_old(conn);

    conn->request.keep_alive = conn->request.keep_alive && !old;
    put_head(conn, &(struct http_answer){.status = HTTP_STATUS_OK, .headers = headers});
    bytes_put_text(&conn->out, "Content-Type: ");
    bytes_put_text(&conn->out, type);
    bytes_put_text(&conn->out, old ? "\r\n\r\n" : "\r\nTransfer-Encoding: chunked\r\n\r\n");
}

void http_conn_end_stream(struct http_conn *conn)
{
    uv_buf_t part = uv_buf_init((char *)conn->out.data, (unsigned)conn->out.size);

    move(conn, HTTP_WRITING);
    if (conn->out.failed)
        http_conn_close(conn);
    else if (conn->out.size == 0)
        written(&conn->out_write, ERR_OK);
    else if (conn_write(&conn->conn, &conn->out_write, &part, 1, written) != ERR_OK)
        written(&conn->out_write, ERR_IO);
}

/* The answer is written, and the connection is to be closed. Tell the sender, and go on reading
 * until it ends too. If we closed at once while data is on its way, the connection would be reset
 * and the answer lost. */
static void linger(struct http_conn *conn)
{
    move(conn, HTTP_LINGERING);
    http_query_reset(conn);
    bytes_fini(&conn->input);
    bytes_fini(&conn->packed);
    if (conn_finish(&conn->conn) != ERR_OK)
        http_conn_close(conn);
    else
        conn_read(&conn->conn, true);
}

static void reset_request(struct http_conn *conn)
{
    gzip_free(conn->request.gzip);
    http_query_reset(conn);
    memset(&conn->request, 0, offsetof(struct http_request, refuse_text));
    http_write_reset(conn);
}

static void written(struct conn_write *write, enum err err)
{
    struct http_conn *conn = CONTAINER_OF(write, struct http_conn, out_write);

    if (conn->sm.now == HTTP_CLOSING)
        return;
    if (conn->out.capacity > HTTP_URL_MAX) /* No budget counts it from now on. */
        bytes_fini(&conn->out);
    if (err != ERR_OK) {
        http_conn_close(conn);
    } else if (!conn->request.keep_alive) {
        linger(conn);
    } else if (!http_move_if_due(conn)) {
        conn->is_reused = true;
        reset_request(conn);
        http_request_begin(conn);
        move(conn, HTTP_READING);
        resume(conn);
    }
}

/* ---- Time ---------------------------------------------------------------------------------- */

/* How long the current state may last, in ms; UINT64_MAX: without a limit. */
static uint64_t time_allowed(const struct http_conn *conn)
{
    uint64_t idle_ms = conn->server->options.idle_ms;
    uint64_t grace_ms = idle_ms < HTTP_GRACE_MS ? idle_ms : HTTP_GRACE_MS;

    switch ((enum http_state)conn->sm.now) {
    case HTTP_READING:
        if (conn->request.in_body)
            return grace_ms + conn->request.wire_size * 1000 / HTTP_RATE_MIN;
        return conn->request.since_ms != 0 ? grace_ms : idle_ms;
    case HTTP_WRITING:
        return grace_ms + (uint64_t)conn->out.size * 1000 / HTTP_RATE_MIN;
    case HTTP_LINGERING:
        return idle_ms < HTTP_LINGER_MS ? idle_ms : HTTP_LINGER_MS;
    default:
        return UINT64_MAX;
    }
}

bool http_conn_is_receiving(const struct http_conn *conn)
{
    if (conn->sm.now != HTTP_READING)
        return conn->sm.now == HTTP_INFLATING || conn->sm.now == HTTP_HOLDING;
    if (conn->request.since_ms != 0)
        return true;
    /* Browsers open connections that they never use, so one that stays silent counts as idle. */
    return !conn->is_reused && uv_now(conn->server->loop) - conn->since_ms <= HTTP_GRACE_MS;
}

void http_conn_check_time(struct http_conn *conn, uint64_t now_ms)
{
    uint64_t since_ms = conn->since_ms;

    if (conn->sm.now == HTTP_WAITING) {
        http_otlp_check_wait(conn, now_ms - since_ms);
        return;
    }
    if (conn->sm.now == HTTP_READING && conn->request.since_ms != 0)
        since_ms = conn->request.since_ms;
    if (now_ms - since_ms <= time_allowed(conn))
        return;
    if (conn->sm.now != HTTP_READING || conn->request.since_ms == 0) {
        http_conn_close(conn);
        return;
    }
    /* Not 408, after which Prometheus and Telegraf drop the batch. */
    http_refuse(conn, HTTP_STATUS_SERVICE_UNAVAILABLE,
                "the request timed out because it arrived too slowly; retry it");
    decide(conn);
}

/* ---- Life ---------------------------------------------------------------------------------- */

static void closed(struct conn *of)
{
    struct http_conn *conn = CONTAINER_OF(of, struct http_conn, conn);
    struct http_server *server = conn->server;

    bytes_fini(&conn->input);
    bytes_fini(&conn->packed);
    bytes_fini(&conn->out);
    free(conn);
    (void)atomic_fetch_sub_explicit(server->options.connections, 1, memory_order_relaxed);
    metric_sub(METRIC_CONN_OPEN, 1);
    http_server_forget(server);
}

void http_conn_close(struct http_conn *conn)
{
    if (conn->sm.now == HTTP_CLOSING)
        return;
    reset_request(conn);
    if (conn->seat != NULL)
        conn->server->handlers.leave(conn->seat);
    list_remove(&conn->pending);
    if (conn->server->cursor == conn)
        conn->server->cursor = conn->next;
    *conn->link = conn->next;
    if (conn->next != NULL)
        conn->next->link = conn->link;
    move(conn, HTTP_CLOSING);
    conn_close(&conn->conn);
}

static void refuse_connection(struct http_conn *conn)
{
    static const char text[] =
        "HTTP/1.1 503 Service Unavailable\r\nConnection: close\r\n"
        "Retry-After: 1\r\nContent-Type: application/json\r\n"
        "Content-Length: 37\r\n\r\n{\"error\":\"too many open connections\"}";

    conn_try_write(&conn->conn, text, sizeof text - 1);
    http_conn_close(conn);
}

struct http_conn *http_conn_new(struct http_server *server, unsigned *ret_others)
{
    static const struct conn_events events = {
        .room = room, .read = read_bytes, .end = end, .closed = closed};
    struct http_conn *conn = calloc(1, sizeof *conn);

    if (conn == NULL)
        return NULL;
    conn->server = server;
    sm_init(&conn->sm, states, HTTP_STATES, HTTP_READING);
    conn->since_ms = uv_now(server->loop);
    conn->known_ms = conn->since_ms;
    http_request_begin(conn);
    conn->link = &server->conns;
    conn->next = server->conns;
    if (conn->next != NULL)
        conn->next->link = &conn->next;
    server->conns = conn;
    server->conn_count++;
    *ret_others = atomic_fetch_add_explicit(server->options.connections, 1, memory_order_relaxed);
    metric_add(METRIC_CONN_OPEN, 1);
    conn_init(&conn->conn, server->loop, &events);
    return conn;
}

void http_conn_accept(struct http_server *server)
{
    unsigned max = server->options.connections_max;
    struct sockaddr_storage from;
    struct http_conn *conn;
    unsigned open;

    /* Clients that were refused count until they are closed, so a flood of them passes any sum. */
    if (server->options.admin)
        max = server->conn_count < HTTP_ADMIN_EXTRA ? UINT_MAX : max + HTTP_ADMIN_EXTRA;
    conn = http_conn_new(server, &open);
    server->accept_later = conn == NULL;
    if (conn == NULL)
        return;
    if (conn_accept(&conn->conn, &server->listener) != ERR_OK) {
        http_conn_close(conn);
        return;
    }
    from = conn_remote(&conn->conn);
    conn->address = networks_address(&from);
    if (open >= max)
        refuse_connection(conn);
    else
        conn_read(&conn->conn, true);
}
