/*
 * queries.h - runs the queries of a dashboard beside the writes, and measures them.
 *
 * The kinds of query take turns, and each chooses its series at random. They are due at the rate of
 * plan.queries, from the first acknowledged row on. Their latency counts from the time at which
 * they were due, so a stall shows in every query that it delayed.
 *
 * Limits   At most QUERIES_READERS_MAX queries run at once, each on a client and a thread of its
 *          own.
 * Errors   A query that fails is counted, and the run goes on. So is one that has waited for a
 *          reader for a second when the run ends.
 * Thread   The main one calls both functions. The readers only read the run.
 */
#ifndef LOADGEN_QUERIES_H
#define LOADGEN_QUERIES_H

#include "loadgen/run.h"

enum { QUERIES_READERS_MAX = 8 };

struct queries;

/** Connect the readers, which wait until run->gate is unlocked. Returns NULL if the plan has no
 * queries. What cannot be started is counted as an error in `found`, which is zeroed, and is
 * borrowed until queries_stop(). */
struct queries *queries_start(struct run *run, struct result_queries *found);
/** Wait for the queries that are running, complete `found`, and free `queries`, or accept NULL. */
void queries_stop(struct queries *queries);

/** The storage for the texts of a query. */
struct queries_texts {
    struct workload_tag tags[WORKLOAD_TAGS_MAX];
    struct millrace_condition where[2];
    const char *field;
    char field_buffer[16];
};

/** Make query number `number`, for a run that has written `rows` rows up to the time `newest_ns`.
 * It borrows from `texts`. */
struct millrace_query queries_make(const struct workload *workload, uint64_t number, uint64_t rows,
                                   int64_t newest_ns, struct queries_texts *texts);

#endif
