/*
 * scan_index.h - the cell of an aggregate from what a segment's index says, without decoding.
 *
 * These functions are for the callback of scan_decode_region(), after scan_decode_fields() for as
 * many `sections`.
 *
 * Thread   The scan's.
 */
#ifndef STORAGE_SCAN_SCAN_INDEX_H
#define STORAGE_SCAN_SCAN_INDEX_H

#include "storage/aggregate/aggregate_cell.h"
#include "storage/scan/scan_decode.h"

/** Whether a field of the current section may have a NaN that the query skips. */
bool scan_index_may_skip(const struct scan_decode *decode, const struct scan_field *field);

/** Whether the index has every sum that the query needs of these sections. */
bool scan_index_has_sums(const struct scan_decode *decode, uint32_t sections);

/** Make the cell of a field. Several sections must have their sums. False: it has to be decoded. */
bool scan_index_cell(const struct scan_decode *decode, const struct scan_field *field,
                     uint32_t sections, struct aggregate_cell *ret_cell);

#endif
