#include "node/api/http/http_otlp.h"

#include <inttypes.h>
#include <stdio.h>

#include "client/common/formats/protobuf.h"
#include "node/api/http/http_promql.h"
#include "node/api/http/http_report.h"
#include "storage/base/log_line.h"
#include "storage/base/metric.h"
#include "storage/text/quote.h"

enum {
    LOG_MS = 60 * 1000,
    REASON_MAX = ERR_DETAIL_MAX + 128,
    /* Longer than an election, and short enough for a retry within the 10 s that SDKs wait. */
    SLOW_MS = 5000,
};

enum {
    RESPONSE_PARTIAL_SUCCESS = PROTOBUF_BYTES(1),
    PARTIAL_REJECTED = PROTOBUF_VARINT(1),
    PARTIAL_MESSAGE = PROTOBUF_BYTES(2),
    STATUS_MESSAGE = PROTOBUF_BYTES(2),
};

#define TRY_PATH "/v1/metrics/try"

static const char text_type[] = "text/plain; charset=utf-8";

bool http_otlp_is_try(const struct http_route *route)
{
    return strcmp(route->path, TRY_PATH) == 0;
}

/* ---- Responses ----------------------------------------------------------------------------- */

static void respond(struct http_conn *conn, struct http_answer response, struct bytes *body)
{
    if (response.type == NULL)
        response.type =
            conn->request.prometheus.is_json ? "application/json" : "application/x-protobuf";
    response.body = bytes_text(body);
    if (body->failed)
        http_conn_close(conn); /* The exporter retries. */
    else
        http_answer(conn, &response);
    bytes_fini(body);
}

/* Protobuf libraries reject a string that is not UTF-8, such as one that was cut. */
static struct slice valid_part(const char *text)
{
    return (struct slice){text, encoding_valid(slice_from_text(text))};
}

static void respond_error(struct http_conn *conn, const struct http_route *route, unsigned status,
                          const char *headers, const char *text)
{
    struct http_answer response = {.status = status, .headers = headers, .problem = text};
    struct bytes body = {0};

    if (http_otlp_is_try(route)) {
        response.type = text_type;
        bytes_put_text(&body, text);
        bytes_put_text(&body, "\n");
    } else if (conn->request.prometheus.is_json) {
        bytes_put_text(&body, "{\"message\":");
        http_put_json_string(&body, text);
        bytes_put_text(&body, "}\n");
    } else {
        protobuf_put_bytes(&body, STATUS_MESSAGE, valid_part(text));
    }
    /* Most SDKs drop their points without a word. */
    if (route->body != NULL && !http_otlp_is_try(route) &&
        status != HTTP_STATUS_SERVICE_UNAVAILABLE && conn->parser.method == HTTP_POST) {
        metric_add(METRIC_OTLP_FAILED, 1);
        log_every(LOG_MS, LOG_WARN, "otlp: a request failed with status %u: %s", status, text);
    }
    respond(conn, response, &body);
}

/* Once a gRPC client has had a frame of HTTP/2, even one that refuses it, it reconnects without any
 * pause. A response of HTTP/1.1 makes it back off. */
static void respond_http2(struct http_conn *conn)
{
    metric_add(METRIC_OTLP_FAILED, 1);
    log_every(LOG_MS, LOG_WARN,
              "otlp: refused a connection: Millrace supports neither gRPC nor HTTP/2: use the "
              "exporter otlp_http, or set OTEL_EXPORTER_OTLP_PROTOCOL=http/protobuf");
    http_report_grpc(conn);
    bytes_clear(&conn->out);
    bytes_put_text(&conn->out, "HTTP/1.1 505 HTTP Version Not Supported\r\nConnection: close\r\n"
                               "Content-Length: 0\r\n\r\n");
    http_conn_end_stream(conn);
}

/* Some settings of an endpoint get /v1/metrics appended and others do not, so it is often missing
 * or repeated. */
static bool has_wrong_path(const struct http_conn *conn, unsigned status)
{
    const char *url = conn->request.url;

    return status == HTTP_STATUS_NOT_FOUND && conn->parser.method == HTTP_POST &&
           (conn->request.prometheus.is_otlp ||
            slice_contains((struct slice){url, strcspn(url, "?")}, "/v1/metrics"));
}

