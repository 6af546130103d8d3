#include "storage/disk/read_watch.h"

#include <stdalign.h>
#include <stdatomic.h>
#include <stddef.h>

#include "storage/base/integers.h"

enum { READ_SLOTS = 256, READ_SLOT_BYTES = 64 }; /* No two threads write to one cache line. */

static struct read_slot {
    alignas(READ_SLOT_BYTES) _Atomic uint64_t began_ms; /* 0: no read is in flight. */
} read_slots[READ_SLOTS];
static _Atomic uint32_t reading_threads;
static _Thread_local struct read_slot *own_read_slot;

bool read_watch_begin(uint64_t now_ms)
{
    uint64_t idle = 0;

    if (own_read_slot == NULL)
        own_read_slot = &read_slots[atomic_fetch_add(&reading_threads, 1) % READ_SLOTS];
    return atomic_compare_exchange_strong(&own_read_slot->began_ms, &idle, now_ms);
}

void read_watch_end(bool is_watched)
{
    if (is_watched)
        atomic_store_explicit(&own_read_slot->began_ms, 0, memory_order_relaxed);
}

bool read_watch_hangs(uint64_t now_ms)
{
    uint32_t used = min_u32(atomic_load(&reading_threads), READ_SLOTS);

    for (uint32_t at = 0; at < used; at++) {
        uint64_t began_ms = atomic_load_explicit(&read_slots[at].began_ms, memory_order_relaxed);

        if (began_ms != 0 && began_ms + READ_WATCH_HANG_MS <= now_ms)
            return true;
    }
    return false;
}
