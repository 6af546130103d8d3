/*
 * scan_head.h - select the sources of the head that may have rows of a query.
 *
 * The selection reads the blocks' summaries (head.h), so a block of another table or series costs a
 * few comparisons. Blocks before the query's time are skipped by bisection. Entries are not
 * counted, and are read only if the query has few series and blocks.
 *
 * LAYOUTS   Older blocks may also exist as head segments (head_segment.h). Blocks divide the rows
 *           by time, and segments by series and field, so blocks are cheaper for the last minutes
 *           of many series. The selection estimates both costs and takes the lower one. The result
 *           of the query is the same.
 * Thread    The scan's.
 */
#ifndef STORAGE_SCAN_SCAN_HEAD_H
#define STORAGE_SCAN_SCAN_HEAD_H

#include "storage/scan/scan_match.h"
#include "storage/snapshot/snapshot.h"

/**
 * Append the sources that may have rows of the matching series within the query's time range, in
 * log order: first groups of head segments, then blocks. They borrow from the snapshot.
 *
 * Errors  ERR_NO_MEMORY, also if sources->failed was set before; ERR_CORRUPT
 */
MUST_CHECK enum err scan_head_select(const struct snapshot *snapshot, const struct query *query,
                                     const struct scan_match *match, struct bytes *sources);

#endif
