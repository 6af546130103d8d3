/*
 * http_query.c - the /query endpoint of InfluxDB 1.x: its parameters, statuses and formats.
 *
 * A parameter in the body takes precedence over one in the URL.
 *
 * Memory  A long URL and the form belong to the request, and are counted through hold() of struct
 *         http_site until it ends. Their limits follow from influxql_size_max().
 */
#include <stdlib.h>
#include <strings.h>

#include "node/api/http/http_form.h"
#include "node/api/http/http_internal.h"
#include "node/query/core/job.h"
#include "node/query/influxql/influxql.h"
#include "node/query/influxql/output/influxql_items.h"
#include "node/query/influxql/output/influxql_text.h"

#define ITEMS_TYPE "application/vnd.millrace.items"

enum {
    LONG_URL_MAX = 1024 * 1024, /* As in InfluxDB. */
    ANONYMOUS_FORM_MAX = 16 * 1024,
    CHUNK_ROWS = 10000,
};

/* Account for the URL and the form. Errors: ERR_BUSY, ERR_NO_MEMORY. */
static enum err count_memory(struct http_conn *conn)
{
    struct http_query *own = &conn->request.query;
    uint64_t bytes = own->url.capacity + own->form.capacity;

    if (own->url.failed || own->form.failed)
        return err_set(ERR_NO_MEMORY, "no memory for a query");
    return conn->server->handlers.site->hold(&own->counted, bytes);
}

/* ---- The request --------------------------------------------------------------------------- */

static void keep(struct http_conn *conn, struct bytes *kept, const char *text, size_t size)
{
    bytes_put(kept, text, size);
    if (count_memory(conn) != ERR_OK)
        http_refuse(conn, HTTP_STATUS_SERVICE_UNAVAILABLE, "%s", err_detail());
}

void http_query_long_url(struct http_conn *conn, const char *text, size_t size)
{
    struct http_request *request = &conn->request;
    struct bytes *url = &request->query.url;
    size_t most = 2 * influxql_size_max() < LONG_URL_MAX ? 2 * influxql_size_max() : LONG_URL_MAX;

    if (url->size == 0) {
        http_url_drop_host(request);
        if (http_route_find(conn)->body != http_query_body) {
            http_refuse(conn, HTTP_STATUS_URI_TOO_LONG, "the URL exceeds %d bytes", HTTP_URL_MAX);
            return;
        }
        bytes_put(url, request->url, strlen(request->url));
    }
    if (url->size + size > most)
        http_refuse(conn, HTTP_STATUS_URI_TOO_LONG,
                    "the URL exceeds %zu bytes: send q in the body of a POST, or, " PATTERN_ADVICE,
                    most);
    else
        keep(conn, url, text, size);
}

static bool is_type(const char *value, const char *type)
{
    return strcspn(value, ",; ") == strlen(type) && strncasecmp(value, type, strlen(type)) == 0;
}

void http_query_header(struct http_query *query, const char *field, const char *value)
{
    if (strcasecmp(field, "Accept") == 0) {
        query->wants_csv = is_type(value, "text/csv") || is_type(value, "application/csv");
        query->wants_items = is_type(value, ITEMS_TYPE);
    } else if (strcasecmp(field, "Content-Type") == 0) {
        query->is_multipart = is_type(value, "multipart/form-data");
    }
}

/* Some clients send their token in the form. So a small form of a client that is not yet
 * authenticated is read before the permission is checked. */
bool http_query_awaits_token(struct http_conn *conn)
{
    struct http_request *request = &conn->request;

    request->query.awaits_token =
        request->route->end == http_query_end && conn->server->handlers.judge != NULL &&
        request->key.kind == ACCESS_NOBODY && !request->from_page && !request->is_gzip &&
        (conn->parser.flags & F_CONTENT_LENGTH) != 0 &&
        conn->parser.content_length <= ANONYMOUS_FORM_MAX;
    return request->query.awaits_token;
}

void http_query_body(struct http_conn *conn, const char *text, size_t size)
{
    struct bytes *form = &conn->request.query.form;
    size_t most = 3 * influxql_size_max(); /* Percent-encoding can triple the size of the text. */

    if (form->size + size > most)
        http_refuse(
            conn, HTTP_STATUS_PAYLOAD_TOO_LARGE,
            "the form exceeds %zu bytes: split it into several requests, or, " PATTERN_ADVICE,
            most);
    else
        keep(conn, form, text, size);
}

bool http_query_parameter(const struct http_conn *conn, const char *name, char *text,
                          size_t capacity)
{
    const struct http_query *own = &conn->request.query;
    struct slice form = {(const char *)own->form.data, own->form.size};
    struct slice value =
        own->is_multipart ? http_form_find_part(form, name) : http_form_find(form, name);

    if (value.data == NULL)
        return http_form_decode(http_form_find(http_url_form(&conn->request), name), text,
                                capacity);
    if (!own->is_multipart)
        return http_form_decode(value, text, capacity);
    text[0] = '\0';
    if (value.size >= capacity || memchr(value.data, 0, value.size) != NULL)
        return false;
    memcpy(text, value.data, value.size);
    text[value.size] = '\0';
    return true;
}

static bool says(const struct http_conn *conn, const char *name, const char *value)
{
    char text[16];

    return http_query_parameter(conn, name, text, sizeof text) && strcmp(text, value) == 0;
}

