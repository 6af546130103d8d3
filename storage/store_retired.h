/*
 * store_retired.h - find the series that a delete retires (snapshot/retired.h), in short steps.
 *
 * Nobody sees the steps: the series are retired at once when the entry is applied. store_apply()
 * takes those that are left.
 *
 * Thread   The worker's.
 */
#ifndef STORAGE_STORE_RETIRED_H
#define STORAGE_STORE_RETIRED_H

#include "storage/store.h"

/**
 * Work ahead for the entry that is applied next, which may be of any kind, or NULL.
 *
 * left_ns  about how long it may take; what it took is subtracted
 * Errors   ERR_TIMEOUT: there is more to do; ERR_CORRUPT, ERR_NO_MEMORY
 */
MUST_CHECK enum err store_retired_prepare(struct store *store, const struct buf *entry,
                                          uint64_t *left_ns);

#endif
