/*
 * radix.h - stable sorts by integer keys, which skip the digits in which no keys differ.
 */
#ifndef STORAGE_BLOCK_RADIX_H
#define STORAGE_BLOCK_RADIX_H

#include <stdint.h>

/**
 * Sort `order` by key. It has the positions in `keys`, 0 to count - 1, in any order; those with
 * equal keys keep it. `spare` takes `count` numbers.
 */
void radix_sort(const uint64_t *keys, uint32_t count, uint32_t *order, uint32_t *spare);

/** A key and a number that moves with it, in one word. */
static inline uint64_t radix_pair(uint32_t key, uint32_t number)
{
    return (uint64_t)key << 32 | number;
}

/**
 * Sort pairs by key; those with equal keys keep their order. It is faster than radix_sort(), which
 * looks up a key for every move. `spare` takes `count` pairs.
 *
 * Returns  `pairs` or `spare`, whichever has the result. The other is overwritten.
 */
uint64_t *radix_sort_pairs(uint64_t *pairs, uint32_t count, uint64_t *spare);

#endif
