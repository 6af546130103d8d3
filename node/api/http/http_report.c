#include "node/api/http/http_report.h"

#include <stdio.h>

#include "client/common/net/networks.h"
#include "client/common/net/refusal.h"
#include "node/api/http/http_otlp.h"
#include "node/deliveries/deliveries.h"
#include "node/worker/worker.h"
#include "storage/base/log_line.h"
#include "storage/base/metric.h"

enum { LOG_MS = 10000 };

static struct deliveries_peer sender_of(const struct http_conn *conn,
                                        enum port_flows_protocol protocol)
{
    return (struct deliveries_peer){protocol, conn->address, conn->server->handlers.access,
                                    .key = &conn->request.key};
}

static void refuse(const struct http_conn *conn, enum port_flows_protocol protocol,
                   enum deliveries_reason reason, const char *cause)
{
    struct deliveries_peer sender = sender_of(conn, protocol);

    deliveries_refuse(&sender, reason, cause, NULL, worker_now_ms());
}

static void deliver(struct http_conn *conn, enum port_flows_protocol protocol)
{
    struct deliveries_peer sender = sender_of(conn, protocol);
    uint64_t loop_ms = uv_now(conn->server->loop);

    if (conn->report_ms == 0)
        deliveries_excuse(&sender, conn->request.is_basic, worker_now_ms());
    if (loop_ms >= conn->report_ms)
        conn->report_ms = loop_ms + deliveries_add(&sender, worker_now_ms());
}

static void warn(const struct http_conn *conn, enum port_flows_protocol protocol,
                 struct slice database, const char *outcome, const char *problem)
{
    char address[INET6_ADDRSTRLEN], text[FLOW_TEXT_MAX + 1];

    if (http_access_is_stranger(conn))
        return;
    flow_set_text(text, "a write from %s %s: %s", networks_format(&conn->address, address), outcome,
                  problem);
    port_flows_warn(protocol, database, address, text);
}

static void report_failure(const struct http_conn *conn, enum port_flows_protocol protocol,
                           unsigned status, const char *problem)
{
    const struct http_request *request = &conn->request;
    char outcome[64] = "was not stored exactly as sent";
    struct slice database = {request->database, request->database_size};

    /* vmagent begins with zstd, and sends the same batch with Snappy if that is refused. */
    if (status == HTTP_STATUS_UNSUPPORTED_MEDIA_TYPE && request->prometheus.is_zstd &&
        protocol == PORT_FLOWS_REMOTE_WRITE) {
        refuse(conn, protocol, DELIVERIES_PROBE, problem);
        return;
    }
    if (status == HTTP_STATUS_UNAUTHORIZED)
        refuse(conn, protocol, DELIVERIES_LOGIN, problem);
    else if (!request->has_stored && !http_access_is_stranger(conn))
        refuse(conn, protocol, DELIVERIES_ROWS, problem);
    /* A client may not choose a database that it cannot write to as the place for its text. */
    if (status == HTTP_STATUS_FORBIDDEN)
        database.size = 0;
    if (status >= HTTP_STATUS_BAD_REQUEST)
        (void)snprintf(outcome, sizeof outcome, "got status %u, and may not be sent again", status);
    warn(conn, protocol, database, outcome, problem);
}

/* An agent may put the samples of a batch in another order each time, so their bytes do not
 * tell. */
void http_report_result(struct http_conn *conn, const struct ingest_result *result)
{
    conn->request.has_stored = result->accepted > 0;
    conn->request.is_deferred = result->code == ERR_BUSY || result->is_limited;
    if (result->times_sum != 0)
        conn->request.digest = result->times_sum + result->accepted;
}

/* The valid rows of a repeated batch are stored again, but all later ones wait behind it. */
static bool report_repetition(const struct http_conn *conn, enum port_flows_protocol protocol,
                              const char *problem)
{
    struct deliveries_peer sender = sender_of(conn, protocol);

    if (!deliveries_repeats(&sender, conn->request.digest, worker_now_ms()))
        return false;
    deliveries_refuse(
        &sender, DELIVERIES_ROWS, problem,
        "it repeats this batch instead of sending newer rows; let it drop a batch after "
        "status 400, in Telegraf's output http with non_retryable_statuscodes = [400]",
        worker_now_ms());
    return true;
}