static void respond_wrong_path(struct http_conn *conn, const char *text)
{
    char reason[REASON_MAX];

    (void)snprintf(reason, sizeof reason,
                   "%s; send OTLP to /prometheus/DATABASE/v1/metrics on the HTTP port", text);
    http_report_exporter(conn, reason);
    respond_error(conn, http_otlp_route("/v1/metrics"), HTTP_STATUS_NOT_FOUND, NULL, reason);
}

bool http_otlp_error(struct http_conn *conn, unsigned status, const char *headers, const char *text)
{
    const struct http_route *route = conn->request.route != NULL && !conn->server->options.admin
                                         ? http_otlp_route(conn->request.url)
                                         : NULL;

    if (conn->parser.method == HTTP_PRI && conn->request.refuse_status != 0)
        respond_http2(conn);
    else if (route != NULL)
        respond_error(conn, route, status, headers, text);
    else if (has_wrong_path(conn, status))
        respond_wrong_path(conn, text);
    else
        return false;
    return true;
}

static void describe(const struct ingest_error *error, char text[REASON_MAX])
{
    if (error->line == 0)
        (void)snprintf(text, REASON_MAX, "%s", error->text);
    else
        (void)snprintf(text, REASON_MAX, "metric \"%s\": %s",
                       quote(slice_from_text(error->original)).text, error->text);
}

static void respond_stored(struct http_conn *conn, const struct ingest_result *result)
{
    bool is_json = conn->request.prometheus.is_json;
    uint64_t rejected = result->points.rejected;
    char text[REASON_MAX], number[24];
    struct bytes body = {0};

    metric_add(METRIC_OTLP_POINTS, result->points.count - rejected);
    if (result->error_count == 0 && result->warning == NULL) {
        bytes_put_text(&body, is_json ? "{}\n" : "");
        respond(conn, (struct http_answer){.status = HTTP_STATUS_OK, .at_once = true}, &body);
        return;
    }
    if (result->error_count > 0)
        describe(result->errors, text);
    else
        (void)snprintf(text, sizeof text, "%s", result->warning);
    if (result->error_count > 0)
        log_every(LOG_MS, LOG_WARN, "otlp: rejected %" PRIu64 " of %" PRIu64 " data points: %s",
                  rejected, result->points.count, text);
    if (is_json) {
        (void)snprintf(number, sizeof number, "%" PRIu64, rejected);
        bytes_put_text(&body, "{\"partialSuccess\":{\"rejectedDataPoints\":");
        http_put_json_string(&body, number);
        bytes_put_text(&body, ",\"errorMessage\":");
        http_put_json_string(&body, text);
        bytes_put_text(&body, "}}\n");
    } else {
        struct slice message = valid_part(text);

        protobuf_put(&body, RESPONSE_PARTIAL_SUCCESS,
                     1 + protobuf_varint_size(rejected) + protobuf_bytes_size(message.size));
        protobuf_put(&body, PARTIAL_REJECTED, rejected);
        protobuf_put_bytes(&body, PARTIAL_MESSAGE, message);
    }
    respond(conn, (struct http_answer){.status = HTTP_STATUS_OK, .problem = text}, &body);
}

static void respond_tried(struct http_conn *conn, const struct ingest_result *result)
{
    unsigned status = result->error_count > 0 ? HTTP_STATUS_BAD_REQUEST : HTTP_STATUS_OK;
    char text[REASON_MAX];
    struct bytes body = {0};

    bytes_put(&body, result->preview.data, result->preview.size);
    for (uint32_t i = 0; i < result->error_count; i++) {
        describe(&result->errors[i], text);
        bytes_put_text(&body, "# rejected: ");
        bytes_put_text(&body, text);
        bytes_put_text(&body, "\n");
    }
    if (result->warning != NULL) {
        (void)snprintf(text, sizeof text, "# warning: %s\n", result->warning);
        bytes_put_text(&body, text);
    }
    (void)snprintf(text, sizeof text,
                   "# data points: %" PRIu64 ", rejected: %" PRIu64 ", rows: %" PRIu64
                   "; nothing was stored\n",
                   result->points.count, result->points.rejected, result->accepted);
    bytes_put_text(&body, text);
    respond(conn, (struct http_answer){.status = status, .type = text_type}, &body);
}

