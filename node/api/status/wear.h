/*
 * wear.h - the bytes that a node writes to its disk per day, which decide how long flash lasts.
 *
 * The meter keeps one sample of a growing total for each of the last 24 hours, and scales the
 * growth since the oldest sample to a day. It ignores the first WEAR_STARTUP_MS, in which a node
 * creates its files, and reports no rate before WEAR_UPTIME_MIN_MS.
 *
 * Most of those bytes replace others. How fast the disk fills is a second figure, from the changes
 * of its free space. Files come and go in large steps, so that needs WEAR_GROWTH_MIN_MS.
 *
 * This module only computes: it reads no clock, allocates nothing and cannot fail.
 *
 * Thread   One at a time.
 */
#ifndef NODE_API_STATUS_WEAR_H
#define NODE_API_STATUS_WEAR_H

#include <stdbool.h>
#include <stdint.h>

enum {
    WEAR_STARTUP_MS = 10 * 1000,
    WEAR_UPTIME_MIN_MS = 60 * 1000,
    WEAR_GROWTH_MIN_MS = 3600 * 1000,
    WEAR_SAMPLES = 25, /* The start of the current hour, and of the 24 before it. */
};

struct wear_sample {
    uint64_t bytes, uptime_ms;
};

/** A meter starts with all fields zero. */
struct wear {
    struct wear_sample samples[WEAR_SAMPLES]; /* Sample n is at n modulo WEAR_SAMPLES. */
    uint64_t count;                           /* The samples taken so far. */
};

/** Note that the node has written `bytes` since it started. Neither argument may ever decrease.
 * Returns the bytes per day, or 0 if it is too early to tell. */
uint64_t wear_update(struct wear *wear, uint64_t bytes, uint64_t uptime_ms);

/** It starts with all fields zero, too. */
struct wear_growth {
    struct wear taken, freed;
    uint64_t taken_bytes, freed_bytes; /* The sums of all decreases and increases of free space. */
    uint64_t free_bytes;               /* At the last update. */
};

/** Note the free space. The result is the bytes by which it shrinks per day, and negative if it
 * grows. False: it is too early to tell. */
bool wear_update_growth(struct wear_growth *growth, uint64_t free_bytes, uint64_t uptime_ms,
                        int64_t *ret_per_day);

#endif
