/*
 * scan.h - answer a query over one shard's snapshot.
 *
 *    scan_match     the series that the query is about
 *    scan_regions   regions of series and time, halved until the rows of one fit the memory
 *    scan_decode    the region's blocks, one by one: which of their rows are in it
 *          |
 *          +-- rows of one ----> scan_stream   a segment has them in order --> scan_batch, as
 *          |   segment                         columns
 *          +-- rows, digest ---> scan_collect  those rows, in memory, by series
 *          |                     scan_merge    in order of time, once each: of two the later one
 *          |                                   wins, field by field --> scan_batch, as columns
 *          +-- last -----------> scan_last     the newest values alone
 *          '-- aggregates -----> scan_overlap  which series need merging; the others go from the
 *                                              decoded columns into the aggregate (aggregate.h)
 *
 * A filter drops series in scan_match, and merged rows in scan_sieve.
 * scan_labels answers what series and tags there are, from scan_match alone.
 *
 * Runs in the pool. The limits bound the memory, whatever the query asks for. With less memory a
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

struct last_found; /* storage/last_values/last_found.h */

/** Takes a batch of up to about 1 MiB, borrowed for the call. An error ends the scan. */
typedef enum err (*scan_batch_cb)(void *arg, const struct columns *batch);

/**
 * Answer a query for raw rows or last values. Each batch has a time column, all tags of its series,
 * and the fields that are asked for. Rows come by series, each in order of time. Stops at
 * query->limit rows.
 */
MUST_CHECK enum err scan_rows(const struct snapshot *snapshot, const struct query *query,
                              const struct scan_limits *limits, scan_batch_cb batch, void *arg);

/** As scan_rows(), but stops when the query's page is full. *ret_next is where the next page
 * starts. */
MUST_CHECK enum err scan_page(const struct snapshot *snapshot, const struct query *query,
                              const struct scan_limits *limits, scan_batch_cb batch, void *arg,
                              struct query_place *ret_next);

/** As scan_page(), for a query for last values. Also adds the values of each series to `found`. */
MUST_CHECK enum err scan_found(const struct snapshot *snapshot, const struct query *query,
                               const struct scan_limits *limits, scan_batch_cb batch, void *arg,
                               struct query_place *ret_next, struct last_found *found);

/** Aggregate the rows that the query asks for, and add the results to `into`. */
MUST_CHECK enum err scan_aggregate(const struct snapshot *snapshot, const struct query *query,
                                   const struct scan_limits *limits, struct aggregate *into);

/** As scan_aggregate(). For `last` without windows or filter, `found` gets each series' values. */
MUST_CHECK enum err scan_aggregate_found(const struct snapshot *snapshot, const struct query *query,
                                         const struct scan_limits *limits, struct aggregate *into,
                                         struct last_found *found);

/**
 * A digest of the contents: the sum over all distinct (series key, time, field, value) of their
 * XXH3-64. It does not depend on the order of blocks, so that equal replicas have equal digests.
 */
MUST_CHECK enum err scan_digest(const struct snapshot *snapshot, const struct scan_limits *limits,
                                uint64_t *ret_digest, uint64_t *ret_rows);

#endif
