/*
 * Threads spill entries to files and free each other's entries, while the files are cleaned up. No
 * byte may change, and no file may remain at the end.
 */
#include <string.h>

#include "node/worker/spill.h"
#include "storage/base/check.h"
#include "storage/base/metric.h"
#include "tests/support/threads.h"

enum { TURNS = 500, SLOTS = 16, SIZE = 20000 };

static struct buf *_Atomic slots[SLOTS];

static void drop(struct buf *entry)
{
    CHECK(entry == NULL || entry->bytes[entry->size - 1] == (uint8_t)entry->size);
    buf_unref(entry);
}

static void run(uint32_t number)
{
    (void)number;
    for (uint32_t i = 0; i < TURNS; i++) {
        struct buf *entry = buf_new(SIZE + i);

        CHECK(entry != NULL);
        entry->size = entry->capacity;
        memset(entry->bytes, (uint8_t)entry->size, entry->size);
        drop(atomic_exchange(&slots[i % SLOTS], spill_take("/tmp", entry, 0)));
        spill_tidy(i % SLOTS == 0);
    }
}

int main(void)
{
    threads_run(run);
    CHECK(metric_sum(METRIC_MEMORY_SPILLED) > 0);
    for (int i = 0; i < SLOTS; i++)
        drop(slots[i]);
    spill_tidy(false);
    CHECK(metric_sum(METRIC_MEMORY_SPILLED) == 0);
    return 0;
}
