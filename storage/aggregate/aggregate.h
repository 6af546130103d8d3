/*
 * aggregate.h - partial aggregates: by group of tag values, window and field; merged over shards.
 *
 *    shard 0: scan --> aggregate --encode--.
 *    shard 1: scan --> aggregate --encode--+--merge--> aggregate --finish--> columns
 *
 *    group (tag values) x window (its start) = row;  row x field = cell (aggregate_cell.h)
 *
 * TYPES    count is unsigned, mean is float, the others keep the field's type. Strings have count,
 *          first and last; booleans also min and max. If a field's type does not have the
 *          aggregate, that is an error if the query names the field; if it asks for all, the field
 *          is left out.
 * SUMS     They are exact, and rounded once at the end. So the result is the same to the bit,
 *          whatever the order of rows, blocks, shards and replicas. If a sum of integers does not
 *          fit into 64 bits, the column becomes float, unless the query has `exact_sums`.
 *          For floats see aggregate_sum.h.
 *          A digest is a sum of unsigned numbers that wraps around instead.
 * NAN      min and max skip NaN unless all values are NaN. Sums and means do not skip it. With the
 *          query's skip_nan it is no value for any aggregate.
 * WINDOWS  They start at multiples of every_ns, also before 1970: -1 is in the window [-every, 0).
 *          The query's origin_ns shifts them.
 *
 * Thread   One at a time for each struct aggregate.
 */
#ifndef STORAGE_AGGREGATE_AGGREGATE_H
#define STORAGE_AGGREGATE_AGGREGATE_H

#include "storage/aggregate/aggregate_cell.h"
#include "storage/base/attrs.h"
#include "storage/base/bytes.h"
#include "storage/base/err.h"
#include "storage/query/columns.h"
#include "storage/query/query.h"

struct aggregate;
struct column_time_stride; /* storage/codec/column_time.h */

/**
 * Make an empty aggregate. It uses the query's agg (not QUERY_RAW), windows, groups, fields,
 * times, skip_nan and limit.
 *
 * query       borrowed until aggregate_free()
 * memory_max  bytes for groups, windows and cells; other functions return ERR_LIMIT above it
 * Errors      ERR_INVALID: agg or every_ns is out of range; ERR_NO_MEMORY
 */
MUST_CHECK enum err aggregate_new(const struct query *query, uint64_t memory_max,
                                  struct aggregate **ret_aggregate);
void aggregate_free(struct aggregate *aggregate); /* NULL is allowed. */

/** Let last values beyond this present_horizon() give way to current ones, in aggregate_part() and
 * aggregate_merge(). Initially none does. */
void aggregate_set_horizon(struct aggregate *aggregate, int64_t horizon_ns);

/** Whether it has no rows. */
bool aggregate_is_empty(const struct aggregate *aggregate);
/** The memory that it takes, which `memory_max` limits. */
uint64_t aggregate_bytes(const struct aggregate *aggregate);
/** Forget all rows. Groups and fields keep their numbers. */
void aggregate_clear(struct aggregate *aggregate);

/** Find or add the group of a series. `tag_values` are its values of the group_by tags, in their
 * order; a missing tag is an empty value. ERR_LIMIT, ERR_NO_MEMORY. */
MUST_CHECK enum err aggregate_group(struct aggregate *aggregate, const struct slice *tag_values,
                                    uint32_t *ret_group);

/** As aggregate_group(), from all tags of the series, sorted by name. Only this one knows `but`. */
MUST_CHECK enum err aggregate_series(struct aggregate *aggregate, const struct key_parts *series,
                                     uint32_t *ret_group);

#define AGGREGATE_SKIP UINT32_MAX /* A field that this aggregate leaves out. */

/**
 * Find or add a field. *ret_field is its number, or AGGREGATE_SKIP.
 *
 * Errors  ERR_TYPE_CONFLICT: it had another type before; ERR_INVALID: the query names the field,
 *         but its type does not have the aggregate; ERR_LIMIT, ERR_NO_MEMORY
 */
MUST_CHECK enum err aggregate_field(struct aggregate *aggregate, struct slice name,
                                    enum field_type type, uint32_t *ret_field);

/* To add rows of a table, call aggregate_begin() with their times, then aggregate_rows() for each
 * series, then aggregate_values() for each field. Blocks are stored by column too, and this is
 * several times faster than adding row by row. */

/** Begin to add rows with these times, which are borrowed until the last aggregate_values(). */
void aggregate_begin(struct aggregate *aggregate, const int64_t *times_ns);
/** Rows `start` to start + rows - 1 belong to one series, and their times ascend. Rows with the
 * same time all count. ERR_LIMIT, ERR_NO_MEMORY. */