static void written(void *ctx, const struct ingest_result *result)
{
    struct http_conn *conn = ctx;
    unsigned status = http_status_of(result->code);
    char retry[32] = "";

    http_report_result(conn, result);
    conn->write.ingest = NULL;
    if (result->code == ERR_OK) {
        (http_otlp_is_try(conn->request.route) ? respond_tried : respond_stored)(conn, result);
        return;
    }
    if (status >= HTTP_STATUS_INTERNAL_SERVER_ERROR) {
        status = HTTP_STATUS_SERVICE_UNAVAILABLE;
        (void)snprintf(retry, sizeof retry, "Retry-After: %" PRIu32 "\r\n",
                       result->retry_s > 0 ? result->retry_s : 1);
    }
    respond_error(conn, conn->request.route, status, retry, result->text);
}

/* ---- Routes -------------------------------------------------------------------------------- */

static void metrics_begin(struct http_conn *conn)
{
    const struct http_prometheus *said = &conn->request.prometheus;
    char database[HTTP_URL_MAX + 1];
    struct ingest_options options = {.is_json = said->is_json,
                                     .is_dry_run = http_otlp_is_try(conn->request.route)};

    if (!http_prometheus_find_database(conn, database))
        return;
    if (said->other_type && !said->is_json)
        http_refuse(conn, HTTP_STATUS_UNSUPPORTED_MEDIA_TYPE,
                    "Content-Type: only application/x-protobuf and application/json are supported, "
                    "and gRPC is not");
    else
        http_prometheus_begin_samples(conn, database, &options, written);
}

static void metrics_end(struct http_conn *conn)
{
    http_prometheus_end_samples(conn, written);
}

/* An exporter that has timed out sends its request again, and the copies would slow each other down
 * until none finishes in time. A client that has only shut down its sending side looks the same, so
 * it gets a response. */
void http_otlp_check_wait(struct http_conn *conn, uint64_t waited_ms)
{
    const struct http_handlers *handlers = &conn->server->handlers;
    const struct http_route *route = conn->request.route;
    char why[ERR_DETAIL_MAX] = "", text[REASON_MAX];

    if (waited_ms < SLOW_MS || conn->write.ingest == NULL || route->end != metrics_end)
        return;
    if (handlers->ready(handlers->ctx, why, sizeof why) == ERR_OK) {
        if (conn_now_side(&conn->conn) == CONN_NOW_THERE)
            return;
        (void)snprintf(why, sizeof why, "send smaller batches, or raise the exporter's timeout");
    }
    (void)snprintf(text, sizeof text,
                   "the request was canceled after %" PRIu64 " s, and may be stored in part: %s",
                   waited_ms / 1000, why);
    if (conn_now_side(&conn->conn) != CONN_NOW_THERE && !http_otlp_is_try(route)) {
        metric_add(METRIC_OTLP_FAILED, 1);
        log_every(LOG_MS, LOG_WARN, "otlp: an exporter has disconnected, so %s", text);
        http_report_exporter(conn, text);
    }
    http_write_reset(conn);
    respond_error(conn, route, HTTP_STATUS_SERVICE_UNAVAILABLE, "Retry-After: 1\r\n", text);
}

static void other_signal(struct http_conn *conn)
{
    respond_error(conn, conn->request.route, HTTP_STATUS_NOT_FOUND, NULL,
                  "Millrace stores only metrics: send logs and traces elsewhere, or set "
                  "OTEL_LOGS_EXPORTER=none and OTEL_TRACES_EXPORTER=none");
}

const struct http_route *http_otlp_route(const char *url)
{
    enum { POST = 1 << HTTP_POST };
    /* Those of Prometheus and of VictoriaMetrics, so that only the host has to change. */
    static const char *const prefixes[] = {"/api/v1/otlp", "/opentelemetry"};
    static const struct http_route routes[] = {
        {"/v1/metrics", POST, metrics_begin, http_write_body, metrics_end, ACCESS_WRITER},
        {TRY_PATH, POST, metrics_begin, http_write_body, metrics_end, ACCESS_WRITER},
        {"/v1/logs", POST, NULL, NULL, other_signal, 0},
        {"/v1/traces", POST, NULL, NULL, other_signal, 0},
    };
    struct slice path = http_prometheus_path(url);

    for (size_t i = 0; i < sizeof prefixes / sizeof *prefixes; i++) {
        size_t size = slice_starts_with(path, prefixes[i]) ? strlen(prefixes[i]) : 0;

        path = (struct slice){path.data + size, path.size - size};
    }
    for (size_t i = 0; i < sizeof routes / sizeof *routes; i++) {
        if (slice_is(path, routes[i].path))
            return &routes[i];
    }
    return NULL;
}
