/*
 * scan.h - executes a query on one shard's snapshot.
 *
 *    scan_match     the series that the query is about
 *    scan_period    for first or last rows: the segments at one end of the time range, then more
 *    scan_regions   regions of series and time, halved until the rows of one fit the memory
 *    scan_decode    the region's blocks, one by one: which of their rows are in it
 *          |
 *          +-- rows of one ----> scan_stream   a segment has them in order --> scan_batch, as
 *          |   segment                         columns
 *          +-- other rows -----> scan_collect  those rows, in memory, by series
 *          |                     scan_merge    in order of time, once each: of two the later one
 *          |                                   wins, field by field --> scan_batch, as columns
 *          +-- last -----------> scan_last     the newest values alone
 *          '-- aggregates -----> scan_overlap  which series need merging; the others go from the
 *                                              decoded columns into the aggregate (aggregate.h)
 *
 * A filter drops series in scan_match, and rows in scan_filter.
 * scan_labels answers what series and tags there are, from scan_match alone.
 *
 * Runs on any thread. The limits bound the memory, whatever the query asks for. With less memory a
 * scan is slower, but its result is the same.
 */
#ifndef STORAGE_SCAN_SCAN_H
#define STORAGE_SCAN_SCAN_H

#include "storage/aggregate/aggregate.h"
#include "storage/base/err.h"
#include "storage/query/columns.h"
#include "storage/query/query.h"
#include "storage/query/scan_limits.h"
#include "storage/snapshot/snapshot.h"

struct last_found; /* storage/last_values/last_cache.h */
struct last_value; /* storage/last_values/last_cache.h */

/** Takes a batch of up to about 1 MiB, borrowed for the call. An error ends the scan. */
typedef enum err (*scan_batch_cb)(void *arg, const struct columns *batch);

/**
 * Add the groups of the snapshot's segments to its sources. Call it once, before scanning rows.
 * After an error, the snapshot can only be freed. Blocks on the disk for directories that are not
 * cached, and holds one directory at a time. The segments of a timeline are left to the scan.
 *
 * query    that of store_snapshot(); NULL: all tables
 * Errors   those of segment_hold() and scan_check()
 */
MUST_CHECK enum err scan_load(struct snapshot *snapshot, const struct query *query,
                              const struct scan_limits *limits);

/* ---- Rows ---------------------------------------------------------------------------------- */

/**
 * Run a query for raw rows or last values. Each batch has a time column, all tags of its series,
 * and the fields that are asked for. Rows come by series, each in order of time. Stops at
 * query->limit rows, or when the query's page is full. *ret_next is where the next page starts.
 *
 * A query for last values also adds the values of each series to `found`, unless that is NULL.
 */
MUST_CHECK enum err scan_found(const struct snapshot *snapshot, const struct query *query,
                               const struct scan_limits *limits, scan_batch_cb batch, void *arg,
                               struct query_place *ret_next, struct last_found *found);

/* ---- Aggregates ---------------------------------------------------------------------------- */

/** Aggregate the rows that the query asks for, and add the results to `into`. */
MUST_CHECK enum err scan_aggregate(const struct snapshot *snapshot, const struct query *query,
                                   const struct scan_limits *limits, struct aggregate *into);

/** As scan_aggregate(). For `last` without windows or filter, `found` gets each series' values. */
MUST_CHECK enum err scan_aggregate_found(const struct snapshot *snapshot, const struct query *query,
                                         const struct scan_limits *limits, struct aggregate *into,
                                         struct last_found *found);

/* The next three are shared with the cache of last values, so that it returns what a scan would. */

/** Find or add the group of a series. ERR_CORRUPT, ERR_LIMIT, ERR_NO_MEMORY. */
MUST_CHECK enum err scan_group_find(const struct catalog_view *view, const struct query *query,
                                    uint32_t id, struct aggregate *into, uint32_t *ret_group);

/** Whether the query skips this value, so that an older one counts. */
bool scan_group_skips(const struct query *query, const struct last_value *value);

/** Add a value to an aggregate of QUERY_LAST. ERR_LIMIT, ERR_NO_MEMORY. */
MUST_CHECK enum err scan_group_add_last(struct aggregate *into, uint32_t group, uint32_t field,
                                        const struct last_value *value);

#endif
