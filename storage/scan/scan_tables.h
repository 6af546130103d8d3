/*
 * scan_tables.h - computes an aggregate of several tables (struct query_tables) in one scan.
 *
 * A query for each of hundreds of small tables would spend its time on messages, snapshots and
 * searches of the catalog. Here those happen once. Each table that has matching series is then
 * scanned as if it were alone, with only its own groups of the segments. The scans share buffers
 * that read ahead in those (segment_ahead.h).
 *
 * Memory   That of one table's scan and its aggregate, besides the result, and an eighth of
 *          limits->memory_bytes for the buffers.
 * Thread   The scan's.
 */
#ifndef STORAGE_SCAN_SCAN_TABLES_H
#define STORAGE_SCAN_SCAN_TABLES_H

#include "storage/scan/scan.h"

struct segment_ahead; /* storage/segment/segment_ahead.h */

/** Whether a query names several tables, and is not the copy for one of them. */
static inline bool scan_tables_are_several(const struct query *query)
{
    return query->tables.names.size > 0 && query->tables.ids == NULL;
}

/** As scan_aggregate(), for such a query. The snapshot has the groups of all tables. */
MUST_CHECK enum err scan_tables_aggregate(const struct snapshot *snapshot,
                                          const struct query *query,
                                          const struct scan_limits *limits, struct aggregate *into);

/** As scan_aggregate_found(), for a query of one table that computes no formulas. `ahead` may be
 * NULL. */
MUST_CHECK enum err scan_aggregate_table(const struct snapshot *snapshot, const struct query *query,
                                         const struct scan_limits *limits,
                                         struct segment_ahead *ahead, struct aggregate *into,
                                         struct last_found *found);

#endif
