/*
 * compact_order.h - what a seal's order changes in the manifest: merges, clean segments, drops.
 *
 * The same log has the same effect on every replica, whether or not the replica has made the
 * segments that an order names (compactions.h).
 *
 * Thread    The one that runs the seal, in the pool.
 */
#ifndef STORAGE_COMPACTION_COMPACT_ORDER_H
#define STORAGE_COMPACTION_COMPACT_ORDER_H

#include "storage/block/seal_order.h"
#include "storage/compaction/manifest.h"
#include "storage/compaction/seal_parts.h"

/**
 * Note the order's compactions in the manifest. A compaction is passed over if its inputs are not
 * all there, or may not be merged (RUNS in compact_plan.h).
 *
 * index   the log index of the order
 * rules   one for each database
 * Errors  ERR_NO_MEMORY
 */
MUST_CHECK enum err compact_order_take(struct manifest *manifest, struct seal_order order,
                                       uint64_t index, const struct seal_rule *rules);

/**
 * Raise the clean index of the segments that the order names. A segment is passed over if it is not
 * in the line-up (manifest.h), is clean up to there already, or if the new clean index is not below
 * the order's own log index.
 *
 * index      the log index of the order
 * ret_taken  what was changed, up to SEAL_CLEANS_MAX
 * Errors     ERR_NO_MEMORY
 */
MUST_CHECK enum err compact_order_clean(struct manifest *manifest, struct seal_order order,
                                        uint64_t index, struct seal_clean *ret_taken,
                                        uint32_t *ret_count);

/**
 * Remove the segments without rows to keep from the manifest: those that the rules drop, and the
 * order's empty segments, as far as they are in the line-up. The inputs of a merged segment that is
 * not made yet are removed together, once none of them has rows to keep.
 *
 * ret_dropped  the numbers of removed segments that have files, ascending: free() it
 * Errors       ERR_NO_MEMORY
 */
MUST_CHECK enum err compact_order_drop(struct manifest *manifest, struct seal_order order,
                                       const struct seal_rule *rules, uint64_t **ret_dropped,
                                       uint32_t *ret_count);

#endif
