/*
 * huge_kept.h - keep the scratch memory of one job for the next.
 *
 * The kernel zeroes each new page, which can take a fifth of a seal. So the process keeps one large
 * piece of scratch memory, for HUGE_KEPT_MS after its last use. It keeps nothing unless the last
 * call of huge_kept_tidy() has allowed it, so a program that never calls that function holds no
 * memory between jobs.
 *
 * Thread    Any, under a short lock.
 */
#ifndef STORAGE_BASE_HUGE_KEPT_H
#define STORAGE_BASE_HUGE_KEPT_H

#include <stdint.h>

#include "storage/base/huge.h"

enum {
    HUGE_KEPT_MS = 5000,          /* Longer than the pause between the seals of a busy node. */
    HUGE_KEPT_SIZE_MIN = 2 << 20, /* Smaller pieces come from malloc(), which reuses them. */
};

/** As huge_scratch_reserve(), but takes the kept memory if it has about this size. */
bool huge_kept_reserve(struct huge_scratch *scratch, size_t size);

/** As huge_scratch_fini(), but keeps the memory if it is larger than what is kept. */
void huge_kept_release(struct huge_scratch *scratch);

/** Free the kept memory if it has been unused for too long, or unless `may_keep`. Call it about
 * once a second, with clk_coarse_ms(). Returns the bytes that are still kept. */
size_t huge_kept_tidy(bool may_keep, uint64_t now_ms);

#endif
