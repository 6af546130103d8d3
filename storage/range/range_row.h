/*
 * range_row.h - a series or a group in a shard's response to a range query.
 *
 * The response is a batch of columns with two string fields: "labels" (range_labels.h) and "steps".
 *
 *     steps    a bitmap of the steps that have a value, (steps + 7) / 8 bytes, low bit first;
 *              then for each plane, the little-endian floats of these steps
 *
 * A series has one plane, its values. A partial aggregate may have more (range_fold.h). In memory,
 * the planes are adjacent, and the first has the staleness marker where a step has no value.
 *
 * Thread   Any.
 */
#ifndef STORAGE_RANGE_RANGE_ROW_H
#define STORAGE_RANGE_RANGE_ROW_H

#include "storage/query/columns.h"

/** Append a row to a batch that has only such rows. Fails with ERR_LIMIT or ERR_NO_MEMORY. */
MUST_CHECK enum err range_row_put(struct columns *batch, struct slice labels, const double *planes,
                                  uint32_t plane_count, uint32_t steps);

/** Read a row of an untrusted batch, from which the labels then borrow. Fails with ERR_INVALID, in
 * which case ret_planes may have been overwritten. */
MUST_CHECK enum err range_row_get(const struct columns *batch, uint32_t row, uint32_t plane_count,
                                  uint32_t steps, struct slice *ret_labels, double *ret_planes);

/** The bytes of the labels of all rows of an untrusted batch. */
size_t range_row_labels_size(const struct columns *batch);

#endif
