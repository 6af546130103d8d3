/*
 * http_prometheus.c - the Prometheus routes /api/v1/write, /api/v1/read and /federate.
 *
 *     /api/v1/write                      database `default`
 *     /api/v1/write?db=NAME              database NAME
 *     /prometheus/NAME/api/v1/write      database NAME, whatever the parameter says
 *     /api/v1/prom/write?db=NAME         as in InfluxDB 1.x; likewise /api/v1/prom/read
 *
 * On each of them, the parameter rp selects a retention policy.
 *
 * Statuses are chosen as in http_status.c. They never include 429, because Prometheus would drop
 * its batch. Errors are plain text, since they end up in the senders' logs.
 */
#include <inttypes.h>
#include <stdio.h>
#include <strings.h>

#include "node/api/http/http_database.h"
#include "node/api/http/http_form.h"
#include "node/api/http/http_internal.h"
#include "node/api/http/http_promql.h"
#include "node/api/http/http_report.h"
#include "node/query/remote_storage/federate.h"
#include "node/query/remote_storage/remote_read.h"

#define PREFIX        "/prometheus/"
#define INFLUXDB      "/api/v1/prom/"
#define PROTOBUF      "application/x-protobuf"
#define MESSAGE_1     "prometheus.WriteRequest"
#define MESSAGE_2     "io.prometheus.write.v2.Request"
#define WRITTEN(what) "X-Prometheus-Remote-Write-" what "-Written: "

static const char text_type[] = "text/plain; charset=utf-8";

/* ---- The request --------------------------------------------------------------------------- */

static bool is_word(const char *text, const char *word)
{
    return strcspn(text, "\"; \t") == strlen(word) && strncasecmp(text, word, strlen(word)) == 0;
}

void http_prometheus_header(struct http_prometheus *said, const char *field, const char *value)
{
    const char *message;

    if (strcasecmp(field, "Content-Encoding") == 0) {
        said->is_snappy = strcasecmp(value, "snappy") == 0;
        said->is_zstd = strcasecmp(value, "zstd") == 0;
    }
    if (strcasecmp(field, "User-Agent") == 0) {
        said->is_old = strncmp(value, "Prometheus/2.", 13) == 0;
        said->is_otlp = strstr(value, "OTLP") != NULL;
    }
    if (strcasecmp(field, "Accept") == 0)
        said->takes_utf8 = strstr(value, "escaping=allow-utf-8") != NULL;
    if (strcasecmp(field, "Content-Type") != 0)
        return;
    said->is_json = is_word(value, "application/json");
    said->other_type = !is_word(value, PROTOBUF);
    message = said->other_type ? NULL : strcasestr(value, "proto=");
    if (message == NULL)
        return;
    message += strlen("proto=");
    message += *message == '"';
    said->is_second = is_word(message, MESSAGE_2);
    said->other_type = !said->is_second && !is_word(message, MESSAGE_1);
}

/* Whether the path is one of those of InfluxDB 1.x, which also take the parameter rp. */
static bool is_influxdb_path(const char *path)
{
    return strncmp(path, INFLUXDB, strlen(INFLUXDB)) == 0;
}

/* Return the NAME of /prometheus/NAME/... without decoding it. If the URL has none, the result is
 * an empty slice at its start. */
static struct slice name_in(const char *url)
{
    if (strncmp(url, PREFIX, strlen(PREFIX)) != 0)
        return (struct slice){url, 0};
    return (struct slice){url + strlen(PREFIX), strcspn(url + strlen(PREFIX), "/?")};
}

struct slice http_prometheus_path(const char *url)
{
    struct slice name = name_in(url);

    return (struct slice){name.data + name.size, strcspn(name.data + name.size, "?")};
}

static bool decode_name(const struct http_request *request, char name[NAME_SIZE_MAX + 1])
{
    struct slice path = name_in(request->url);

    if (!http_form_decode(path.size > 0 ? path : http_form_find(http_url_form(request), "db"), name,
                          NAME_SIZE_MAX + 1))
        return false;
    /* In a path, a plus sign does not stand for a space, so restore it. */
    for (size_t from = 0, to = 0; from < path.size; from += path.data[from] == '%' ? 3 : 1, to++) {
        if (path.data[from] == '+')
            name[to] = '+';
    }
    for (const char *at = name; *at != '\0'; at++) {
        if ((unsigned char)*at < 0x20 || *at == 0x7f)
            return false;
    }
    if (name[0] == '\0')
        memcpy(name, "default", sizeof "default");
    return true;
}

