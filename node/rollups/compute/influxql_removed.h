/*
 * influxql_removed.h - counts the rows that a statement removes from each of its tables.
 *
 * The shards apply the statement's own condition, so the numbers are exact for the moment at which
 * they are taken. That reads the timestamps of all those rows, with one request for each table.
 * DELETE FIELD counts the rows that have its field. EXPLAIN returns the series "removed":
 *
 *     policy      table_name  rows  oldest                newest                range
 *     plant/year  temp        1440  2026-03-01T00:00:00Z  2026-03-30T23:00:00Z  all times
 *
 * It has six columns and ends with a text, because the CLI of release 0.14.0 takes each six cells
 * of the response for a finding, and prints the last one.
 *
 * A continuous query *clears* the windows that lose rows, and computes them again. Which of them
 * stay empty depends on its result, so its entry is an upper bound, and its range says so: the rows
 * of its target from the first to the last of those windows, that meet the conditions of the delete
 * on the tags that it keeps.
 *
 * Memory   An entry for each table of the schema, and for each that a query clears.
 * Thread   The job's.
 */
#ifndef NODE_ROLLUPS_COMPUTE_INFLUXQL_REMOVED_H
#define NODE_ROLLUPS_COMPUTE_INFLUXQL_REMOVED_H

#include "node/rollups/compute/continuous_query.h"

struct influxql_removed_table {
    const struct job_table *table; /* Borrowed from the schema. NULL if it has not been added. */
    uint64_t rows;
    int64_t oldest_ns, newest_ns; /* They are set only if there are rows. */

    /* The remaining members are private, and describe what a query clears. */
    const struct continuous_query *query; /* Borrowed. NULL if the statement removes the rows. */
    int64_t from_ns, to_ns;
    uint64_t lost_conditions; /* A bit for each operand of AND that does not apply here. */
};

/** A zeroed struct is empty and valid. */
struct influxql_removed {
    const struct influxql_job *with;
    struct influxql_where where;
    /* Owned: one for each table of the schema, and then those that queries clear. */
    struct influxql_removed_table *tables;
    uint32_t count, capacity;
    uint32_t counted; /* The figures of so many of them are known. */

    /* The remaining members are private. */
    bool awaits;
    struct job_request requests[3];
    void *conditions;   /* Owned. The requests point into it. */
    struct arena arena; /* The tables that queries clear, which the schema may lack. */
    uint32_t shown;
    bool has_series;
};

/** Initialize a zeroed struct. A NULL `where` stands for all rows. Without EXPLAIN, only the oldest
 * row of each table is looked for, and `rows` is at most 1. Errors: those of job_memory.h. */
MUST_CHECK enum err influxql_removed_init(struct influxql_removed *removed,
                                          const struct influxql_job *with,
                                          const struct influxql_where *where);
void influxql_removed_fini(struct influxql_removed *removed);

/** Add a table before the first step, unless the schema lacks it. */
void influxql_removed_add(struct influxql_removed *removed, const struct job_table *table);
/** Add what a loaded query clears because of the tables so far, which must all have been counted.
 * The query stays borrowed. Errors: those of job_memory.h. */
MUST_CHECK enum err influxql_removed_add_cleared(struct influxql_removed *removed,
                                                 const struct continuous_query *query);
/** Find the entry of a table. Returns NULL if the schema lacks it. */
struct influxql_removed_table *influxql_removed_find(const struct influxql_removed *removed,
                                                     const char *database, const char *name);

/** If a policy has dead letters that a drop or a shorter retention removes together with their rows
 * (node/worker/dead_letter_retention.h), the storage name of those rows. Otherwise it is empty. */
struct slice influxql_removed_letters_follow(const struct influxql_job *with, struct slice name);

/** Count like a job, until it returns JOB_DONE. Errors: those of influxql_where_put(), and of a
 * shard. */
MUST_CHECK enum err influxql_removed_step(struct influxql_removed *removed,
                                          enum job_next *ret_next);

/** Write a piece of the series, and return JOB_MORE or JOB_DONE. A table that was not counted has
 * nulls, and one without such rows is left out. If none remains, a single row has the range. */
enum job_next influxql_removed_show(struct influxql_removed *removed);

struct influxql_removed_name {
    char text[2 * NAME_SIZE_MAX + 2];
};

/** The name DATABASE/POLICY of the policy with this storage name. */
struct influxql_removed_name influxql_removed_policy(const struct influxql_site *site,
                                                     const char *storage);

#endif
