#include <criterion/criterion.h>

#include "storage/compaction/compact_sort.h"
#include "tests/support/seed.h"

enum { COUNT_MAX = 200 };

static bool is_in_order(const struct compact_segment *a, const struct compact_segment *b)
{
    if (a->database != b->database)
        return a->database < b->database;
    if (a->window_first_ns != b->window_first_ns)
        return a->window_first_ns < b->window_first_ns;
    return a->window_last_ns != b->window_last_ns ? a->window_last_ns < b->window_last_ns : a < b;
}

Test(compact_sort, orders_by_database_window_and_place)
{
    static struct compact_segment segments[COUNT_MAX];
    uint64_t seed = seed_of_run("compact_sort");
    uint32_t order[COUNT_MAX], scratch[COUNT_MAX];

    for (uint32_t count = 0; count <= COUNT_MAX; count++) {
        uint64_t databases = 1 + seed_below(&seed, 6), disorder = seed_below(&seed, 50);

        for (uint32_t i = 0; i < count; i++) {
            segments[i].database = 2 * (uint32_t)seed_below(&seed, databases);
            segments[i].window_first_ns = (int64_t)(i / 8) - (int64_t)seed_below(&seed, disorder);
            segments[i].window_last_ns = (int64_t)seed_below(&seed, 3);
        }
        cr_assert_eq(compact_sort(segments, count, scratch, order), ERR_OK);
        for (uint32_t i = 0; i < count; i++) {
            cr_assert_lt(order[i], count);
            cr_assert(i == 0 || is_in_order(&segments[order[i - 1]], &segments[order[i]]));
        }
    }
}