bool http_prometheus_find_database(struct http_conn *conn, char name[NAME_SIZE_MAX + 1])
{
    if (decode_name(&conn->request, name))
        return http_access_allows(conn, conn->request.route->roles,
                                  (struct slice){name, strlen(name)});
    http_refuse(conn, HTTP_STATUS_BAD_REQUEST,
                "the database name exceeds %d bytes, or contains a control character or a %% "
                "without two hex digits",
                NAME_SIZE_MAX);
    return false;
}

/* A body without a Content-Encoding is taken for Snappy. Returns false after refusing the
 * request. */
static bool check_encoding(struct http_conn *conn)
{
    const struct http_request *request = &conn->request;

    if (!request->is_gzip && (!request->other_coding || request->prometheus.is_snappy))
        return true;
    http_refuse(conn, HTTP_STATUS_UNSUPPORTED_MEDIA_TYPE,
                "Content-Encoding: only snappy is supported");
    return false;
}

/* ---- Remote write -------------------------------------------------------------------------- */

static void written(void *ctx, const struct ingest_result *result)
{
    struct http_conn *conn = ctx;
    char headers[256], retry[32] = "", text[2 * ERR_DETAIL_MAX] = "", line[sizeof text + 1];
    struct http_answer response = {.type = text_type, .headers = headers};
    /* After a failure, it is unknown which rows the shards have, so both are lower bounds. */
    uint64_t samples =
        result->accepted > result->points.rows ? result->accepted - result->points.rows : 0;
    uint64_t histograms =
        result->code == ERR_OK ? result->points.count - result->points.rejected : 0;

    http_report_result(conn, result);
    conn->write.ingest = NULL;
    if (result->code != ERR_OK) {
        response.status = http_status_of(result->code);
        (void)snprintf(text, sizeof text, "%s", result->text);
    } else if (result->error_count > 0) {
        response.status = HTTP_STATUS_BAD_REQUEST;
        (void)snprintf(text, sizeof text,
                       "series %" PRIu32 " \"%s\": %s; samples rejected: %" PRIu64
                       ", stored: %" PRIu64,
                       result->errors->line, result->errors->original, result->errors->text,
                       result->rejected, result->accepted);
    } else {
        response.status = HTTP_STATUS_NO_CONTENT;
        response.type = NULL;
        response.at_once = true;
    }
    if (response.status == HTTP_STATUS_SERVICE_UNAVAILABLE)
        (void)snprintf(retry, sizeof retry, "Retry-After: %" PRIu32 "\r\n",
                       result->retry_s > 0 ? result->retry_s : 1);
    (void)snprintf(headers, sizeof headers, "%s%s%" PRIu64 "\r\n%s%" PRIu64 "\r\n%s0\r\n", retry,
                   WRITTEN("Samples"), samples, WRITTEN("Histograms"), histograms,
                   WRITTEN("Exemplars"));
    response.problem = text[0] != '\0' ? text : result->warning;
    if (text[0] != '\0')
        response.body = (struct slice){line, (size_t)snprintf(line, sizeof line, "%s\n", text)};
    http_answer(conn, &response);
}

void http_prometheus_begin_samples(struct http_conn *conn, char database[HTTP_URL_MAX + 1],
                                   struct ingest_options *options, ingest_done_cb done)
{
    const struct http_handlers *handlers = &conn->server->handlers;
    enum err err;

    http_access_note_write(conn);
    options->database = database;
    options->allowance = conn->seat;
    options->writer = &conn->writer;
    err = http_database_resolve(conn, database);
    options->held_ms = http_database_held_ms(conn);
    if (err == ERR_OK && handlers->check_settings != NULL)
        err = handlers->check_settings(handlers->ctx);
    if (err == ERR_OK)
        err = handlers->begin_samples(handlers->ingest, options, done, conn, &conn->write.ingest);
    if (err == ERR_END)
        http_route_hold(conn);
    else if (err != ERR_OK)
        err_save(&conn->write.failed, err);
}

