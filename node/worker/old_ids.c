#include "node/worker/old_ids.h"

#include <stdatomic.h>

enum { USE_MS = 60 * 60 * 1000 };

static _Atomic uint64_t used_until_ms;
static atomic_bool released;

void old_ids_note_use(uint64_t now_ms)
{
    atomic_store_explicit(&used_until_ms, now_ms + USE_MS, memory_order_relaxed);
}

bool old_ids_are_used(uint64_t now_ms)
{
    return now_ms < atomic_load_explicit(&used_until_ms, memory_order_relaxed);
}

void old_ids_publish(bool are_released)
{
    atomic_store_explicit(&released, are_released, memory_order_relaxed);
}

bool old_ids_are_kept(void)
{
    return !atomic_load_explicit(&released, memory_order_relaxed);
}
