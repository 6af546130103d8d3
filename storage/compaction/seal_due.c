#include "storage/compaction/seal_due.h"

/* The cycle divided by the golden ratio, whose multiples spread any number of shards evenly. */
enum { STEP_MS = SEAL_DUE_CYCLE_MS * 618 / 1000 };

uint64_t seal_due_ms(uint32_t shard, uint64_t since_ms)
{
    uint64_t earliest_ms = since_ms + SEAL_DUE_AGE_MIN_MS;
    uint64_t moment_ms = (uint64_t)shard * STEP_MS + SEAL_DUE_CYCLE_MS;

    return earliest_ms + (moment_ms - earliest_ms % SEAL_DUE_CYCLE_MS) % SEAL_DUE_CYCLE_MS;
}
