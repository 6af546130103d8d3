/*
 * http_cors.h - what a web page may do from its visitor's browser, which says so with `Origin`.
 *
 *   writes, /ping, /health, /settings   Any page may send them, and read the answer. A browser
 *                                       sends a plain POST without asking, so this adds little.
 *   /query                              Only with access.required, and a token that the page itself
 *                                       shows. A browser adds certificates and Basic passwords to
 *                                       the requests of any page, so they prove nothing.
 *   all else, and the admin port        The browser keeps the answer from the page.
 *
 * Thread   The worker's.
 */
#ifndef NODE_HTTP_HTTP_CORS_H
#define NODE_HTTP_HTTP_CORS_H

#include <stdbool.h>

struct http_conn;

/** Whether pages may read answers at the request's path. */
bool http_cors_is_open(const struct http_conn *conn);
/** Headers for any answer to the request, each with \r\n. Static; "": none. */
const char *http_cors_headers(const struct http_conn *conn);
/** Why the request of a page is refused, after its key was judged. Static; NULL: it is not. */
const char *http_cors_objection(const struct http_conn *conn);

#endif
