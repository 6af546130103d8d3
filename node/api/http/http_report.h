/*
 * http_report.h - reports the senders of writes (node/deliveries/deliveries.h), and the writes that
 * were not stored as they came (node/worker/port_flows.h).
 *
 * Every response to a write passes through http_answer(), which calls this module. So a new way to
 * refuse a write is reported without further code. Only the site's own outages are left out,
 * and no text of an unauthenticated client reaches the status.
 *
 * Thread   The worker's.
 */
#ifndef NODE_API_HTTP_HTTP_REPORT_H
#define NODE_API_HTTP_HTTP_REPORT_H

#include "node/api/http/http_internal.h"

/** Note what a write has achieved, before its response. */
void http_report_result(struct http_conn *conn, const struct ingest_result *result);
/** Report a response to the current request, if that is a write. */
void http_report_response(struct http_conn *conn, const struct http_answer *response);
/** Report an OTLP exporter that no such response covers: it has reached no route, or has left. */
void http_report_exporter(const struct http_conn *conn, const char *problem);
/** Report a client that uses gRPC. It never gets to show credentials. */
void http_report_grpc(const struct http_conn *conn);
/** A port that requires TLS has refused these bytes. Report that and return true, if they begin a
 * write. */
bool http_report_plaintext(const struct http_conn *conn, struct slice start);
/** The connection ends, for the cause in err_detail(). Report that if its handshake has failed. */
void http_report_end(const struct http_conn *conn);

#endif
