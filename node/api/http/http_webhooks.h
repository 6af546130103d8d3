/*
 * http_webhooks.h - the callbacks (struct http_route) of /page/webhooks, where an admin manages
 * webhooks from the web UI.
 *
 *     GET                                  list them
 *     POST ?name=N&base=V                  store the form in the body (webhook_form.h)
 *     POST ?name=N&base=V&drop=true        drop one
 *     POST ?name=N&test=true               send a test alert
 *
 * Secrets are only in the body, since proxies log URLs.
 *
 * Thread   The worker's.
 */
#ifndef NODE_API_HTTP_HTTP_WEBHOOKS_H
#define NODE_API_HTTP_HTTP_WEBHOOKS_H

#include <stddef.h>

struct http_conn;

void http_webhooks_begin(struct http_conn *conn);
void http_webhooks_body(struct http_conn *conn, const char *text, size_t size);
void http_webhooks_end(struct http_conn *conn);

#endif
