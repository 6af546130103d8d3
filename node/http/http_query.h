/*
 * http_query.h - /query as InfluxDB 1.x has it: parameters, status and form of the answer.
 *
 * A parameter in the body counts before one in the URL.
 *
 * Memory   A URL of up to 64 KiB, a form of up to 256 KiB, the text and the answer belong to the
 *          request, and are counted (hold() of struct http_site) until it is over.
 * Thread   The worker's.
 */
#ifndef NODE_HTTP_HTTP_QUERY_H
#define NODE_HTTP_HTTP_QUERY_H

#include "storage/base/bytes.h"

struct http_conn;

/** A part of the current request. */
struct http_query {
    struct bytes url;        /* Owned: all of a URL that is longer than others may be. */
    struct bytes form;       /* Owned: the body. */
    struct bytes text;       /* Owned: q, decoded. */
    struct influxql *query;  /* Owned; NULL: the request is not complete. */
    struct query_task *task; /* Owned. */
    uint64_t counted;        /* Bytes that are counted for all of these. */
    /* By the headers Accept, Content-Type and User-Agent. */
    bool wants_csv, is_multipart, from_browser;
};

/** Take a part of a URL that exceeds HTTP_URL_MAX, or refuse the request. */
void http_query_long_url(struct http_conn *conn, const char *text, size_t size);
/** Note what a header says, if it matters here. */
void http_query_header(struct http_query *query, const char *field, const char *value);
void http_query_body(struct http_conn *conn, const char *text, size_t size);
void http_query_end(struct http_conn *conn);
/** Drop the current query, if there is one. */
void http_query_reset(struct http_conn *conn);

#endif