void http_prometheus_end_samples(struct http_conn *conn, ingest_done_cb done)
{
    struct ingest_result result = {.code = conn->write.failed.code};

    if (conn->write.ingest != NULL) {
        http_write_end(conn);
        return;
    }
    memcpy(result.text, conn->write.failed.detail, sizeof result.text);
    done(conn, &result);
}

static void write_begin(struct http_conn *conn)
{
    char database[HTTP_URL_MAX + 1];
    struct ingest_options options = {.remote_write_version =
                                         conn->request.prometheus.is_second ? 2 : 1};

    if (!http_prometheus_find_database(conn, database) || !check_encoding(conn))
        return;
    if (conn->request.prometheus.other_type)
        http_refuse(conn, HTTP_STATUS_UNSUPPORTED_MEDIA_TYPE,
                    "Content-Type: only " PROTOBUF " is supported, with proto=" MESSAGE_1
                    " or " MESSAGE_2 "; send line protocol to /write");
    else
        http_prometheus_begin_samples(conn, database, &options, written);
}

static void write_end(struct http_conn *conn)
{
    http_prometheus_end_samples(conn, written);
}

/* ---- Reading ------------------------------------------------------------------------------- */

static void refuse_read(struct http_conn *conn, enum err err)
{
    struct http_answer response = {.status = http_status_of(err), .type = text_type};
    char text[ERR_DETAIL_MAX + 1];

    if (response.status == HTTP_STATUS_SERVICE_UNAVAILABLE)
        response.headers = "Retry-After: 1\r\n";
    (void)snprintf(text, sizeof text, "%s\n", err_detail());
    response.body = (struct slice){text, strlen(text)};
    http_answer(conn, &response);
}

static bool decode_policy(const struct http_request *request, char policy[NAME_SIZE_MAX + 1])
{
    return http_form_decode(http_form_find(http_url_form(request), "rp"), policy,
                            NAME_SIZE_MAX + 1);
}

void http_prometheus_read_begin(struct http_conn *conn)
{
    char database[NAME_SIZE_MAX + 1], policy[NAME_SIZE_MAX + 1];
    const struct http_handlers *handlers = &conn->server->handlers;

    if (handlers->check_settings != NULL && handlers->check_settings(handlers->ctx) != ERR_OK)
        http_refuse(conn, HTTP_STATUS_SERVICE_UNAVAILABLE, "%s", err_detail());
    else if (http_prometheus_find_database(conn, database) && check_encoding(conn) &&
             !decode_policy(&conn->request, policy))
        http_refuse(conn, HTTP_STATUS_BAD_REQUEST,
                    "parameter rp is longer than %d bytes or is not correctly percent-encoded",
                    NAME_SIZE_MAX);
}

struct metric_scope http_prometheus_scope(const struct http_conn *conn)
{
    const char *tables = conn->server->options.plain_tables;
    struct metric_scope scope = {.plain_tables = tables != NULL ? tables : "",
                                 .classic = conn->request.prometheus.is_old,
                                 .escapes = conn->request.prometheus.is_old};

    (void)decode_name(&conn->request,
                      scope.database); /* http_prometheus_read_begin() has checked both. */
    (void)decode_policy(&conn->request, scope.policy);
    return scope;
}

/* Permissions are checked before the body is read, so the body cannot choose what is read. */
enum err http_prometheus_check_form(const struct http_conn *conn)
{
    struct metric_scope scope = http_prometheus_scope(conn);
    char text[NAME_SIZE_MAX + 1];
    const char *name = NULL;

    if (name_in(conn->request.url).size == 0 &&
        (!http_query_parameter(conn, "db", text, sizeof text) ||
         (text[0] != '\0' && strcmp(text, scope.database) != 0)))
        name = "db";
    else if (http_promql_is_route(conn->request.route) &&
             (!http_query_parameter(conn, "rp", text, sizeof text) ||
              (text[0] != '\0' && strcmp(text, scope.policy) != 0)))
        name = "rp";
    return name == NULL
               ? ERR_OK
               : err_set(ERR_INVALID,
                         "the parameter %s has no effect in the body: put it in the URL", name);
}

/* Start the job, or respond with `err` if it could not be created. */
static void start(struct http_conn *conn, enum err err, struct job *job,
                  struct http_job_reply reply)
{
    char consistency[HTTP_URL_MAX + 1];

