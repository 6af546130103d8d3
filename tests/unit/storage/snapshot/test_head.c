#include <criterion/criterion.h>

#include "storage/snapshot/head.h"

enum { BLOCKS = 300 }; /* Enough for the array to move several times. */

static struct head head;
static struct buf *entries[BLOCKS];

static void tear_down(void)
{
    head_fini(&head);
    for (uint32_t i = 0; i < BLOCKS && entries[i] != NULL; i++) {
        cr_assert_eq(entries[i]->refs, 1, "entry %u is still referenced", i);
        buf_unref(entries[i]);
    }
}

TestSuite(head, .fini = tear_down);

/* Block `at` has log index at + 1. */
static void add(uint32_t at, uint32_t rows, int64_t time_ns)
{
    struct head_block block = {.entry = buf_new(10),
                               .index = at + 1,
                               .rows = rows,
                               .time_min_ns = time_ns,
                               .time_max_ns = time_ns};

    block.entry->size = 10;
    entries[at] = block.entry;
    cr_assert_eq(head_add(&head, &block), ERR_OK);
}

Test(head, a_view_counts_no_entry_and_survives_growth_and_drops)
{
    struct head_view view;

    for (uint32_t at = 0; at < 10; at++)
        add(at, 1, at);
    view = head_view(&head);
    cr_assert_eq(entries[0]->refs, 2);
    for (uint32_t at = 10; at < BLOCKS; at++)
        add(at, 1, at);
    head_drop(&head, BLOCKS - 1);
    cr_assert_eq(head.count, 1);
    cr_assert_eq(entries[BLOCKS - 2]->refs, 1);
    cr_assert_eq(view.count, 10);
    for (uint32_t at = 0; at < view.count; at++) {
        cr_assert_eq(view.blocks[at].entry, entries[at]);
        cr_assert_eq(entries[at]->refs, 2);
    }
    head_view_fini(&view);
    cr_assert_eq(entries[0]->refs, 1);
}

Test(head, totals_cover_the_blocks_that_remain)
{
    add(0, 1, -5);
    add(1, 1, 90);
    add(2, 0, 0); /* The times of a block without rows mean nothing. */
    add(3, 2, 30);
    add(4, 3, 20);
    cr_assert_eq(head.time_min_ns, -5);
    cr_assert_eq(head.time_max_ns, 90);
    cr_assert_eq(head.blocks[0].older_max_ns, INT64_MIN);
    cr_assert_eq(head.blocks[4].older_max_ns, 90);
    head_drop(&head, 2);
    cr_assert_eq(head.time_min_ns, 20);
    cr_assert_eq(head.time_max_ns, 30);
    cr_assert_eq(head.rows, 5);
    cr_assert_eq(head.bytes, 30);
    cr_assert_eq(head.small_count, 3);
    head_drop(&head, 5);
    cr_assert_eq(head.count + head.rows + head.bytes + head.small_count, 0);
    cr_assert_eq(entries[4]->refs, 1);
}
