#include "node/api/http/http_alarms.h"

#include "node/api/http/alarm_job.h"
#include "node/api/http/alarm_preview.h"
#include "node/api/http/http_document.h"
#include "node/api/http/http_internal.h"
#include "node/rules/evaluate/alarm_document.h"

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

static enum err read_change(const struct http_conn *conn, struct alarm_request *request)
{
    struct http_document_change change = {.base = 0};
    enum err err = http_document_change(conn, "alarm", &change);

    request->op = change.drops ? ALARM_DROP : ALARM_PUT;
    request->base = change.base;
    request->body = change.body;
    return err;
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
    http_document_respond(conn, err, job, bytes);
}

void http_alarms_preview(struct http_conn *conn)
{
    uint64_t start_ms = 0, end_ms = 0, bytes = 0;
    struct job *job = NULL;
    enum err err;

    if (http_document_number(conn, "start", &start_ms) &&
        http_document_number(conn, "end", &end_ms) && start_ms <= end_ms && end_ms <= ALARM_MS_MAX)
        err = alarm_preview_new(bytes_text(&conn->request.query.form), (int64_t)start_ms,
                                (int64_t)end_ms, &bytes, &job);
    else
        err = err_set(ERR_INVALID, "parameters start and end: expected whole milliseconds since "
                                   "1970, in ascending order");
    http_document_respond(conn, err, job, bytes);
}
