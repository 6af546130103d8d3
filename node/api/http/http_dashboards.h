/*
 * http_dashboards.h - the callbacks (struct http_route) of /page/dashboards.
 *
 * Thread   The worker's.
 */
#ifndef NODE_API_HTTP_HTTP_DASHBOARDS_H
#define NODE_API_HTTP_HTTP_DASHBOARDS_H

#include <stddef.h>

struct http_conn;

void http_dashboards_begin(struct http_conn *conn);
void http_dashboards_body(struct http_conn *conn, const char *text, size_t size);
void http_dashboards_end(struct http_conn *conn);

#endif
