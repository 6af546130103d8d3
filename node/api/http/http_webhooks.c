#include "node/api/http/http_webhooks.h"

#include "node/api/http/http_document.h"
#include "node/api/http/http_internal.h"
#include "node/api/http/webhook_job.h"
#include "node/rules/notify/webhook_form.h"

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

static enum err read_post(const struct http_conn *conn, struct webhook_request *request)
{
    struct http_document_change change = {.base = 0};
    bool tests = false;
    enum err err = http_document_flag(conn, "test", &tests);

    if (err == ERR_OK)
        err = tests ? http_document_flag(conn, "drop", &change.drops)
                    : http_document_change(conn, "webhook", &change);
    if (err == ERR_OK && tests && change.drops)
        err = err_set(ERR_INVALID, "expected either drop=true or test=true");
    request->op = tests ? WEBHOOK_OP_TEST : change.drops ? WEBHOOK_OP_DROP : WEBHOOK_OP_PUT;
    request->base = change.base;
    request->body = change.body;
    return err;
}

void http_webhooks_end(struct http_conn *conn)
{
    char name[HTTP_URL_MAX + 1];
    struct webhook_request request = {.op = WEBHOOK_OP_LIST, .name = name};
    struct job *job = NULL;
    uint64_t bytes = 0;
    enum err err = ERR_OK;

    if (!http_parameter(conn, "name", name))
        err = err_set(ERR_INVALID, "parameter name: %% must be followed by two hex digits");
    if (err == ERR_OK && conn->parser.method == HTTP_POST)
        err = read_post(conn, &request);
    if (err == ERR_OK)
        err = webhook_job_new(&request, &bytes, &job);
    http_document_respond(conn, err, job, bytes);
}
