/*
 * http_promql.h - the Prometheus query API, and what http_prometheus.c shares with other routes.
 *
 * Thread   The worker's.
 */
#ifndef NODE_API_HTTP_HTTP_PROMQL_H
#define NODE_API_HTTP_HTTP_PROMQL_H

#include "node/api/http/http_internal.h"
#include "node/query/metric_names/metric_list.h"

/** Find the route for a path from which /prometheus/NAME has been removed. Returns NULL if the path
 * does not belong to this API. */
const struct http_route *http_promql_route(struct slice path);
bool http_promql_is_route(const struct http_route *route);

/** Start a job that writes a whole response of the API. If `err` is an error, respond with that. */
void http_promql_start(struct http_conn *conn, enum err err, struct job *job, uint64_t bytes);

/* ---- http_prometheus.c --------------------------------------------------------------------- */

/** Find the database, and check the sender's permission. Returns false after refusing the
 * request. */
bool http_prometheus_find_database(struct http_conn *conn, char name[NAME_SIZE_MAX + 1]);
/** The rest of begin(), and end(), for a route that writes samples. `done` sends the response. */
void http_prometheus_begin_samples(struct http_conn *conn, char database[HTTP_URL_MAX + 1],
                                   struct ingest_options *options, ingest_done_cb done);
void http_prometheus_end_samples(struct http_conn *conn, ingest_done_cb done);

/** The begin() of a route that reads. It checks the database, the policy and the permission. */
void http_prometheus_read_begin(struct http_conn *conn);
/** Return the scope of a request that has passed these checks. */
struct metric_scope http_prometheus_scope(const struct http_conn *conn);
/** Append each value of a parameter, followed by a NUL. `name` ends in '='. Errors: ERR_INVALID,
 * ERR_NO_MEMORY. */
MUST_CHECK enum err http_prometheus_values(const struct http_conn *conn, const char *name,
                                           struct bytes *texts);
/** Return the path of a URL without the prefix /prometheus/NAME. */
struct slice http_prometheus_path(const char *url);
/** Fail with ERR_INVALID if the body names another database or policy than the URL. */
MUST_CHECK enum err http_prometheus_check_form(const struct http_conn *conn);

#endif
