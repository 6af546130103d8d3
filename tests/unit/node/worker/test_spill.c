#include <criterion/criterion.h>
#include <string.h>

#include "node/worker/memory.h"
#include "node/worker/spill.h"
#include "storage/base/metric.h"

static struct buf *take(const char *dir, uint32_t size, uint8_t byte)
{
    struct buf *entry = buf_new(size);

    entry->size = size;
    memset(entry->bytes, byte, size);
    return spill_take(dir, entry, memory_budget(BUDGET_HEADS));
}

static uint32_t size_of(unsigned number)
{
    return number % 50 == 49 ? 3 << 20 : number * 1001;
}

Test(spill, entries_beyond_the_budget_keep_their_bytes_and_their_files_go_with_them)
{
    struct buf *entries[200];

    memory_open(BUDGET_LIMIT_MIN);
    for (uint8_t i = 0; i < 200; i++) {
        entries[i] = take("/tmp", size_of(i), i);
        cr_assert(i > 10 || metric_sum(METRIC_MEMORY_SPILLED) == 0);
    }
    cr_assert_lt(memory_used(BUDGET_HEADS), BUDGET_LIMIT_MIN / 4);
    cr_assert_gt(metric_sum(METRIC_MEMORY_SPILLED), BUDGET_LIMIT_MIN / 4);
    for (uint8_t i = 0; i < 200; i++) {
        uint32_t same = 0;

        spill_tidy(true);
        while (same < entries[i]->size && entries[i]->bytes[same] == i)
            same++;
        cr_assert_eq(same, size_of(i));
        buf_unref(entries[i]);
    }
    spill_tidy(false);
    cr_assert_eq(metric_sum(METRIC_MEMORY_SPILLED), 0);
    cr_assert_eq(memory_used(BUDGET_HEADS), 0);
}

Test(spill, without_a_file_an_entry_stays_in_memory)
{
    struct buf *entry;

    memory_set_pressure(MEMORY_SHORT);
    entry = take("/dev/null/none", 100, 7);
    cr_assert_eq(entry->bytes[99], 7);
    cr_assert_geq(memory_used(BUDGET_HEADS), 100);
    buf_unref(entry);
}
