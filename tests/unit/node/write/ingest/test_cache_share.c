#include <criterion/criterion.h>

#include "node/worker/memory.h"
#include "node/write/ingest/cache_share.h"
#include "storage/base/integers.h"

enum { CACHES = 16 };

static struct {
    struct cache_share share;
    uint64_t bytes;
    uint32_t overflows;
} caches[CACHES];
static uint64_t now_ms;

static void setup(void)
{
    memory_open(UINT64_C(1) << 30);
    memory_set_pressure(MEMORY_TIGHT);
    for (unsigned i = 0; i < CACHES; i++)
        (void)cache_share_init(&caches[i].share);
}

static void teardown(void)
{
    for (unsigned i = 0; i < CACHES; i++)
        cache_share_fini(&caches[i].share);
}

TestSuite(cache_share, .init = setup, .fini = teardown);

static uint64_t percent(uint64_t bytes)
{
    return 100 * bytes / memory_budget(BUDGET_SERIES_CACHE);
}

/* For two minutes, the caches in the mask `busy` take all that they may, and the others only
 * shrink. Returns the highest sum, in percent of the budget. */
static uint64_t run(unsigned busy)
{
    uint64_t peak = 0;

    for (unsigned turn = 0; turn < 1200; turn++, now_ms += 100) {
        uint64_t sum = 0;

        for (unsigned i = 0; i < CACHES; i++) {
            unsigned is_busy = busy >> i & 1;
            uint64_t limit =
                cache_share_update(&caches[i].share, caches[i].bytes, caches[i].overflows, now_ms);

            caches[i].bytes = is_busy ? limit : min_u64(limit, caches[i].bytes);
            caches[i].overflows += is_busy;
            sum += caches[i].bytes;
        }
        peak = max_u64(peak, sum);
    }
    return percent(peak);
}

Test(cache_share, one_busy_cache_gets_what_the_others_leave_and_keeps_it_while_idle)
{
    cr_assert_leq(run(1), 100);
    (void)run(0);
    cr_assert_eq(percent(caches[0].bytes), 87);
}

Test(cache_share, memory_follows_a_load_that_moves_to_another_worker)
{
    (void)run(1);
    cr_assert_leq(run(2), 100);
    cr_assert_geq(percent(caches[1].bytes), 66);
}

Test(cache_share, busy_caches_get_equal_parts_whichever_came_first)
{
    (void)run(1);
    cr_assert_leq(run(0xffff), 100);
    for (unsigned i = 0; i < CACHES; i++)
        cr_assert_eq(percent(caches[i].bytes), 87 / CACHES);
}

Test(cache_share, borrowed_memory_is_returned_when_it_becomes_tight)
{
    memory_set_pressure(MEMORY_AMPLE);
    cr_assert_geq(run(3), 340);
    memory_set_pressure(MEMORY_TIGHT);
    (void)run(3);
    cr_assert_leq(run(3), 100);
}

static bool starts_over(uint32_t series, uint64_t forgotten)
{
    cache_share_note_forgotten(&caches[0].share, series, forgotten);
    return cache_share_update(&caches[0].share, 200 * (uint64_t)series, 0, now_ms) ==
           CACHE_SHARE_BYTES_MIN;
}

Test(cache_share, a_cache_starts_over_once_half_as_many_series_are_forgotten)
{
    cr_assert_not(starts_over(100000, 49999));
    cr_assert(starts_over(100000, 50000));
    cr_assert(starts_over(20000, 50000), "it shrinks in several steps");
    cr_assert_not(starts_over(500, 50000));
    cr_assert_not(starts_over(100000, 99999), "only later ones count");
    cr_assert_not(starts_over(CACHE_SHARE_KEPT_SERIES, 1000000), "a small cache is kept");
}
