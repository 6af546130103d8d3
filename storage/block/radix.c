#include "storage/block/radix.h"

#include <stdbool.h>
#include <string.h>

enum { SMALL = 48 }; /* For fewer keys, clearing the counters would take longer than comparing. */

enum {
    DIGIT_BITS_MIN = 8,
    DIGIT_BITS_MAX = 11, /* The counters of a digit take 8 KiB, which fits the first cache. */
};

/* ---- Positions ----------------------------------------------------------------------------- */

static void insertion_sort(const uint64_t *keys, uint32_t count, uint32_t *order)
{
    for (uint32_t i = 1; i < count; i++) {
        uint32_t moved = order[i];
        uint32_t at = i;

        for (; at > 0 && keys[order[at - 1]] > keys[moved]; at--)
            order[at] = order[at - 1];
        order[at] = moved;
    }
}

static void sort_by_byte(const uint64_t *keys, uint32_t count, unsigned shift, const uint32_t *from,
                         uint32_t *to)
{
    uint32_t starts[256] = {0};
    uint32_t start = 0;

    for (uint32_t i = 0; i < count; i++)
        starts[keys[i] >> shift & 0xff]++;
    for (uint32_t digit = 0; digit < 256; digit++) {
        uint32_t of_digit = starts[digit];

        starts[digit] = start;
        start += of_digit;
    }
    for (uint32_t i = 0; i < count; i++)
        to[starts[keys[from[i]] >> shift & 0xff]++] = from[i];
}

void radix_sort(const uint64_t *keys, uint32_t count, uint32_t *order, uint32_t *spare)
{
    uint32_t *from = order, *to = spare;
    uint64_t varying = 0;

    if (count < SMALL) {
        insertion_sort(keys, count, order);
        return;
    }
    for (uint32_t i = 1; i < count; i++)
        varying |= keys[i] ^ keys[0];
    for (unsigned shift = 0; shift < 64; shift += 8) {
        uint32_t *swap = from;

        if ((varying >> shift & 0xff) == 0)
            continue;
        sort_by_byte(keys, count, shift, from, to);
        from = to;
        to = swap;
    }
    if (from != order)
        memcpy(order, from, count * sizeof *order);
}

/* ---- Pairs --------------------------------------------------------------------------------- */

static void insert_pairs(uint64_t *pairs, uint32_t count)
{
    for (uint32_t i = 1; i < count; i++) {
        uint64_t moved = pairs[i];
        uint32_t at = i;

        for (; at > 0 && pairs[at - 1] >> 32 > moved >> 32; at--)
            pairs[at] = pairs[at - 1];
        pairs[at] = moved;
    }
}

static void sort_by_digit(const uint64_t *from, uint32_t count, unsigned shift, unsigned bits,
                          uint64_t *to)
{
    uint32_t starts[1 << DIGIT_BITS_MAX];
    uint32_t mask = (1u << bits) - 1, start = 0;

    memset(starts, 0, (mask + 1) * sizeof *starts);
    for (uint32_t i = 0; i < count; i++)
        starts[from[i] >> shift & mask]++;
    for (uint32_t digit = 0; digit <= mask; digit++) {
        uint32_t of_digit = starts[digit];

        starts[digit] = start;
        start += of_digit;
    }
    for (uint32_t i = 0; i < count; i++)
        to[starts[from[i] >> shift & mask]++] = from[i];
}

uint64_t *radix_sort_pairs(uint64_t *pairs, uint32_t count, uint64_t *spare)
{
    unsigned bits = DIGIT_BITS_MIN;
    unsigned width, passes;
    uint32_t varying = 0;
    bool descends = false;

    if (count < SMALL) {
        insert_pairs(pairs, count);
        return pairs;
    }
    for (uint32_t i = 1; i < count; i++) {
        varying |= (uint32_t)((pairs[i] ^ pairs[0]) >> 32);
        descends |= pairs[i] >> 32 < pairs[i - 1] >> 32;
    }
    if (!descends)
        return pairs;
    while (bits < DIGIT_BITS_MAX && count >> bits > 1) /* No more counters than pairs. */
        bits++;
    width = 32 - (unsigned)__builtin_clz(varying);
    passes = (width + bits - 1) / bits;
    bits = (width + passes - 1) / passes;
    for (unsigned shift = 0; shift < width; shift += bits) {
        uint64_t *swap = pairs;

        sort_by_digit(pairs, count, 32 + shift, bits, spare);
        pairs = spare;
        spare = swap;
    }
    return pairs;
}
