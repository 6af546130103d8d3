/*
 * http_dashboards.c - /page/dashboards, where the web UI reads and saves dashboards.
 */
#include "node/api/http/http_dashboards.h"

#include "client/common/protocol/dashboard.h"
#include "node/api/http/dashboard_job.h"
#include "node/api/http/http_document.h"
#include "node/api/http/http_internal.h"

void http_dashboards_begin(struct http_conn *conn)
{
    if (conn->parser.method == HTTP_POST)
        (void)http_page_may_change(conn, ACCESS_EDITOR, "a dashboard");
}

void http_dashboards_body(struct http_conn *conn, const char *text, size_t size)
{
    if (conn->request.body_size > DASHBOARD_SIZE_MAX)
        http_refuse(conn, HTTP_STATUS_PAYLOAD_TOO_LARGE, "a dashboard has at most %d KiB; split it",
                    DASHBOARD_SIZE_MAX >> 10);
    else
        http_query_body(conn, text, size);
}

static enum err read_change(const struct http_conn *conn, struct dashboard_request *request)
{
    struct http_document_change change = {.base = 0};
    enum err err = http_document_change(conn, "dashboard", &change);

    request->op = change.drops ? DASHBOARD_DROP : DASHBOARD_PUT;
    request->base = change.base;
    request->body = change.body;
    return err;
}

void http_dashboards_end(struct http_conn *conn)
{
    char name[HTTP_URL_MAX + 1];
    struct dashboard_request request = {.op = DASHBOARD_READ, .name = name};
    struct job *job = NULL;
    uint64_t bytes = 0;
    enum err err = ERR_OK;

    if (!http_parameter(conn, "name", name))
        err = err_set(ERR_INVALID, "parameter name: %% must be followed by two hex digits");
    if (err == ERR_OK && conn->parser.method == HTTP_POST)
        err = read_change(conn, &request);
    if (err == ERR_OK)
        err = dashboard_job_new(&request, &bytes, &job);
    http_document_respond(conn, err, job, bytes);
}
