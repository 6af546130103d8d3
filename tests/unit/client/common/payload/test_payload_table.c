/*
 * The table agrees with a plain array, also when hashes collide.
 */
#include "client/common/payload/payload_table.h"

#include <criterion/criterion.h>

#include "storage/base/rand.h"
#include "tests/support/seed.h"

struct item {
    struct payload_table_entry entry;
    uint32_t number;
};

static struct payload_table table;

static void stop(void)
{
    while (payload_table_evict(&table) != NULL)
        continue;
    payload_table_fini(&table);
}

TestSuite(payload_table, .fini = stop);

Test(payload_table, it_finds_exactly_the_entries_that_were_not_evicted)
{
    enum { ITEMS = 300 };
    struct item *items[ITEMS] = {0};
    unsigned wrong = 0;
    struct rand rand;

    rand_init(&rand, seed_of_run("table"));
    for (uint32_t i = 0; i < 20000; i++) {
        uint32_t number = (uint32_t)rand_below(&rand, ITEMS);
        /* There are few tags, and the slots crowd around the end of the index. */
        uint64_t hash = ((uint64_t)number << 50) + number % 100 - 50;
        struct item *item = (struct item *)(i % 2 ? payload_table_try(&table, hash)
                                                  : payload_table_lock(&table, hash));

        wrong += item != items[number];
        if (item == NULL) {
            item = items[number] = (struct item *)payload_table_add(&table, hash);
            wrong += item->number != 0;
            item->number = number;
        }
        payload_table_unlock(&item->entry);
        if (table.count > ITEMS / 2)
            items[((struct item *)payload_table_evict(&table))->number] = NULL;
    }
    cr_assert_eq(wrong, 0);
    cr_assert_lt(table.bytes, ITEMS * PAYLOAD_TABLE_ENTRY_SIZE, "evicted entries are reused");
}

Test(payload_table, a_locked_entry_is_neither_shared_nor_evicted)
{
    struct payload_table_entry *entry = payload_table_add(&table, 7);

    cr_assert(payload_table_try(&table, 7) == NULL && payload_table_evict(&table) == NULL);
    payload_table_unlock(entry);
    cr_assert_eq(payload_table_evict(&table), entry);
}

Test(payload_table, an_entry_in_regular_use_outlasts_the_others)
{
    for (uint64_t hash = 0; hash < 10; hash++)
        payload_table_unlock(payload_table_add(&table, hash));
    while (table.count > 1) {
        struct payload_table_entry *entry;

        cr_assert_not_null(payload_table_evict(&table));
        entry = payload_table_try(&table, 3);
        cr_assert_not_null(entry);
        payload_table_unlock(entry);
    }
}
