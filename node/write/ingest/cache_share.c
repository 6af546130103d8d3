#include "node/write/ingest/cache_share.h"

#include <stdatomic.h>

#include "node/worker/memory.h"
#include "storage/base/check.h"
#include "storage/base/integers.h"

enum {
    AMPLE_TIMES = 4,
    AMPLE_BYTES_MAX = 512 << 20, /* A budget of this size holds millions of series by itself. */
    EQUAL_PARTS = 4,
    EXCHANGE_PARTS = 8,
    /* All caches may grow at once, and each sees the others' sizes of a turn ago. So in one turn, a
     * cache takes only this fraction of its part of the free memory. */
    GROWTH_PARTS = 3,
};

static _Atomic uint32_t cache_count, full_count;

static uint64_t node_bytes(void)
{
    uint64_t bytes = memory_budget(BUDGET_SERIES_CACHE);

    if (memory_pressure() != MEMORY_AMPLE)
        return bytes;
    return max_u64(bytes, min_u64(AMPLE_TIMES * bytes, AMPLE_BYTES_MAX));
}

/* Divide among caches, of which the caller's is one. */
static uint64_t divide(uint64_t bytes, const _Atomic uint32_t *caches)
{
    uint32_t count = atomic_load_explicit(caches, memory_order_relaxed);

    CHECK(count > 0);
    return bytes / count;
}

static uint64_t limit_of(const struct cache_share *share)
{
    uint64_t all = node_bytes(), shared = all - all / EXCHANGE_PARTS;
    uint64_t used = memory_used(BUDGET_SERIES_CACHE);
    uint64_t left = shared - min_u64(shared, used - share->counted);
    uint64_t entitled = divide(shared / EQUAL_PARTS, &cache_count);
    uint64_t growth = divide(all - min_u64(all, used), &cache_count) / GROWTH_PARTS;

    if (share->full_until_ms != 0)
        entitled += divide(shared - shared / EQUAL_PARTS, &full_count);
    return max_u64(min_u64(max_u64(left, entitled), share->counted + growth),
                   CACHE_SHARE_BYTES_MIN);
}

static void set_full_until(struct cache_share *share, uint64_t until_ms)
{
    if (share->full_until_ms == 0 && until_ms != 0)
        atomic_fetch_add_explicit(&full_count, 1, memory_order_relaxed);
    else if (share->full_until_ms != 0 && until_ms == 0)
        atomic_fetch_sub_explicit(&full_count, 1, memory_order_relaxed);
    share->full_until_ms = until_ms;
}

uint64_t cache_share_init(struct cache_share *share)
{
    *share = (struct cache_share){0};
    atomic_fetch_add_explicit(&cache_count, 1, memory_order_relaxed);
    return limit_of(share);
}

void cache_share_fini(struct cache_share *share)
{
    set_full_until(share, 0);
    memory_hold(BUDGET_SERIES_CACHE, &share->counted, 0);
    atomic_fetch_sub_explicit(&cache_count, 1, memory_order_relaxed);
}

uint64_t cache_share_update(struct cache_share *share, uint64_t bytes, uint32_t overflows,
                            uint64_t now_ms)
{
    if (overflows != share->overflows)
        set_full_until(share, now_ms + CACHE_SHARE_FULL_MS);
    else if (now_ms >= share->full_until_ms)
        set_full_until(share, 0);
    share->overflows = overflows;
    memory_hold(BUDGET_SERIES_CACHE, &share->counted, bytes);
    return share->starts_over ? CACHE_SHARE_BYTES_MIN : limit_of(share);
}

void cache_share_note_forgotten(struct cache_share *share, uint32_t series, uint64_t forgotten)
{
    if (series <= CACHE_SHARE_KEPT_SERIES) {
        share->starts_over = false;
    } else if (forgotten - share->forgotten >= series / 2) {
        share->starts_over = true;
        share->forgotten = forgotten;
    }
}
