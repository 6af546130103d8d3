/*
 * http_alarms.h - the callbacks (struct http_route) of /page/alarms and /page/alarms/preview.
 *
 * Thread   The worker's.
 */
#ifndef NODE_API_HTTP_HTTP_ALARMS_H
#define NODE_API_HTTP_HTTP_ALARMS_H

#include <stddef.h>

struct http_conn;

void http_alarms_begin(struct http_conn *conn);
void http_alarms_body(struct http_conn *conn, const char *text, size_t size);
void http_alarms_end(struct http_conn *conn);
void http_alarms_preview(struct http_conn *conn);

#endif
