/*
 * scan_load.h - make sources of the groups of a snapshot's segments, before rows are scanned.
 *
 * MEMORY    One source for each group of the query's table, and one directory at a time.
 * Thread    The scan's. Blocks on the disk for directories that are not in the cache.
 */
#ifndef STORAGE_SCAN_SCAN_LOAD_H
#define STORAGE_SCAN_SCAN_LOAD_H

#include "storage/scan/scan.h"

/**
 * Once for a snapshot. After an error it can only be freed.
 *
 * query    that of store_snapshot(); NULL: all tables
 * Errors   those of segment_hold() and scan_check()
 */
MUST_CHECK enum err scan_load(struct snapshot *snapshot, const struct query *query,
                              const struct scan_limits *limits);

#endif