void http_report_response(struct http_conn *conn, const struct http_answer *response)
{
    const struct http_request *request = &conn->request;
    unsigned status = response->status;
    bool has_failed = status >= HTTP_STATUS_BAD_REQUEST || response->problem != NULL;
    bool is_deferred = request->is_deferred || status == HTTP_STATUS_TOO_MANY_REQUESTS;
    enum port_flows_protocol protocol;
    const struct http_route *route;
    const char *problem;

    if ((!has_failed && (!request->has_stored || uv_now(conn->server->loop) < conn->report_ms)) ||
        (status == HTTP_STATUS_SERVICE_UNAVAILABLE && !is_deferred) || request->route == NULL ||
        conn->parser.method == HTTP_GET || conn->parser.method == HTTP_HEAD ||
        conn->parser.method == HTTP_OPTIONS)
        return;
    route = http_route_of_path(conn);
    if (route == NULL || route->body != http_write_body || http_otlp_is_try(route))
        return;
    protocol = route->begin == http_write_begin         ? PORT_FLOWS_HTTP
               : route == http_otlp_route(request->url) ? PORT_FLOWS_OTLP
                                                        : PORT_FLOWS_REMOTE_WRITE;
    problem = response->problem != NULL ? response->problem : http_status_reason(status);
    if (is_deferred) {
        struct deliveries_peer sender = sender_of(conn, protocol);

        if (!http_access_is_stranger(conn))
            deliveries_defer(&sender, problem, worker_now_ms());
        return;
    }
    if (has_failed)
        report_failure(conn, protocol, status, problem);
    if (request->has_stored &&
        (status < HTTP_STATUS_BAD_REQUEST || !report_repetition(conn, protocol, problem)))
        deliver(conn, protocol);
}

void http_report_grpc(const struct http_conn *conn)
{
    struct deliveries_peer sender = sender_of(conn, PORT_FLOWS_OTLP);

    deliveries_refuse(&sender, DELIVERIES_PLAINTEXT, "Millrace supports neither gRPC nor HTTP/2",
                      "in a Collector, use the exporter otlp_http; in an SDK, set "
                      "OTEL_EXPORTER_OTLP_PROTOCOL=http/protobuf",
                      worker_now_ms());
}

void http_report_exporter(const struct http_conn *conn, const char *problem)
{
    warn(conn, PORT_FLOWS_OTLP, (struct slice){"", 0}, "has failed", problem);
}

static bool path_ends_with(struct slice path, const char *end)
{
    return path.size >= strlen(end) &&
           memcmp(path.data + path.size - strlen(end), end, strlen(end)) == 0;
}

bool http_report_plaintext(const struct http_conn *conn, struct slice start)
{
    enum port_flows_protocol protocol = PORT_FLOWS_HTTP;
    struct slice path = {start.data, strlen("POST ")};

    if (slice_starts_with(start, "PRI * HTTP/2") && !conn->server->options.admin)
        http_report_grpc(conn);
    if (!slice_starts_with(start, "POST ") || conn->server->options.admin)
        return false;
    while (path.size < start.size && strchr(" ?\r\n", path.data[path.size]) == NULL)
        path.size++;
    if (path_ends_with(path, "/v1/metrics")) {
        protocol = PORT_FLOWS_OTLP;
        metric_add(METRIC_OTLP_FAILED, 1);
        log_every(
            LOG_MS, LOG_WARN,
            "otlp: refused a request without TLS: begin the exporter's endpoint with https://");
    } else if (path_ends_with(path, "/api/v1/write") || path_ends_with(path, "/prom/write")) {
        protocol = PORT_FLOWS_REMOTE_WRITE;
    } else if (!path_ends_with(path, "/write") && !path_ends_with(path, "/write_lp")) {
        return false;
    }
    refuse(conn, protocol, DELIVERIES_PLAINTEXT,
           "a write came without TLS, which this port requires");
    return true;
}

void http_report_end(const struct http_conn *conn)
{
    if (refusal_is_of_handshake(&conn->conn) && !conn->server->options.admin)
        refuse(conn, PORT_FLOWS_HTTP, DELIVERIES_HANDSHAKE, err_detail());
}
