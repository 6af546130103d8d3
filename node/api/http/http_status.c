/*
 * http_status.c - response statuses: their names, and which one a failed write gets.
 *
 * Agents drop a batch after most 4xx statuses and retry it after any 5xx. So an error that can go
 * away by itself must be a 5xx, and one that cannot must be a 4xx. docs/write/line-protocol.md
 * lists what each agent does with each status.
 */
#include "node/api/http/http_internal.h"

/* llhttp has only identifiers for statuses, such as NOT_FOUND. */
static const struct status_names {
    unsigned status;
    const char *reason, *code;
} names[] = {
    {HTTP_STATUS_NO_CONTENT, "No Content", "ok"},
    {HTTP_STATUS_OK, "OK", "ok"},
    {HTTP_STATUS_BAD_REQUEST, "Bad Request", "invalid"},
    {HTTP_STATUS_UNAUTHORIZED, "Unauthorized", "unauthorized"},
    {HTTP_STATUS_FORBIDDEN, "Forbidden", "forbidden"},
    {HTTP_STATUS_NOT_FOUND, "Not Found", "not found"},
    {HTTP_STATUS_METHOD_NOT_ALLOWED, "Method Not Allowed", "method not allowed"},
    {HTTP_STATUS_CONFLICT, "Conflict", "conflict"},
    {HTTP_STATUS_PAYLOAD_TOO_LARGE, "Payload Too Large", "request too large"},
    {HTTP_STATUS_URI_TOO_LONG, "URI Too Long", "invalid"},
    {HTTP_STATUS_UNSUPPORTED_MEDIA_TYPE, "Unsupported Media Type", "invalid"},
    {HTTP_STATUS_EXPECTATION_FAILED, "Expectation Failed", "invalid"},
    {HTTP_STATUS_UNPROCESSABLE_ENTITY, "Unprocessable Entity", "unprocessable entity"},
    {HTTP_STATUS_TOO_MANY_REQUESTS, "Too Many Requests", "too many requests"},
    {HTTP_STATUS_REQUEST_HEADER_FIELDS_TOO_LARGE, "Request Header Fields Too Large", "invalid"},
    {HTTP_STATUS_INTERNAL_SERVER_ERROR, "Internal Server Error", "internal error"},
    {HTTP_STATUS_NOT_IMPLEMENTED, "Not Implemented", "invalid"},
    {HTTP_STATUS_SERVICE_UNAVAILABLE, "Service Unavailable", "unavailable"},
    {0, "", "invalid"},
};

static const struct status_names *names_of(unsigned status)
{
    const struct status_names *found = names;

    while (found->status != 0 && found->status != status)
        found++;
    return found;
}

const char *http_status_reason(unsigned status)
{
    return names_of(status)->reason;
}

const char *http_status_code(unsigned status)
{
    return names_of(status)->code;
}

/* There is no default case, so that the compiler forces a decision for every new error code. */
unsigned http_status_of(enum err code)
{
    switch (code) {
    case ERR_OK:
        return HTTP_STATUS_NO_CONTENT;
    case ERR_INVALID:
    case ERR_TYPE_CONFLICT:
    case ERR_LIMIT:
    case ERR_TOO_OLD:
        return HTTP_STATUS_BAD_REQUEST;
    case ERR_DENIED:
        return HTTP_STATUS_FORBIDDEN;
    case ERR_NOT_FOUND:
        return HTTP_STATUS_NOT_FOUND;
    case ERR_TOO_LARGE:
        return HTTP_STATUS_PAYLOAD_TOO_LARGE;
    case ERR_BUSY:
    case ERR_UNAVAILABLE:
    case ERR_NOT_LEADER:
    case ERR_TIMEOUT:
    case ERR_CANCELED:
    case ERR_DISK_FULL:
    case ERR_NO_MEMORY:
    case ERR_NO_FILES:
    case ERR_IO:
    case ERR_VERSION:
        return HTTP_STATUS_SERVICE_UNAVAILABLE;
    case ERR_END:
    case ERR_CORRUPT:
    case ERR_SEQUENCE:
    case ERR_COUNT:
        break;
    }
    return HTTP_STATUS_INTERNAL_SERVER_ERROR;
}
