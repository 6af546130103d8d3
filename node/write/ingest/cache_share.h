/*
 * cache_share.h - divides the budget for series among the caches of a node's workers.
 *
 * Connections are not spread evenly: a single agent may send all series to one worker. So a cache
 * may take whatever the others leave. Once the budget is used up, each is entitled to one part:
 *
 *     | a quarter, for all equally | the rest, for those that overflowed in the last minute |
 *
 * A cache that is larger shrinks as the others grow. The last eighth of the budget is kept for that
 * exchange, so that the sum stays within the budget until the larger cache's worker has its turn.
 *
 * A cache cannot tell which of its series have ended, and would stay full of them for good. So it
 * starts over once the node's shards have forgotten half as many series as it holds. That costs at
 * most two further misses for each forgotten series.
 *
 * Memory   While memory is ample, a small budget counts up to four times. Each cache may always
 *          have CACHE_SHARE_BYTES_MIN.
 * Thread   A share belongs to the thread of its cache. The sums are relaxed atomics of the process,
 *          which are written only when a cache changes.
 */
#ifndef NODE_WRITE_INGEST_CACHE_SHARE_H
#define NODE_WRITE_INGEST_CACHE_SHARE_H

#include <stdbool.h>
#include <stdint.h>

enum {
    CACHE_SHARE_BYTES_MIN = 128 * 1024,
    CACHE_SHARE_FULL_MS = 60000,
    CACHE_SHARE_KEPT_SERIES = 4096, /* A cache with no more series never starts over. */
};

struct cache_share {
    uint64_t counted;       /* The bytes that are counted in BUDGET_SERIES_CACHE. */
    uint64_t full_until_ms; /* Until when the cache counts as full; 0: it does not. */
    uint32_t overflows;     /* As reported last. */
    uint64_t forgotten;     /* The node's forgotten series when the cache last started over. */
    bool starts_over;       /* Its limit is the minimum until it has few series left. */
};

/** Register an empty cache. Returns its first limit, in bytes. */
uint64_t cache_share_init(struct cache_share *share);
void cache_share_fini(struct cache_share *share);

/** Report the size of the cache and its count of overflows, in each turn of its worker. Returns its
 * limit until the next call, in bytes. */
uint64_t cache_share_update(struct cache_share *share, uint64_t bytes, uint32_t overflows,
                            uint64_t now_ms);

/** Report how many series the cache holds, and how many the node has forgotten so far. Call it
 * before cache_share_update(). */
void cache_share_note_forgotten(struct cache_share *share, uint32_t series, uint64_t forgotten);

#endif
