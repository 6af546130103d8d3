/* The unread rows of dropped databases. */
#include <criterion/criterion.h>

#include "node/worker/discards.h"
#include "node/worker/report_table.h"

enum { DISCARDS_MAX = 32 };

static void add_up(void *sum, uint64_t key, const void *record, size_t size)
{
    (void)key, (void)size;
    *(uint64_t *)sum += ((const struct discard *)record)->rows;
}

static uint64_t total(void)
{
    uint64_t sum = 0;

    (void)report_table_each(REPORT_DISCARD, 0, add_up, &sum);
    return sum;
}

Test(discards, each_shard_counts_once_and_the_oldest_drops_are_evicted)
{
    struct mark_key key = {{"plant", 5}, MARK_UPLINK, {"hq", 2}};
    struct mark_backlog many = {.rows = 100}, one = {.rows = 1};

    cr_assert(discards_add(&key, 1, 0, &many));
    cr_assert_not(discards_add(&key, 1, 0, &many));
    cr_assert(discards_add(&key, 1, DISCARDS_SHARDS_MAX - 1, &many));
    cr_assert_eq(total(), 200);
    for (uint64_t drop = 2; drop <= DISCARDS_MAX + 1; drop++)
        cr_assert(discards_add(&key, drop, 0, &one));
    cr_assert_eq(total(), DISCARDS_MAX);
    cr_assert_eq(discards_total(), 200 + DISCARDS_MAX);
}
