/*
 * scan_sieve.h - let only those rows through that pass the query's filter.
 *
 *     scan_merge, scan_stream --> NaN is no value --> scan_filter --> the asked fields --> take
 *
 * It comes after merging: a later write may change the field that decides about a row.
 *
 * Thread   The scan's.
 */
#ifndef STORAGE_SCAN_SCAN_SIEVE_H
#define STORAGE_SCAN_SCAN_SIEVE_H

#include "storage/scan/scan_merge.h"

/**
 * Hand rows to `take`, in runs of those that pass and have a value that is asked for. Without a
 * filter on fields and without NaNs to skip, all go on as they are. NaNs are taken out of the
 * chunk's own arrays.
 *
 * Errors   those of `take` and scan_filter_series(); ERR_NO_MEMORY
 */
MUST_CHECK enum err scan_sieve(const struct scan_decode *decode, scan_merge_cb take, void *arg,
                               uint32_t id, const struct scan_chunk *chunk, uint32_t start,
                               uint32_t rows);

#endif
