/*
 * compact_allowance.h - when a shard may begin the compactions that can wait.
 *
 * Spans and conversions get an average rate, and one batch may take days of it. A leader that
 * saved up for it in memory would lose its savings with each restart, and a site that is switched
 * off every night would never finish. The time of day survives a restart, so it sets the schedule:
 *
 *     time of day  |---------------|---------------|---------------|    periods
 *     leaders       <--A--> <--B------> <--C--> <-D->  <--E--------->
 *     batches                      B               D               E
 *
 * A *period* is the shortest power of two seconds that pays for the batch. Whichever node leads at
 * the end of a period may spend the bytes of that period. If none does, they are forfeited.
 *
 * BOUND     Each period pays once, however often the leader changes, and a start pays nothing. The
 *           rate is exceeded by at most one batch when the clock is set, or the period grows.
 * Thread    Any; it works on its arguments alone.
 */
#ifndef STORAGE_COMPACTION_COMPACT_ALLOWANCE_H
#define STORAGE_COMPACTION_COMPACT_ALLOWANCE_H

#include <stdint.h>

struct compact_allowance {
    uint64_t bytes_per_s; /* At least 1. */
    int64_t now_s;        /* The time of day. */
    uint64_t waited_s;    /* How long this node has led the shard since the last batch. */
};

/** The bytes that may be written now, if the next batch takes `needed`. The result is either 0, or
 * at least `needed`. */
uint64_t compact_allowance_bytes(struct compact_allowance allowance, uint64_t needed);

#endif
