#include "node/api/http/http_alarms.h"

#include <stdlib.h>

#include "node/api/http/alarm_job.h"
#include "node/api/http/alarm_preview.h"
#include "node/api/http/http_internal.h"
#include "node/rules/evaluate/alarm_document.h"

enum { DIGITS_MAX = 18 };

void http_alarms_begin(struct http_conn *conn)
{
    if (conn->parser.method == HTTP_POST)
        (void)http_page_may_change(conn, ACCESS_EDITOR, "an alarm");
}

void http_alarms_body(struct http_conn *conn, const char *text, size_t size)
{
    if (conn->request.body_size > ALARM_DOCUMENT_SIZE_MAX)
        http_refuse(conn, HTTP_STATUS_PAYLOAD_TOO_LARGE, "an alarm has at most %d KiB",
                    ALARM_DOCUMENT_SIZE_MAX >> 10);
    else
        http_query_body(conn, text, size);
}

static void refuse(struct http_conn *conn, enum err err)
{
    http_route_error(conn,
                     err == ERR_SEQUENCE ? HTTP_STATUS_CONFLICT
                     : err == ERR_DENIED ? HTTP_STATUS_FORBIDDEN
                                         : http_status_of(err),
                     NULL, err_detail());
}

static void respond(struct http_conn *conn, enum err err, struct job *job, uint64_t bytes)
{
    struct http_job_reply reply = {.type = "application/json",
                                   .headers = "Cache-Control: no-store\r\n",
                                   .refuse = refuse,
                                   .bytes = bytes};

    if (err == ERR_OK)
        http_job_start(conn, job, &reply);
    else
        refuse(conn, err);
}

static bool read_number(const struct http_conn *conn, const char *name, uint64_t *ret_number)
{
    char text[HTTP_URL_MAX + 1];

    if (!http_parameter(conn, name, text) || text[0] == '\0' || strlen(text) > DIGITS_MAX ||
        text[strspn(text, "0123456789")] != '\0')
        return false;
    *ret_number = strtoull(text, NULL, 10);
    return true;
}

/* There is no default for the base, so that no change overwrites what its sender has not seen. */
static enum err read_change(const struct http_conn *conn, struct alarm_request *request)
{
    char text[HTTP_URL_MAX + 1];

    if (!read_number(conn, "base", &request->base))
        return err_set(ERR_INVALID, "parameter base: expected the version that the change "
                                    "replaces, or 0 for a new alarm");
    request->body = bytes_text(&conn->request.query.form);
    if (!http_parameter(conn, "drop", text) ||
        (text[0] != '\0' && (strcmp(text, "true") != 0 || request->body.size > 0)))
        return err_set(ERR_INVALID, "parameter drop: expected true, and no body");
    request->op = text[0] == '\0' ? ALARM_PUT : ALARM_DROP;
    return ERR_OK;
}

void http_alarms_end(struct http_conn *conn)
{
    char id[HTTP_URL_MAX + 1];
    struct alarm_request request = {.op = ALARM_LIST, .id = id};
    struct job *job = NULL;
    uint64_t bytes = 0;
    enum err err = ERR_OK;

    if (!http_parameter(conn, "id", id))
        err = err_set(ERR_INVALID, "parameter id: %% must be followed by two hex digits");
    if (err == ERR_OK && conn->parser.method == HTTP_POST)
        err = read_change(conn, &request);
    if (err == ERR_OK)
        err = alarm_job_new(&request, &bytes, &job);
    respond(conn, err, job, bytes);
}

void http_alarms_preview(struct http_conn *conn)
{
    uint64_t start_ms = 0, end_ms = 0, bytes = 0;
    struct job *job = NULL;
    enum err err;

    if (read_number(conn, "start", &start_ms) && read_number(conn, "end", &end_ms) &&
        start_ms <= end_ms && end_ms <= ALARM_MS_MAX)
        err = alarm_preview_new(bytes_text(&conn->request.query.form), (int64_t)start_ms,
                                (int64_t)end_ms, &bytes, &job);
    else
        err = err_set(ERR_INVALID, "parameters start and end: expected whole milliseconds since "
                                   "1970, in ascending order");
    respond(conn, err, job, bytes);
}
