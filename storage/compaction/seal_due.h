/*
 * seal_due.h - when the age of a head makes its seal due.
 *
 * Shards with equal loads begin to fill their heads together. If each were sealed at the same age,
 * all their seals would run at once, again and again, and writes would slow down meanwhile. So each
 * shard has its own moment in a cycle of SEAL_DUE_CYCLE_MS.
 *
 *     shard   0       2           1       3   0       2
 *             |-------|-----------|-------|---|-------|----> time
 *
 * Thread    Any.
 */
#ifndef STORAGE_COMPACTION_SEAL_DUE_H
#define STORAGE_COMPACTION_SEAL_DUE_H

#include <stdint.h>

enum {
    SEAL_DUE_CYCLE_MS = 10000,
    /* Less than a cycle, because the next head begins a little after the shard's moment. */
    SEAL_DUE_AGE_MIN_MS = 8000,
};

/** The shard's first moment at which a head that began at `since_ms` has SEAL_DUE_AGE_MIN_MS. */
uint64_t seal_due_ms(uint32_t shard, uint64_t since_ms);

#endif
