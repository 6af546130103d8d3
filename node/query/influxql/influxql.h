/*
 * influxql.h - the job that runs an InfluxQL query, from its text to its response.
 *
 * No statement runs unless all of them parse and the client has the permissions for all. After the
 * first statement that fails, the others report "not executed". README.md describes the stages.
 *
 * Each SELECT has a snapshot of its own. If the text starts with WITH SNAPSHOT, all its statements
 * share one. They must be SELECTs without INTO, and only the first can restart with a new snapshot.
 *
 * ERRORS   Before any result is written, the job itself can fail: with ERR_INVALID if the text does
 *          not parse, with ERR_DENIED, or with a transient error. Other errors are reported in the
 *          result of their statement. That result then has no rows or, if rows were already sent,
 *          the response is `broken`.
 * Memory   A reading statement that finds no memory frees all that it holds, and restarts.
 * Thread   One at a time.
 */
#ifndef NODE_QUERY_INFLUXQL_INFLUXQL_H
#define NODE_QUERY_INFLUXQL_INFLUXQL_H

#include "node/query/influxql/output/influxql_response.h"
#include "storage/catalog/pattern.h"

struct job;

/** The limit for the text of a query, in bytes. It grows with memory.limit. */
size_t influxql_size_max(void);

struct influxql_request {
    struct slice text;
    struct slice params; /* JSON, or empty. */
    /* The defaults for statements that name none. They may be empty. */
    struct slice database, policy;
    char zone[64]; /* The zone of a SELECT without tz(); "" is UTC. */
    struct influxql_style style;
    /* Static: the reason why changes are refused, or NULL if they are allowed. */
    const char *read_only;
    /* If the text is one statement that can be resumed, end each piece with its place
     * (influxql_place.h). The form must write whole rows that do not depend on earlier ones. */
    bool has_places;
    struct slice place; /* With `has_places`: the place at which to resume, or empty. */
};

/** Create the job, which copies the request. ERR_INVALID, ERR_NO_MEMORY. */
MUST_CHECK enum err influxql_new(const struct influxql_request *request, struct job **ret_job);
/** The bytes that influxql_new() allocates for a request. */
uint64_t influxql_bytes(const struct influxql_request *request);

#endif
