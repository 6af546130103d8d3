/*
 * http_document.h - what the routes for dashboards, alarms and webhooks have in common.
 *
 *     POST ?base=V              store the body in place of version V, which is 0 if it is new
 *     POST ?base=V&drop=true    drop that version
 *
 * There is no default for the base, so that no change overwrites what its sender has not seen.
 *
 * Thread   The worker's.
 */
#ifndef NODE_API_HTTP_HTTP_DOCUMENT_H
#define NODE_API_HTTP_HTTP_DOCUMENT_H

#include "node/query/core/job.h"

struct http_conn;

struct http_document_change {
    uint64_t base;
    bool drops;
    struct slice body; /* Borrowed until the request ends. */
};

/** Read a parameter that is a whole number. False: it is missing or invalid. */
bool http_document_number(const struct http_conn *conn, const char *name, uint64_t *ret_number);

/** Read a parameter that is either missing, or "true" in a request without a body. ERR_INVALID. */
MUST_CHECK enum err http_document_flag(const struct http_conn *conn, const char *name,
                                       bool *ret_is_set);

/** Read a POST. `kind` is a noun for the error, such as "alarm". ERR_INVALID. */
MUST_CHECK enum err http_document_change(const struct http_conn *conn, const char *kind,
                                         struct http_document_change *ret_change);

/** Respond with the JSON of a job that has allocated `bytes`, or with `err` if that is an error. A
 * conflict of versions, ERR_SEQUENCE, becomes the status 409. */
void http_document_respond(struct http_conn *conn, enum err err, struct job *job, uint64_t bytes);

#endif