    (void)http_parameter(conn, "consistency", consistency);
    reply.consistency = strcmp(consistency, "any") == 0            ? QUERY_ANY
                        : strcmp(consistency, "linearizable") == 0 ? QUERY_LINEARIZABLE
                                                                   : QUERY_LEADER;
    reply.refuse = refuse_read;
    if (err == ERR_OK)
        http_job_start(conn, job, &reply);
    else
        refuse_read(conn, err);
}

static void read_end(struct http_conn *conn)
{
    struct metric_scope scope = http_prometheus_scope(conn);
    struct http_job_reply reply = {.type = PROTOBUF};
    struct job *job = NULL;
    bool streamed = false;
    enum err err = remote_read_new(&scope, bytes_slice(&conn->request.query.form), &streamed,
                                   &reply.bytes, &job);

    if (streamed)
        reply.type = "application/x-streamed-protobuf; proto=prometheus.ChunkedReadResponse";
    else
        reply.headers = "Content-Encoding: snappy\r\n";
    start(conn, err, job, reply);
}

/* Append each value of a form's parameter, followed by a NUL. The whole pair is decoded before it
 * is compared, because a name such as match[] may be encoded too. */
static enum err find_values(struct slice form, const char *name, struct bytes *texts)
{
    for (size_t at = 0, size; at < form.size; at += size + 1) {
        const char *end = memchr(form.data + at, '&', form.size - at);
        size_t kept = 0;
        char *text;

        size = end != NULL ? (size_t)(end - form.data) - at : form.size - at;
        text = (char *)bytes_add(texts, size + 1);
        if (text == NULL)
            return err_set(ERR_NO_MEMORY, "no memory for a query");
        if (!http_form_decode((struct slice){form.data + at, size}, text, size + 1))
            return err_set(ERR_INVALID,
                           "a parameter contains a NUL, or a %% without two hex digits");
        if (strncmp(text, name, strlen(name)) == 0) {
            kept = strlen(text) - strlen(name) + 1;
            memmove(text, text + strlen(name), kept);
        }
        texts->size -= size + 1 - kept;
    }
    return ERR_OK;
}

enum err http_prometheus_values(const struct http_conn *conn, const char *name, struct bytes *texts)
{
    enum err err = find_values(http_url_form(&conn->request), name, texts);

    return err == ERR_OK ? find_values(bytes_slice(&conn->request.query.form), name, texts) : err;
}

static void federate_end(struct http_conn *conn)
{
    struct metric_scope scope = http_prometheus_scope(conn);
    struct http_job_reply reply = {.type = "text/plain; version=0.0.4; charset=utf-8"};
    struct bytes texts = {0};
    struct job *job = NULL;
    enum err err = http_prometheus_values(conn, "match[]=", &texts);

    scope.escapes = !conn->request.prometheus.takes_utf8;
    if (err == ERR_OK)
        err = http_prometheus_check_form(conn);
    if (err == ERR_OK)
        err = federate_new(&scope, bytes_slice(&texts), &reply.bytes, &job);
    bytes_fini(&texts);
    start(conn, err, job, reply);
}

/* ---- Routes --------------------------------------------------------------------------------- */

const struct http_route *http_prometheus_route(const char *url)
{
    enum { GET = 1 << HTTP_GET, POST = 1 << HTTP_POST };
    static const struct http_route routes[] = {
        {"/api/v1/write", POST, write_begin, http_write_body, write_end, ACCESS_WRITER},
        {"/api/v1/read", POST, http_prometheus_read_begin, http_query_body, read_end,
         ACCESS_READER},
        {INFLUXDB "write", POST, write_begin, http_write_body, write_end, ACCESS_WRITER},
        {INFLUXDB "read", POST, http_prometheus_read_begin, http_query_body, read_end,
         ACCESS_READER},
        {"/federate", GET | POST, http_prometheus_read_begin, http_query_body, federate_end,
         ACCESS_READER},
    };
    struct slice path = http_prometheus_path(url);

    if (path.data != url && is_influxdb_path(path.data))
        return NULL; /* These routes take their database only from the parameter. */
    for (size_t i = 0; i < sizeof routes / sizeof *routes; i++) {
        if (slice_equal(path, (struct slice){routes[i].path, strlen(routes[i].path)}))
            return &routes[i];
    }
    return http_promql_route(path);
}
