#include "node/api/http/http_document.h"

#include <stdlib.h>

#include "node/api/http/http_internal.h"

enum { DIGITS_MAX = 18 };

bool http_document_number(const struct http_conn *conn, const char *name, uint64_t *ret_number)
{
    char text[HTTP_URL_MAX + 1];

    if (!http_parameter(conn, name, text) || text[0] == '\0' || strlen(text) > DIGITS_MAX ||
        text[strspn(text, "0123456789")] != '\0')
        return false;
    *ret_number = strtoull(text, NULL, 10);
    return true;
}

enum err http_document_flag(const struct http_conn *conn, const char *name, bool *ret_is_set)
{
    char text[HTTP_URL_MAX + 1];

    if (!http_parameter(conn, name, text) ||
        (text[0] != '\0' && (strcmp(text, "true") != 0 || conn->request.query.form.size > 0)))
        return err_set(ERR_INVALID, "parameter %s: expected true, and no body", name);
    *ret_is_set = text[0] != '\0';
    return ERR_OK;
}

enum err http_document_change(const struct http_conn *conn, const char *kind,
                              struct http_document_change *ret_change)
{
    struct http_document_change change = {.body = bytes_text(&conn->request.query.form)};

    if (!http_document_number(conn, "base", &change.base))
        return err_set(ERR_INVALID,
                       "parameter base: expected the version that the change replaces, or 0 for a "
                       "new %s",
                       kind);
    if (http_document_flag(conn, "drop", &change.drops) != ERR_OK)
        return ERR_INVALID;
    *ret_change = change;
    return ERR_OK;
}

static void refuse(struct http_conn *conn, enum err err)
{
    http_route_error(conn, err == ERR_SEQUENCE ? HTTP_STATUS_CONFLICT : http_status_of(err), NULL,
                     err_detail());
}

void http_document_respond(struct http_conn *conn, enum err err, struct job *job, uint64_t bytes)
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
