/*
 * http_dashboards.c - /page/dashboards, where the web UI reads and saves dashboards.
 */
#include "node/api/http/http_dashboards.h"

#include <stdlib.h>

#include "client/common/protocol/dashboard.h"
#include "node/api/http/dashboard_job.h"
#include "node/api/http/http_internal.h"

enum { VERSION_DIGITS_MAX = 18 };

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

static void refuse(struct http_conn *conn, enum err err)
{
    http_route_error(conn, err == ERR_SEQUENCE ? HTTP_STATUS_CONFLICT : http_status_of(err), NULL,
                     err_detail());
}

/* There is no default for the base, so that no change overwrites what its sender has not seen. */
static enum err read_change(const struct http_conn *conn, struct dashboard_request *request)
{
    char text[HTTP_URL_MAX + 1];

    if (!http_parameter(conn, "base", text) || text[0] == '\0' ||
        strlen(text) > VERSION_DIGITS_MAX || text[strspn(text, "0123456789")] != '\0')
        return err_set(ERR_INVALID, "parameter base: expected the version that the change "
                                    "replaces, or 0 for a new dashboard");
    request->base = strtoull(text, NULL, 10);
    request->body = bytes_text(&conn->request.query.form);
    if (!http_parameter(conn, "drop", text) ||
        (text[0] != '\0' && (strcmp(text, "true") != 0 || request->body.size > 0)))
        return err_set(ERR_INVALID, "parameter drop: expected true, and no body");
    request->op = text[0] == '\0' ? DASHBOARD_PUT : DASHBOARD_DROP;
    return ERR_OK;
}

void http_dashboards_end(struct http_conn *conn)
{
    char name[HTTP_URL_MAX + 1];
    struct dashboard_request request = {.op = DASHBOARD_READ, .name = name};
    struct http_job_reply reply = {
        .type = "application/json", .headers = "Cache-Control: no-store\r\n", .refuse = refuse};
    struct job *job = NULL;
    enum err err = ERR_OK;

    if (!http_parameter(conn, "name", name))
        err = err_set(ERR_INVALID, "parameter name: %% must be followed by two hex digits");
    if (err == ERR_OK && conn->parser.method == HTTP_POST)
        err = read_change(conn, &request);
    if (err == ERR_OK)
        err = dashboard_job_new(&request, &reply.bytes, &job);
    if (err == ERR_OK)
        http_job_start(conn, job, &reply);
    else
        refuse(conn, err);
}
