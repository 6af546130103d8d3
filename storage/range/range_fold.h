/*
 * range_fold.h - PromQL's aggregations across series, step by step, in parts that can be merged.
 *
 *     shard 0: series --add--> fold --parts--.
 *     shard 1: series --add--> fold --parts--+--merge--> fold --results--> series
 *
 * A part has these planes (range_row.h):
 *
 *     sum                     the sum and its rounding error (range_sum.h)
 *     avg                     those two, the count, and the sum times 2^-64, in case it overflows
 *     count, min, max, group  the result so far
 *     topk, bottomk           the values of a series, at the steps where it is among the chosen
 *
 * Sums are compensated, so the order of series and shards affects at most the last bit, unless
 * terms cancel by more than 16 digits. topk and bottomk choose NaN last, and among equal values the
 * series whose labels sort first.
 *
 * Errors   Those of the account; ERR_NO_MEMORY. Afterward the fold can only be freed.
 * Thread   One at a time.
 */
#ifndef STORAGE_RANGE_RANGE_FOLD_H
#define STORAGE_RANGE_RANGE_FOLD_H

#include "storage/query/query.h"
#include "storage/range/range_memory.h"

/* The numbers are part of the protocol: append only. */
enum range_aggregation {
    RANGE_FOLD_NONE = 0, /* Each series by itself, without a fold. */
    RANGE_FOLD_SUM = 1,
    RANGE_FOLD_AVG = 2,
    RANGE_FOLD_COUNT = 3,
    RANGE_FOLD_MIN = 4,
    RANGE_FOLD_MAX = 5,
    RANGE_FOLD_GROUP = 6,
    RANGE_FOLD_TOPK = 7,
    RANGE_FOLD_BOTTOMK = 8,
    RANGE_FOLD_END
};

struct range_fold;

/** Takes encoded labels and planes, which are borrowed for the call. An error ends the walk. */
typedef enum err (*range_fold_cb)(void *arg, struct slice labels, const double *planes);

/** How many planes a part has. */
uint32_t range_fold_planes(uint32_t aggregation);

/** Make an empty fold for the `range`, `group_by` and `but` of a query. Both arguments are borrowed
 * until the fold is freed. */
MUST_CHECK enum err range_fold_new(const struct query *query, struct range_memory *memory,
                                   struct range_fold **ret_fold);
void range_fold_free(struct range_fold *fold); /* NULL is allowed. */

/** Add a series, of which `count` steps have a value. topk and bottomk take all its encoded labels;
 * the others only those of its group (range_labels_keep()). */
MUST_CHECK enum err range_fold_add(struct range_fold *fold, struct slice labels,
                                   const double *values, uint32_t count);
/** Add a part of another fold for the same query. */
MUST_CHECK enum err range_fold_merge(struct range_fold *fold, struct slice labels,
                                     const double *planes);

/** Hand out all parts. Afterward the fold can only be freed. */
MUST_CHECK enum err range_fold_parts(struct range_fold *fold, range_fold_cb take, void *arg);
/** Hand out all results, which have one plane. Afterward the fold can only be freed. */
MUST_CHECK enum err range_fold_results(struct range_fold *fold, range_fold_cb take, void *arg);

#endif