MUST_CHECK enum err aggregate_rows(struct aggregate *aggregate, uint32_t group, uint32_t start,
                                   uint32_t rows);
/** Whether adding values reads their times, as for first and last. Otherwise only
 * aggregate_rows() and aggregate_singles() read the times given to aggregate_begin(). */
bool aggregate_needs_times(const struct aggregate *aggregate);
/** In place of aggregate_rows(), for rows at a fixed interval. */
MUST_CHECK enum err aggregate_stride(struct aggregate *aggregate, uint32_t group,
                                     const struct column_time_stride *stride);
/** In place of aggregate_rows(), if each row is of another series: row i is of groups[i]. */
MUST_CHECK enum err aggregate_singles(struct aggregate *aggregate, const uint32_t *groups,
                                      uint32_t rows);
/**
 * Add one field of the rows, as block_read_field() gives it.
 *
 * field    from aggregate_field(), not AGGREGATE_SKIP
 * present  NULL: all rows have the field. `bits` are 0 for rows without it
 * bits     may be NULL for a count, if none of them is a NaN to skip
 * text     the bytes of strings
 * Errors   ERR_LIMIT, ERR_NO_MEMORY. Some of the values may have been added then
 */
MUST_CHECK enum err aggregate_values(struct aggregate *aggregate, uint32_t field,
                                     const uint8_t *present, const uint64_t *bits,
                                     const char *text);

/**
 * Add the aggregate of many values that is already known. They are values of `field` in one group,
 * and all their times are in the window of `time_ns`.
 *
 * part     borrowed; its aggregate is the query's, its type the field's
 * Errors   ERR_LIMIT, ERR_NO_MEMORY
 */
MUST_CHECK enum err aggregate_part(struct aggregate *aggregate, uint32_t group, int64_t time_ns,
                                   uint32_t field, const struct aggregate_cell *part);
/** Whether two times are in the same window. Either may be the earlier one. */
bool aggregate_one_window(const struct aggregate *aggregate, int64_t time_ns, int64_t other_ns);

/** The runs that aggregate_rows() has made since aggregate_begin(), in the order of their rows.
 * Borrowed until the next call of any function. */
const struct aggregate_run *aggregate_runs(const struct aggregate *aggregate, uint32_t *ret_count);

/* The next three functions add results that were computed from packed chunks of a field. The `into`
 * of each simd_run is the cell of one of aggregate_runs(). Errors: ERR_LIMIT, ERR_NO_MEMORY. */

/** Add the sum of each run, divided by 10^form. For sums and means; form is 0 for integers. */
MUST_CHECK enum err aggregate_add_sums(struct aggregate *aggregate, uint32_t field, unsigned form,
                                       const struct simd_run *runs, uint32_t run_count,
                                       const struct column_int_sums *sums);
/** Add the minimum or maximum of each run. Not for strings. */
MUST_CHECK enum err aggregate_add_extremes(struct aggregate *aggregate, uint32_t field,
                                           const struct simd_run *runs, uint32_t run_count,
                                           const uint64_t *bits);
/** Add the values of a chunk in which every row has the field, as aggregate_values() does. Not for
 * strings, first and last. */
MUST_CHECK enum err aggregate_add_values(struct aggregate *aggregate, uint32_t field,
                                         const struct simd_run *runs, uint32_t run_count,
                                         const uint64_t *bits);

/** Append the encoded aggregate. */
void aggregate_encode(const struct aggregate *aggregate, struct bytes *out);
/**
 * Add an encoded aggregate, from untrusted bytes. After an error, part of it may have been added.
 *
 * Errors  ERR_INVALID: damaged, or of another query; ERR_TYPE_CONFLICT, ERR_LIMIT, ERR_NO_MEMORY
 */
MUST_CHECK enum err aggregate_merge(struct aggregate *aggregate, const void *bytes, size_t size);

/** Make the result, with at most query->limit rows, sorted by tags, then time. Its columns are the
 * start of each window, unless there is only one, then the group_by tags, then the fields, in the
 * query's order or else by name, then their times if the query asks for them. */
MUST_CHECK enum err aggregate_finish(struct aggregate *aggregate, struct columns *ret_columns);
/** As aggregate_finish(), for a result that will be neither encoded nor extended. It may have more
 * than COLUMNS_ROWS_MAX rows, if their tags fit the aggregate's limit of memory. */
MUST_CHECK enum err aggregate_finish_large(struct aggregate *aggregate,
                                           struct columns *ret_columns);

/** Whether the query's aggregate leaves out all NaNs, or those that are staleness markers. */
bool aggregate_skips_some(const struct query *query);

#endif
