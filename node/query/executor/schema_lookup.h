/*
 * schema_lookup.h - finds databases and tables for a job, in this node's replica of the meta group.
 *
 *     any worker --mail--> worker 0 --fresh--> the leader lists its databases, so it is ready
 *         ^                    |               --> it reports its applied index --> we reach it
 *         '------- done() <----'<-----------------------------------------------------'
 *
 * A lookup also takes the fresh path if the replica has entries that are not applied, or has not
 * heard from its leader recently. Waiting lookups share their requests to the leader, and fail
 * after five seconds.
 *
 * The other workers keep their latest small results. They reuse one without any mail while worker 0
 * reports the same applied index, and that it would not take the fresh path.
 *
 * Memory   Databases count in BUDGET_RESULTS; for tables see table_list.h. The latest lists of
 *          tables are cached until the schema changes or their memory is needed.
 * Thread   That of the worker passed to each function.
 */
#ifndef NODE_QUERY_EXECUTOR_SCHEMA_LOOKUP_H
#define NODE_QUERY_EXECUTOR_SCHEMA_LOOKUP_H

#include "node/query/core/job.h"
#include "node/query/executor/table_list.h"

struct worker;

struct schema_lookup {
    struct job_lookup wanted;
    bool local; /* Accept this node's replica, however stale it is. */
    void (*done)(struct schema_lookup *lookup);
    /* The result: */
    struct err_note outcome;
    struct job_database *databases; /* Owned, with their names. */
    uint32_t database_count;
    struct table_list *tables;     /* Reference-counted. NULL if no tables were wanted. */
    struct bytes rollups;          /* A copy of their list, if it was wanted. */
    struct watermarks *watermarks; /* Reference-counted, or NULL. */
    /* Private: */
    struct worker *origin;
    struct schema_lookup *next;
    struct bytes key; /* Identifies what is wanted. Empty: the result is not to be kept. */
    uint64_t applied; /* The index of the meta group at which the tables were copied. */
    uint64_t counted;
    uint64_t since_ns, listed_ns; /* When it began, and when the leader's list arrived. */
};

/** Register the part that serves lookups. ERR_NO_MEMORY. */
MUST_CHECK enum err schema_lookup_open(struct worker *worker);
/** Call this in each turn, after the last entry was appended and before any is written or sent. The
 * other workers thus stop reusing results before this node helps to commit a change. */
void schema_lookup_end_turn(struct worker *worker);

/** Start a lookup, and free its earlier result. done() is called once, possibly before this
 * returns. Until then, the caller must be counted in worker->requests. */
void schema_lookup_start(struct worker *worker, struct schema_lookup *lookup);
/** Free the result. A zeroed lookup is allowed. */
void schema_lookup_clear(struct schema_lookup *lookup);

#endif
