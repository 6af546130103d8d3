#include "node/http/http_query.h"

#include <stdlib.h>
#include <strings.h>

#include "node/http/http_form.h"
#include "node/http/http_internal.h"
#include "node/influxql/influxql.h"

enum {
    LONG_URL_MAX = 64 * 1024,
    FORM_MAX = 4 * INFLUXQL_TEXT_MAX, /* A byte of the text may take three. */
    ANSWER_MAX = 16 * 1024 * 1024,    /* No statement begins beyond it. */
    CHUNK_ROWS = 10000,
};

/* ERR_BUSY, ERR_NO_MEMORY. */
static enum err count_memory(struct http_conn *conn)
{
    struct http_query *own = &conn->request.query;
    uint64_t bytes = own->url.capacity + own->form.capacity + own->text.capacity;

    if (own->url.failed || own->form.failed)
        return err_set(ERR_NO_MEMORY, "no memory for a query");
    if (own->query != NULL) /* http_answer() makes a copy. */
        bytes += sizeof *own->query + 2 * own->query->answer.out.capacity;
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

    if (url->size == 0) {
        http_url_drop_host(request);
        if (http_route_find(conn)->end != http_query_end) {
            http_refuse(conn, HTTP_STATUS_URI_TOO_LONG, "the URL has over %d bytes", HTTP_URL_MAX);
            return;
        }
        bytes_put(url, request->url, strlen(request->url));
    }
    if (url->size + size > LONG_URL_MAX)
        http_refuse(conn, HTTP_STATUS_URI_TOO_LONG,
                    "the URL has over %d bytes: send q in the body of a POST", LONG_URL_MAX);
    else
        keep(conn, url, text, size);
}

static bool is_type(const char *value, const char *type)
{
    return strcspn(value, ",; ") == strlen(type) && strncasecmp(value, type, strlen(type)) == 0;
}

void http_query_header(struct http_query *query, const char *field, const char *value)
{
    if (strcasecmp(field, "Accept") == 0)
        query->wants_csv = is_type(value, "text/csv") || is_type(value, "application/csv");
    else if (strcasecmp(field, "Content-Type") == 0)
        query->is_multipart = is_type(value, "multipart/form-data");
    else if (strcasecmp(field, "User-Agent") == 0)
        query->from_browser = strncmp(value, "Mozilla/", 8) == 0;
}

void http_query_body(struct http_conn *conn, const char *text, size_t size)
{
    struct bytes *form = &conn->request.query.form;

    if (form->size + size > FORM_MAX)
        http_refuse(conn, HTTP_STATUS_PAYLOAD_TOO_LARGE,
                    "the form has over %d bytes: send its statements in parts", FORM_MAX);
    else
        keep(conn, form, text, size);
}

static struct slice parameter(const struct http_conn *conn, const char *name)
{
    const struct bytes *form = &conn->request.query.form;
    struct slice value = http_form_find((struct slice){(const char *)form->data, form->size}, name);

    return value.data != NULL ? value : http_form_find(http_url_form(&conn->request), name);
}

static bool is_true(const struct http_conn *conn, const char *name)
{
    return slice_equal(parameter(conn, name), (struct slice){"true", 4});
}

/* As InfluxDB, take the default for what is no size. */
static uint32_t chunk_rows(const struct http_conn *conn)
{
    char text[10], *end;
    long rows;

    (void)http_form_decode(parameter(conn, "chunk_size"), text, sizeof text);
    rows = strtol(text, &end, 10);
    return rows > 0 && *end == '\0' ? (uint32_t)rows : CHUNK_ROWS;
}

/* ERR_INVALID, ERR_DENIED, ERR_NO_MEMORY. */
static enum err begin(struct http_conn *conn)
{
    const struct http_handlers *handlers = &conn->server->handlers;
    struct http_query *own = &conn->request.query;
    struct influxql *query = own->query;
    struct slice q = parameter(conn, "q");
    char *text = (char *)bytes_add(&own->text, q.size + 1);
    enum err err;

