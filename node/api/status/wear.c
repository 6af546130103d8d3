#include "node/api/status/wear.h"

enum { HOUR_MS = 3600 * 1000, DAY_MS = 24 * HOUR_MS };

uint64_t wear_update(struct wear *wear, uint64_t bytes, uint64_t uptime_ms)
{
    const struct wear_sample *oldest;

    if (uptime_ms < WEAR_STARTUP_MS)
        return 0;
    if (wear->count == 0 ||
        uptime_ms - wear->samples[(wear->count - 1) % WEAR_SAMPLES].uptime_ms >= HOUR_MS)
        wear->samples[wear->count++ % WEAR_SAMPLES] = (struct wear_sample){bytes, uptime_ms};
    oldest = &wear->samples[wear->count < WEAR_SAMPLES ? 0 : wear->count % WEAR_SAMPLES];
    if (uptime_ms - oldest->uptime_ms < WEAR_UPTIME_MIN_MS - WEAR_STARTUP_MS)
        return 0;
    return (uint64_t)((double)(bytes - oldest->bytes) * (double)DAY_MS /
                      (double)(uptime_ms - oldest->uptime_ms));
}

bool wear_update_growth(struct wear_growth *growth, uint64_t free_bytes, uint64_t uptime_ms,
                        int64_t *ret_per_day)
{
    uint64_t taken, freed;

    if (free_bytes < growth->free_bytes)
        growth->taken_bytes += growth->free_bytes - free_bytes;
    else
        growth->freed_bytes += free_bytes - growth->free_bytes;
    growth->free_bytes = free_bytes;
    taken = wear_update(&growth->taken, growth->taken_bytes, uptime_ms);
    freed = wear_update(&growth->freed, growth->freed_bytes, uptime_ms);
    if (uptime_ms < WEAR_GROWTH_MIN_MS)
        return false;
    *ret_per_day = (int64_t)taken - (int64_t)freed;
    return true;
}
