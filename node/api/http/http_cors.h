/*
 * http_cors.h - what web pages of other origins may do.
 *
 * Thread   The worker's.
 */
#ifndef NODE_API_HTTP_HTTP_CORS_H
#define NODE_API_HTTP_HTTP_CORS_H

#include <stdbool.h>

struct http_conn;

/** Whether pages may read responses at the request's path. */
bool http_cors_is_open(const struct http_conn *conn);
/** Headers for any response to the request, each with \r\n. Static; "": none. */
const char *http_cors_headers(const struct http_conn *conn);
/** Why the request of a page is refused, after its key was checked. Static; NULL: it is not. */
const char *http_cors_objection(const struct http_conn *conn);

#endif
