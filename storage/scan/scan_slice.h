/*
 * scan_slice.h - the next page of a shard's rows, sorted by group, then time, then series.
 *
 * Rows are stored by series and time, so this order needs a sort. Reading all rows for each page
 * would take quadratic time. A slice therefore finds its place in the sorted series
 * (catalog_order.h), and reads only about as much as it returns, in two nested steps:
 *
 *     batch    takes the next groups, as many as should fill the slice
 *     window   takes as much time of a batch as should fill the slice, by the sizes of the sources
 *                  '--> scan_regions --> scan_top_n
 *
 * Batches and windows grow while they yield too few rows. Their sizes affect only the cost, and
 * never which rows are returned or their order. A slice needs nothing from the previous one but its
 * last row, so each may come from a different replica. On the same replica, it reuses the series
 * that the previous one matched.
 *
 * Planning windows costs something for each source, and a head can have thousands. A query for the
 * last rows of a few series therefore first tries the time of the newest blocks alone.
 *
 * Memory   Twice limits->memory_bytes, as for an aggregate, and up to 40 bytes for each series.
 * Thread   The scan's.
 */
#ifndef STORAGE_SCAN_SCAN_SLICE_H
#define STORAGE_SCAN_SCAN_SLICE_H

#include "storage/scan/scan.h"

/** Execute a query with slice.on. The caller owns `ret_rows` (enum order_column), which is empty if
 * there are no more rows. ret_next->series is QUERY_PLACE_END if no rows follow, and otherwise 0.
 * The errors are those of scan_found(). */
MUST_CHECK enum err scan_slice(const struct snapshot *snapshot, const struct query *query,
                               const struct scan_limits *limits, struct columns *ret_rows,
                               struct query_place *ret_next);

#endif
