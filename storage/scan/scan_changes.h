/*
 * scan_changes.h - finds the tables and series that have rows in the sources of a query for
 * changes.
 *
 * store_snapshot() has selected the sources by their log indexes. A reader that keeps up polls
 * several times a second, so the cost here must not depend on the size of the catalog. It follows
 * either the series of those sources or those that the reader selects, whichever are fewer.
 *
 * Thread   The scan's.
 */
#ifndef STORAGE_SCAN_SCAN_CHANGES_H
#define STORAGE_SCAN_SCAN_CHANGES_H

#include "storage/scan/scan_match.h"

/**
 * List the tables that may have rows in the query's range of time. No row is decoded. The result
 * has the tag "table", and these fields:
 *
 *     values               unsigned: an estimate of the values, at least 1
 *     time_min, time_max   integers: all those rows are in this range, both ends inclusive
 *
 * Errors  those of `batch`, segment_hold() and scan_check(); ERR_CORRUPT, ERR_NO_MEMORY
 */
MUST_CHECK enum err scan_changes_tables(const struct snapshot *snapshot, const struct query *query,
                                        const struct scan_limits *limits, scan_batch_cb batch,
                                        void *arg);

/** As scan_match_find(), but it may omit series that have no row in the loaded snapshot. */
MUST_CHECK enum err scan_changes_match(const struct snapshot *snapshot, const struct query *query,
                                       const struct scan_limits *limits,
                                       struct scan_match *ret_match);

#endif
