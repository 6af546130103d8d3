/*
 * http_report.h - reports the writes that were not stored as they came (node/worker/port_flows.h).
 *
 * Every response to a write passes through http_answer(), which calls this module. So a new way to
 * refuse a write is reported without further code. The sender gets a response, so each report is
 * a warning. Two kinds of responses are left out: those that the sender retries, and those to
 * unauthenticated clients, who must not be able to write into the status.
 *
 * Thread   The worker's.
 */
#ifndef NODE_API_HTTP_HTTP_REPORT_H
#define NODE_API_HTTP_HTTP_REPORT_H

#include "node/api/http/http_internal.h"

/** Report a response to the current request, if that is a write and the response is an error or has
 * a `problem`. */
void http_report_response(const struct http_conn *conn, const struct http_answer *response);
/** Report an OTLP exporter that no such response covers: it has reached no route, or has left. */
void http_report_exporter(const struct http_conn *conn, const char *problem);

#endif
