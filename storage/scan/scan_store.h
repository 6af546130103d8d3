/*
 * scan_store.h - holds the candidate rows of a slice as columns, in the order of their arrival.
 *
 * Rows are appended a run at a time, and do not move when they are sorted. The caller sorts their
 * numbers instead, and then gathers each column in that order. Rows that it has dropped stay in the
 * store until it is compacted.
 *
 * Memory   16 bytes for each row, 9 bytes for each value of a field that has occurred,
 *          and the strings. The arrays grow by doubling.
 * Thread   The scan's.
 */
#ifndef STORAGE_SCAN_SCAN_STORE_H
#define STORAGE_SCAN_SCAN_STORE_H

#include "storage/scan/scan_collect.h"

struct scan_store_field;

/** A zeroed struct is empty and valid. */
struct scan_store {
    uint32_t rows, capacity;
    /* Owned, by row. scan_store_append() leaves the first two to the caller. */
    int64_t *ticks;
    uint32_t *ranks;
    uint32_t *text_sizes; /* The total size of the row's strings. */
    uint64_t text_bytes;  /* At least the memory of all strings. */

    struct scan_store_field *fields; /* Owned: by column of the scan. */
    uint32_t field_count;
};

void scan_store_fini(struct scan_store *store);

/** Make sure that `more` rows fit. ERR_NO_MEMORY, as below. */
MUST_CHECK enum err scan_store_reserve(struct scan_store *store, uint32_t more);
/** Append rows of a chunk. ERR_NO_MEMORY, after which the store can only be freed. */
MUST_CHECK enum err scan_store_append(struct scan_store *store, const struct scan_chunk *chunk,
                                      uint32_t start, uint32_t rows);
/** Keep only the listed rows, of which row order[i] becomes row i. ERR_NO_MEMORY, as above. */
MUST_CHECK enum err scan_store_compact(struct scan_store *store, const uint32_t *order,
                                       uint32_t count);
/** Whether any row has a value in a column of the scan. */
bool scan_store_has(const struct scan_store *store, uint32_t column);
/** The position of the first of the listed rows that has a value in a column, or `count`. */
uint32_t scan_store_first(const struct scan_store *store, uint32_t column, const uint32_t *order,
                          uint32_t count);
/** Copy the values of one column of the scan, in the listed rows, into the first rows of `into`,
 * which are null or have values of another field. ERR_NO_MEMORY. */
MUST_CHECK enum err scan_store_gather(struct scan_store *store, uint32_t column,
                                      const uint32_t *order, uint32_t count, struct column *into);

#endif
