/*
 * influxql_centers.h - says what the center of each uplink keeps of the rows that a statement
 * removes, and how to delete them there.
 *
 *     each policy that the statement names --> its uplinks, and its cutoff --> their destinations
 *
 * An uplink forwards only the rows that a delete removes here. Its center thus keeps those before
 * the cutoff of retention and pruning, and those that the site has lost. It keeps all if the uplink
 * ignores deletes, or if the policy is dropped. The policies come from the statement and not from
 * the schema, which forgets a table once its last row has expired.
 *
 * Each uplink gets a finding. The command (influxql_remedy.h) is another warning if it fits into
 * one, and EXPLAIN returns it in a series of its own (client/common/protocol/explain.h).
 *
 * Order    The cutoff only grows, so a delete is examined after it has run: the command then covers
 *          every row that expired before it. A drop removes the marks, so it is examined before.
 * Errors   They become findings, and never fail the statement.
 * Thread   The job's.
 */
#ifndef NODE_ROLLUPS_COMPUTE_INFLUXQL_CENTERS_H
#define NODE_ROLLUPS_COMPUTE_INFLUXQL_CENTERS_H

#include "node/query/influxql/plan/influxql_from.h"
#include "node/rollups/compute/influxql_findings.h"

/** To initialize it, zero it and set the first members. They are borrowed until the end. */
struct influxql_centers {
    struct influxql_findings *findings;
    struct influxql_unread *unread; /* The search to use. Nobody else may use it meanwhile. */
    /* The rows of a delete that is neither local nor pruning. Both are NULL for a drop. */
    const struct influxql_from *from;
    const struct influxql_where *where;

    /* The remaining members are private. */
    enum { CENTERS_IDLE, CENTERS_LISTING, CENTERS_READING } state;
    uint32_t policy, reader; /* Indexes into the site's policies and the search's readers. */
    struct bytes message;
    struct influxql_center *first, *last; /* Owned: what EXPLAIN has yet to show. */
};

/** Examine the uplinks like a job, until it returns JOB_DONE. */
enum job_next influxql_centers_step(struct influxql_centers *centers);
/** Report the task's error in place of the remaining uplinks. The next step returns JOB_DONE. */
void influxql_centers_fail(struct influxql_centers *centers);

/** Write the next series of an EXPLAIN, and return JOB_MORE, or JOB_DONE if there is none. */
enum job_next influxql_centers_show(struct influxql_centers *centers);

void influxql_centers_fini(struct influxql_centers *centers, struct job_env *env);

#endif
