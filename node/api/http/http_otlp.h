/*
 * http_otlp.h - the routes of OpenTelemetry's protocol, OTLP/HTTP.
 *
 *     /v1/metrics                   also /api/v1/otlp/v1/metrics and /opentelemetry/v1/metrics
 *     /v1/metrics/try               stores nothing, and responds with the rows as text
 *     /v1/logs, /v1/traces          say that only metrics are stored
 *
 * The database is chosen as in http_prometheus.c. Responses have the encoding of the request,
 * protobuf or JSON. Rejected points give 200 with `partial_success`. Exporters retry after 503 but
 * not after 500, so every error that may pass is a 503.
 *
 * Thread   The worker's.
 */
#ifndef NODE_API_HTTP_HTTP_OTLP_H
#define NODE_API_HTTP_HTTP_OTLP_H

#include "node/api/http/http_internal.h"

/** Find the route of a URL. NULL: it is none of these. */
const struct http_route *http_otlp_route(const char *url);

/** Respond with an error in a form that an exporter can read, if the request is for one of these
 * routes or is HTTP/2, as gRPC is. Returns false for any other request. */
bool http_otlp_error(struct http_conn *conn, unsigned status, const char *headers,
                     const char *text);

/** Call this regularly while a complete request waits for its response. It ends a slow request for
 * these routes if its client has left, or if the node cannot acknowledge writes. */
void http_otlp_check_wait(struct http_conn *conn, uint64_t waited_ms);
/** Whether a route only shows what it would store. */
bool http_otlp_is_try(const struct http_route *route);

#endif
