/*
 * ring_bytes.h - copying into and out of a circular buffer, at a position that only grows.
 */
#ifndef TESTS_SITESIM_RUNTIME_CORE_RING_BYTES_H
#define TESTS_SITESIM_RUNTIME_CORE_RING_BYTES_H

#include <stdint.h>
#include <string.h>

#include "storage/base/integers.h"

enum { RING_BYTES = 512 * 1024 };

struct ring_bytes {
    uint8_t bytes[RING_BYTES];
};

/** Copy `size` bytes, at most RING_BYTES, to a position. */
static inline void ring_bytes_put(struct ring_bytes *ring, size_t at, const void *from, size_t size)
{
    size_t first = min_size(size, RING_BYTES - at % RING_BYTES);

    memcpy(ring->bytes + at % RING_BYTES, from, first);
    memcpy(ring->bytes, (const uint8_t *)from + first, size - first);
}

/** Copy `size` bytes, at most RING_BYTES, from a position. */
static inline void ring_bytes_get(const struct ring_bytes *ring, size_t at, void *to, size_t size)
{
    size_t first = min_size(size, RING_BYTES - at % RING_BYTES);

    memcpy(to, ring->bytes + at % RING_BYTES, first);
    memcpy((uint8_t *)to + first, ring->bytes, size - first);
}

#endif