    query->answer.csv = own->wants_csv;
    query->answer.pretty = is_true(conn, "pretty");
    query->answer.chunk_rows = is_true(conn, "chunked") ? chunk_rows(conn) : 0;
    if (text == NULL)
        return err_set(ERR_NO_MEMORY, "no memory for a query");
    if (own->is_multipart)
        return err_set(ERR_INVALID, "multipart/form-data is not supported: send a plain form, as "
                                    "curl --data-urlencode q@FILE does");
    if (!http_form_decode(q, text, q.size + 1))
        return err_set(ERR_INVALID, "parameter q has a NUL, or a %% without two digits after it");
    if (!http_form_decode(parameter(conn, "db"), query->database, sizeof query->database))
        return err_set(ERR_INVALID,
                       "parameter db has over %d bytes, a NUL, or a %% without two digits after it",
                       (int)NAME_SIZE_MAX);
    if (text[strspn(text, " \t\r\n")] == '\0')
        return err_set(ERR_INVALID, "missing required parameter \"q\"");
    err = influxql_begin(query, (struct slice){text, strlen(text)});
    if (err != ERR_OK)
        return err;
    /* A link or a picture in any web page makes such a request, and no Origin tells of it. Other
     * clients have to pass: python3-influxdb sends any statement by GET. */
    if (query->changes && own->from_browser && conn->parser.method != HTTP_POST)
        return err_set(ERR_DENIED, "a GET of a browser changes nothing: send a POST");
    own->task = handlers->site->task_new(handlers->ctx, &conn->request.key, query);
    return own->task != NULL ? ERR_OK : err_set(ERR_NO_MEMORY, "no memory for a query");
}

/* ---- The answer ---------------------------------------------------------------------------- */

static enum err step(struct http_conn *conn)
{
    struct http_query *own = &conn->request.query;
    enum err err = conn->server->handlers.site->task_step(own->task);

    if (err == ERR_OK && !own->query->done && own->query->answer.out.size > ANSWER_MAX)
        err = err_set(ERR_LIMIT, "the answer has over %d bytes: send the statements in parts",
                      ANSWER_MAX);
    if (err != ERR_OK && own->query->answer.results == 0)
        return err;
    if (err != ERR_OK) /* The asker has to hear what was done before. */
        influxql_fail(own->query, err_detail());
    return count_memory(conn);
}

static void answer(struct http_conn *conn, enum err err)
{
    struct influxql_answer *made = &conn->request.query.query->answer;
    struct http_answer http = {
        .status = err == ERR_OK        ? HTTP_STATUS_OK
                  : err == ERR_INVALID ? HTTP_STATUS_BAD_REQUEST
                  : err == ERR_DENIED  ? HTTP_STATUS_FORBIDDEN
                                       : HTTP_STATUS_SERVICE_UNAVAILABLE,
        .type = made->csv ? "text/csv" : "application/json",
    };

    if (err != ERR_OK)
        influxql_answer_refuse(made, err_detail());
    if (http.status == HTTP_STATUS_SERVICE_UNAVAILABLE)
        http.headers = "Retry-After: 1\r\n";
    http.body = (struct slice){(const char *)made->out.data, made->out.size};
    if (made->out.failed)
        http_conn_close(conn);
    else
        http_answer(conn, &http);
}

void http_query_end(struct http_conn *conn)
{
    struct http_query *own = &conn->request.query;
    enum err err = ERR_OK;

    if (own->query == NULL) {
        own->query = calloc(1, sizeof *own->query);
        if (own->query == NULL) {
            http_conn_close(conn);
            return;
        }
        err = begin(conn);
    }
    if (err == ERR_OK && !own->query->done) {
        http_route_hold(conn); /* First, since the step may wake the server. */
        err = step(conn);
    }
    if (err != ERR_OK || own->query->done)
        answer(conn, err);
}

void http_query_reset(struct http_conn *conn)
{
    const struct http_site *site = conn->server->handlers.site;
    struct http_query *own = &conn->request.query;

    if (own->task != NULL)
        site->task_free(own->task);
    if (own->query != NULL)
        bytes_fini(&own->query->answer.out);
    free(own->query);
    bytes_fini(&own->url);
    bytes_fini(&own->form);
    bytes_fini(&own->text);
    if (own->counted > 0)
        (void)site->hold(&own->counted, 0);
    *own = (struct http_query){0};
}