/* As in InfluxDB, an invalid chunk size selects the default. */
static uint32_t chunk_rows(const struct http_conn *conn)
{
    char text[10], *end;
    long rows;

    (void)http_query_parameter(conn, "chunk_size", text, sizeof text);
    rows = strtol(text, &end, 10);
    return rows > 0 && *end == '\0' ? (uint32_t)rows : CHUNK_ROWS;
}

/* As in InfluxDB, an unknown unit selects nanoseconds. 0 stands for RFC 3339. */
static int64_t epoch_ns(const struct http_conn *conn)
{
    static const struct {
        const char *name;
        int64_t ns;
    } units[] = {{"", 0},           {"ms", 1000000},    {"u", 1000},
                 {"s", 1000000000}, {"m", 60000000000}, {"h", 3600000000000},
                 {"rfc3339", 0}};

    for (size_t i = 0; i < sizeof units / sizeof *units; i++) {
        if (says(conn, "epoch", units[i].name))
            return units[i].ns;
    }
    return 1;
}

static struct influxql_style style_of(const struct http_conn *conn)
{
    return (struct influxql_style){
        .form = conn->request.query.wants_csv ? &influxql_text_csv : &influxql_text_json,
        .pretty = says(conn, "pretty", "true"),
        .chunk_rows = says(conn, "chunked", "true") ? chunk_rows(conn) : 0,
        .epoch_ns = epoch_ns(conn),
    };
}

/* Decode the text parameters of a request into `scratch`. Errors: ERR_INVALID, ERR_NO_MEMORY. */
static enum err read_texts(const struct http_conn *conn, struct bytes *scratch,
                           struct influxql_request *request)
{
    enum { TEXTS = 4 };
    static const char *const names[TEXTS] = {"q", "params", "db", "rp"};
    struct slice *texts[TEXTS] = {&request->text, &request->params, &request->database,
                                  &request->policy};
    size_t left = conn->request.query.form.size + http_url_form(&conn->request).size + TEXTS;
    char *at = (char *)bytes_add(scratch, left);

    if (at == NULL)
        return err_set(ERR_NO_MEMORY, "no memory for a query");
    for (size_t i = 0; i < TEXTS; i++) {
        if (!http_query_parameter(conn, names[i], at, left))
            return err_set(ERR_INVALID,
                           "parameter %s contains a NUL, or a %% without two hex digits", names[i]);
        *texts[i] = (struct slice){at, strlen(at)};
        at += texts[i]->size + 1;
        left -= texts[i]->size + 1;
    }
    if (strspn(request->text.data, " \t\r\n") == request->text.size)
        return err_set(ERR_INVALID, "missing required parameter \"q\"");
    return ERR_OK;
}

/* ---- The response --------------------------------------------------------------------------- */

static const char *type_of(const struct http_conn *conn)
{
    return conn->request.query.wants_csv ? "text/csv" : "application/json";
}

static void refuse(struct http_conn *conn, enum err err)
{
    struct influxql_style style = style_of(conn);
    struct bytes body = {0};
    struct http_answer http = {
        .status = err == ERR_INVALID || err == ERR_LIMIT ? HTTP_STATUS_BAD_REQUEST
                  : err == ERR_DENIED                    ? HTTP_STATUS_FORBIDDEN
                                                         : HTTP_STATUS_SERVICE_UNAVAILABLE,
        .type = type_of(conn),
    };

    influxql_text_refuse(&style, err_detail(), &body);
    if (http.status == HTTP_STATUS_SERVICE_UNAVAILABLE)
        http.headers = "Retry-After: 1\r\n";
    http.body = (struct slice){(const char *)body.data, body.size};
    if (body.failed)
        http_conn_close(conn);
    else
        http_answer(conn, &http);
    bytes_fini(&body);
}

void http_query_end(struct http_conn *conn)
{
    struct influxql_request request = {.style = style_of(conn)};
    struct http_job_reply reply = {
        .type = type_of(conn),
        .refuse = refuse,
        .consistency = says(conn, "consistency", "any")            ? QUERY_ANY
                       : says(conn, "consistency", "linearizable") ? QUERY_LINEARIZABLE
                                                                   : QUERY_LEADER,
    };
    struct bytes scratch = {0};
    struct job *job = NULL;
    enum err err = read_texts(conn, &scratch, &request);

    if (conn->request.query.wants_items) { /* An error of the whole request is still JSON. */
        request.style = (struct influxql_style){.form = &influxql_items_http, .epoch_ns = 1};
        reply.type = ITEMS_TYPE;
    }
    /* The web UI runs queries that others have written, with the permissions of its viewer. */
    if (conn->request.page.from_script) {
        request.read_only = "this statement changes data, and the web UI is read-only; use the CLI";
        if (err == ERR_OK && !http_query_parameter(conn, "tz", request.zone, sizeof request.zone))
            err = err_set(ERR_INVALID, "parameter tz: expected a zone such as Europe/Berlin");
    } else if (conn->parser.method != HTTP_POST && http_link_is_possible(&conn->request.link)) {
        request.read_only = "this statement changes data, and a GET request may come from a link; "
                            "send it by POST";
    }
    if (err == ERR_OK)
        err = influxql_new(&request, &job);
    reply.bytes = influxql_bytes(&request);
    bytes_fini(&scratch);
    if (err == ERR_OK)
        http_job_start(conn, job, &reply);
    else
        refuse(conn, err);
}

void http_query_reset(struct http_conn *conn)
{
    struct http_query *own = &conn->request.query;

    http_job_stop(conn);
    bytes_fini(&own->url);
    bytes_fini(&own->form);
    if (own->counted > 0)
        (void)conn->server->handlers.site->hold(&own->counted, 0);
    *own = (struct http_query){0};
}
