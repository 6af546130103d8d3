/*
 * Caches of several workers come, overflow and go. None may get more than the budget, and afterward
 * a single cache must find all of it free again.
 */
#include "node/worker/memory.h"
#include "node/write/ingest/cache_share.h"
#include "storage/base/check.h"
#include "tests/support/threads.h"

enum { CACHES = 500, TURNS = 100 };

static void run(uint32_t number)
{
    (void)number;
    for (int i = 0; i < CACHES; i++) {
        struct cache_share share;
        uint64_t bytes = cache_share_init(&share);

        for (uint32_t turn = 0; turn < TURNS; turn++) {
            bytes =
                cache_share_update(&share, bytes, turn / 3, (uint64_t)turn * CACHE_SHARE_FULL_MS);
            CHECK(bytes <= memory_budget(BUDGET_SERIES_CACHE));
        }
        cache_share_fini(&share);
    }
}

int main(void)
{
    struct cache_share share;
    uint64_t first_limit;

    memory_open(UINT64_C(1) << 30);
    memory_set_pressure(MEMORY_TIGHT);
    first_limit = cache_share_init(&share);
    cache_share_fini(&share);
    threads_run(run);
    CHECK(cache_share_init(&share) == first_limit);
    cache_share_fini(&share);
    return 0;
}
