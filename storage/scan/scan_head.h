/*
 * scan_head.h - select the head blocks that may have rows of a query.
 *
 * The selection reads only the blocks' summaries (head.h). A block of another table, time or series
 * costs a few comparisons, and its entry is neither read nor counted.
 *
 * Thread    The scan's.
 */
#ifndef STORAGE_SCAN_SCAN_HEAD_H
#define STORAGE_SCAN_SCAN_HEAD_H

#include "storage/scan/scan_match.h"

/**
 * Append a source to `sources` for each block that may have rows of the matching series within the
 * query's time range, in log order. The sources borrow their entries from the view. If there is no
 * memory, sources->failed is set.
 */
void scan_head_select(const struct head_view *head, const struct query *query,
                      const struct scan_match *match, struct bytes *sources);

#endif
