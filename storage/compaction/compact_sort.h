/*
 * compact_sort.h - sort a shard's segments by database and window, for the planner.
 *
 * A plan follows every seal, on the worker. The segments of one database are mostly in the order of
 * their windows already, and this sort then takes linear time.
 *
 * Thread    Any; it works on its arguments alone.
 */
#ifndef STORAGE_COMPACTION_COMPACT_SORT_H
#define STORAGE_COMPACTION_COMPACT_SORT_H

#include "storage/compaction/compact_plan.h"

/** Fill `ret_order` with the places of all segments, by database, by the start and the end of the
 * window, and by place. It and `scratch` have `count` elements. ERR_NO_MEMORY. */
MUST_CHECK enum err compact_sort(const struct compact_segment *segments, uint32_t count,
                                 uint32_t *scratch, uint32_t *ret_order);

#endif
