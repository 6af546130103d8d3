#include "node/api/http/http_webhooks.h"

#include <stdlib.h>

#include "node/api/http/http_internal.h"
#include "node/api/http/webhook_job.h"
#include "node/rules/notify/webhook_form.h"

enum { VERSION_DIGITS_MAX = 18 };

/* The page of every reader lists the webhooks to learn whether it may, which is no action for the
 * audit trail. So only a POST is refused here, and the job refuses a list. */
void http_webhooks_begin(struct http_conn *conn)
{
    if (conn->parser.method == HTTP_POST)
        (void)http_page_may_change(conn, ACCESS_ADMIN, "a webhook");
}

void http_webhooks_body(struct http_conn *conn, const char *text, size_t size)
{
    if (conn->request.body_size > WEBHOOK_FORM_BYTES_MAX)
        http_refuse(conn, HTTP_STATUS_PAYLOAD_TOO_LARGE, "a webhook has at most %d KiB",
                    WEBHOOK_FORM_BYTES_MAX >> 10);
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

/* If the parameter is given, the request is for `op`. */
static enum err read_flag(const struct http_conn *conn, const char *name, enum webhook_op op,
                          struct webhook_request *request)
{
    char text[HTTP_URL_MAX + 1];
    bool is_valid = http_parameter(conn, name, text);

    if (is_valid && text[0] == '\0')
        return ERR_OK;
    if (!is_valid || strcmp(text, "true") != 0 || request->body.size > 0 ||
        request->op != WEBHOOK_OP_PUT)
        return err_set(ERR_INVALID, "expected either drop=true or test=true, and no body");
    request->op = op;
    return ERR_OK;
}

/* There is no default for the base, so that no change overwrites what its sender has not seen. */
static enum err read_post(const struct http_conn *conn, struct webhook_request *request)
{
    char text[HTTP_URL_MAX + 1];

    request->op = WEBHOOK_OP_PUT;
    request->body = bytes_text(&conn->request.query.form);
    if (read_flag(conn, "drop", WEBHOOK_OP_DROP, request) != ERR_OK ||
        read_flag(conn, "test", WEBHOOK_OP_TEST, request) != ERR_OK)
        return ERR_INVALID;
    if (request->op == WEBHOOK_OP_TEST)
        return ERR_OK;
    if (!http_parameter(conn, "base", text) || text[0] == '\0' ||
        strlen(text) > VERSION_DIGITS_MAX || text[strspn(text, "0123456789")] != '\0')
        return err_set(ERR_INVALID, "parameter base: expected the version that the change "
                                    "replaces, or 0 for a new webhook");
    request->base = strtoull(text, NULL, 10);
    return ERR_OK;
}

void http_webhooks_end(struct http_conn *conn)
{
    char name[HTTP_URL_MAX + 1];
    struct webhook_request request = {.op = WEBHOOK_OP_LIST, .name = name};
    struct http_job_reply reply = {
        .type = "application/json", .headers = "Cache-Control: no-store\r\n", .refuse = refuse};
    struct job *job = NULL;
    enum err err = ERR_OK;

    if (!http_parameter(conn, "name", name))
        err = err_set(ERR_INVALID, "parameter name: %% must be followed by two hex digits");
    if (err == ERR_OK && conn->parser.method == HTTP_POST)
        err = read_post(conn, &request);
    if (err == ERR_OK)
        err = webhook_job_new(&request, &reply.bytes, &job);
    if (err == ERR_OK)
        http_job_start(conn, job, &reply);
    else
        refuse(conn, err);
}
