/*
 * influxql_unread.h - counts how many of the rows that a statement removes have not been read yet.
 *
 *     each shard --> its marks of one kind --> each of their ranges --> the changed tables
 *                                                                       '--> a count of each
 *
 * The figures are estimates. A shard reads whole segments, so it may count rows that were already
 * read. It counts values, so the most frequent field stands in for the rows. Where counting would
 * be slow, the shard's own estimate of the values is used.
 *
 * Thread   The job's.
 */
#ifndef NODE_ROLLUPS_COMPUTE_INFLUXQL_UNREAD_H
#define NODE_ROLLUPS_COMPUTE_INFLUXQL_UNREAD_H

#include "node/query/influxql/plan/influxql_where.h"
#include "storage/block/mark_request.h"

/** The owner of a mark, with figures that are summed over all shards. */
struct influxql_reader {
    char name[MARK_NAME_MAX + 1];
    char target[MARK_TEXT_MAX + 1]; /* The address that an uplink's sender has reported. */
    bool is_reached;             /* The reader repeats the delete, so its rows are not counted. */
    bool has_sender, is_failing; /* It is failing if its sender reports an error. */
    bool has_backlog; /* Some of the rows belong to a backlog that the reader is catching up on. */
    uint64_t lag_ms;
    uint64_t rows;
    int64_t oldest_ns; /* The oldest timestamp among those rows. */
};

/** What to search for. All pointers are borrowed until the search ends. */
struct influxql_unread_scope {
    const struct influxql_job *with;
    const char *policy; /* The storage name of the retention policy. */
    enum mark_kind kind;
    bool is_delete;       /* False for retention and for a drop. */
    uint8_t delete_flags; /* enum removal_flags */
    bool only_lists;      /* Only list the readers, and count no rows. */
    /* The times and the condition of the rows, or NULL for all rows of the policy. */
    const struct influxql_where *where;
    /* Used with `where`. Returns whether rows of a table are removed, and sets *ret_table if the
     * condition has to be applied to it. */
    bool (*has_table)(void *ctx, const char *name, const struct job_table **ret_table);
    void *ctx;
};

/** A search. To initialize it, zero it and set `scope`. */
struct influxql_unread {
    struct influxql_unread_scope scope;
    /* The result is in the next three members. */
    struct influxql_reader readers[MARKS_PER_DATABASE];
    uint32_t count;
    int64_t cutoff_ns; /* The latest of all shards, as in struct mark_response. */

    enum { UNREAD_IDLE, UNREAD_LISTING, UNREAD_TABLES, UNREAD_COUNTING } state;
    uint32_t shard, range, table_at, retries;
    uint64_t began_ns;
    struct bytes message, listed;
    struct mark_response marks; /* The marks in `listed` that have not been examined yet. */
    struct mark_item item;      /* The mark that is being examined. */
    struct influxql_reader *reader;
    struct job_request tables, counts;
    void *conditions; /* Owned. counts.query points into it. */
    char table[NAME_SIZE_MAX + 1];
};

/** Advance the search like a job, until it returns JOB_DONE. After an error, the result is
 * incomplete. */
MUST_CHECK enum err influxql_unread_step(struct influxql_unread *unread, enum job_next *ret_next);
/** Free the memory of a search and zero it. It may be zeroed already. */
void influxql_unread_fini(struct influxql_unread *unread, struct job_env *env);

#endif
