/*
 * row_reader.h - streams any number of rows of one table, sorted by group, timestamp and series.
 *
 *     shard 0  | slice | slice | ...  --.      Each shard sorts its rows, and resumes after the
 *     shard 1  | slice | ...          --+-->   last one that it sent (scan_slice.h). The reader
 *     shard 2  | slice | slice | ...  --'      holds one slice of each shard, and merges them.
 *
 * The shards keep no cursor, so any replica can serve the next slice. A row that exists during the
 * whole read is returned exactly once. A row that is written meanwhile is returned once or not at
 * all. The sort order holds in either case.
 *
 * Rows are returned in *runs*: consecutive rows of one group, as the columns that the caller has
 * selected (row_columns.h).
 *
 *     row_reader_new(), row_reader_select(), { row_reader_read() }, row_reader_free()
 *
 * Memory   About half of what the job's account has left at the start, and at most a few MiB for
 *          each shard. Numbering the series of a group adds that of row_series.h.
 * Thread   The job's.
 */
#ifndef NODE_QUERY_CORE_ROW_READER_H
#define NODE_QUERY_CORE_ROW_READER_H

#include "node/query/core/job.h"
#include "node/query/core/row_columns.h"

struct row_reader;

enum row_next {
    ROW_FIRST,   /* The run begins a group. */
    ROW_NEXT,    /* The run continues the same group. */
    ROW_REQUEST, /* env->requests is set. End the step with JOB_REQUEST, then call again. */
    ROW_END,
};

/** Make each series a group of its own, for a caller that needs no order of time across series.
 * Nothing has to be sorted or merged by time then. Series come in the order of all their tags. */
static inline void row_reader_by_series(struct query *query)
{
    query->but = true;
    query->group_count = 0;
}

/**
 * Create a reader.
 *
 * query    Copied; what it points to is borrowed. It gives the table, time range, conditions and:
 *          group_by, but      the groups; `but` without names makes each series a group
 *          limit              the maximum number of rows in each group, or 0 for all
 *          slice.descending   reverses the whole order
 *          slice.bytes        a smaller size of slices than the reader would choose, or 0
 * fields   Borrowed: one or more distinct names, which replace those of the query. A row that has
 *          none of them is skipped, unless there are more than QUERY_FIELDS_MAX.
 * Errors   ERR_LIMIT, ERR_BUSY, ERR_NO_MEMORY
 */
MUST_CHECK enum err row_reader_new(struct job_env *env, const struct query *query,
                                   const char *const *fields, uint32_t field_count,
                                   struct row_reader **ret_reader);
/** Like row_reader_new(), but merge the table's rows from all `databases`, a borrowed list that
 * ends with NULL. Rows with equal series and timestamps come in the order of that list. If
 * `databases` is NULL, the query names the database. */
MUST_CHECK enum err row_reader_new_merged(struct job_env *env, const struct query *query,
                                          const char *const *databases, const char *const *fields,
                                          uint32_t field_count, struct row_reader **ret_reader);
void row_reader_free(struct row_reader *reader, struct job_env *env); /* NULL is allowed. */

/** Skip each series that has a tag other than these, which are sorted and borrowed. Call it before
 * the first row. The shards still count the skipped rows, so under a limit those can displace
 * others. */
void row_reader_restrict(struct row_reader *reader, const struct slice *tags, uint32_t count);

/** The shards that have sent rows so far, as a set in which shard n has the bit n % 64. */
uint64_t row_reader_shards(const struct row_reader *reader);
/** Query only the shards of such a set. Call it before the first read. */
void row_reader_only_shards(struct row_reader *reader, uint64_t shards);

/** Begin after a row that an earlier reader returned, with `given` rows of its group counted
 * against the limit. If that group has more rows, the first run is ROW_NEXT. Call it before the
 * first read. */
void row_reader_resume(struct row_reader *reader, struct slice key, int64_t time_ns,
                       uint64_t given);

/** Choose the columns of the runs, and the most rows in one, which is at least 1. Call it once,
 * before the first read. `columns` is copied. ERR_LIMIT, ERR_BUSY, ERR_NO_MEMORY. */
MUST_CHECK enum err row_reader_select(struct row_reader *reader, struct job_env *env,
                                      const struct row_column *columns, uint32_t count,
                                      uint32_t rows_max);
/**
 * Have each run tell the series of its rows. Those of a group are numbered from 0, in the order of
 * their first rows. Equal tags in merged databases are one series. Call it once, after
 * row_reader_select() and before the first read.
 *
 * state_size   the bytes that the caller keeps for each series: a multiple of 8, which may be 0
 * suffix_size  so many bytes at the end of a sort key do not distinguish series
 * Errors       ERR_LIMIT, ERR_BUSY, ERR_NO_MEMORY
 */
MUST_CHECK enum err row_reader_number_series(struct row_reader *reader, struct job_env *env,
                                             size_t state_size, uint32_t suffix_size);
/** The state of a series of the current run, which is undefined until the caller sets it. It keeps
 * its content while the group lasts, and its address until the next read. */
void *row_reader_series_state(const struct row_reader *reader, uint32_t series);

/**
 * Advance to the next run.
 *
 * ret_run  has at least one row with ROW_FIRST and ROW_NEXT, and is unchanged otherwise. It is
 *          borrowed until the next call.
 * Errors   ERR_LIMIT: a single row is too large, or the numbered series are too many;
 *          ERR_INVALID: a shard's result is malformed; ERR_NO_MEMORY; ERR_BUSY, after which the
 *          call may be repeated
 */
MUST_CHECK enum err row_reader_read(struct row_reader *reader, struct job_env *env,
                                    enum row_next *ret_next, struct row_run *ret_run);
/** The sort key of the series of a row of the current run. It is borrowed like the run. */
struct order_key row_reader_series(const struct row_reader *reader, uint32_t row);
/** All tags of that series, borrowed until the next call of this function or the next read. */
const struct order_tags *row_reader_series_tags(struct row_reader *reader, uint32_t row);

/** The memory of the slices that have arrived, which bounds the rows up to the next request. */
uint64_t row_reader_bytes(const struct row_reader *reader);

/** Skip the rest of the current group. */
void row_reader_skip_group(struct row_reader *reader);
/** Continue with another limit and direction. Reading resumes at the group that follows the current
 * one in the new direction or, after ROW_END, at the start. */
void row_reader_change(struct row_reader *reader, struct job_env *env, uint64_t limit,
                       bool descending);

#endif
