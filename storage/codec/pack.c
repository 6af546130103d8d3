#include "storage/codec/pack.h"

#include <assert.h>
#include <string.h>

static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "words are stored as they are");

/* The eight bytes from the one with its first bit on have all of a value of at most 57 bits. */
enum { ONE_LOAD_MAX = 57 };

enum {
    ONE_STORE_MAX = 56, /* So many bits fit into a word after those of an unfinished byte. */
    MANY_MIN = 32,      /* For fewer values, put_many() does not pay. */
};

/* Pack values `each` at a time, for as long as a store of eight bytes stays within the output. No
 * branch depends on the width, and a multiplication is a shift that x86-64 does in one step.
 * Returns how many are packed: a multiple of eight, so they end with a whole byte. Inlined by
 * force, so that the inner loop is unrolled. */
static inline __attribute__((always_inline)) uint32_t
put_many(const uint64_t *values, uint32_t count, unsigned width, unsigned each, uint8_t *out)
{
    uint32_t spare = (64 + width - 1) / width, end = count > spare ? (count - spare) / 8 * 8 : 0;
    uint64_t factor = UINT64_C(1) << width, word = 0;
    unsigned fill = 0; /* Bits of `word` that are in use: 0 to 7. */

    for (const uint64_t *at = values; at < values + end; at += each) {
        uint64_t some = at[each - 1];

#pragma GCC unroll 8
        for (unsigned i = each - 1; i > 0; i--)
            some = some * factor + at[i - 1];
        word |= some << fill;
        memcpy(out, &word, sizeof word);
        fill += each * width;
        out += fill / 8;
        word >>= fill / 8 * 8;
        fill %= 8;
    }
    return end;
}

void pack_put(const uint64_t *values, uint32_t count, unsigned width, uint8_t *out)
{
    uint64_t word = 0;
    unsigned fill = 0; /* Bits of `word` that are in use: 0 to 63. */
    uint32_t i = 0;

    if (width == 0)
        return;
    if (count >= MANY_MIN && width <= ONE_STORE_MAX) {
        i = 4 * width <= ONE_STORE_MAX   ? put_many(values, count, width, 4, out)
            : 2 * width <= ONE_STORE_MAX ? put_many(values, count, width, 2, out)
                                         : put_many(values, count, width, 1, out);
        out += (size_t)i / 8 * width;
    }
    for (; i < count; i++) {
        uint64_t value = values[i];

        word |= value << fill;
        fill += width;
        if (fill >= 64) {
            memcpy(out, &word, sizeof word);
            out += sizeof word;
            fill -= 64;
            word = fill == 0 ? 0 : value >> (width - fill);
        }
    }
    memcpy(out, &word, (fill + 7) / 8);
}

/* A value of any width, also near the end of the bytes. */
static uint64_t get_one(const uint8_t *in, size_t size, uint64_t bit, uint64_t mask)
{
    uint64_t words[2] = {0, 0};
    size_t at = (size_t)(bit >> 3);
    unsigned shift = (unsigned)bit & 7;

    memcpy(words, in + at, size - at < sizeof words ? size - at : sizeof words);
    return (words[0] >> shift | (shift == 0 ? 0 : words[1] << (64 - shift))) & mask;
}

/* The last eight bytes as a word, or all bytes if there are fewer. */
static uint64_t last_word(const uint8_t *in, size_t size)
{
    uint64_t word = 0;

    if (size >= sizeof word) {
        memcpy(&word, in + size - sizeof word, sizeof word);
        return word;
    }
    while (size > 0)
        word = word << 8 | in[--size];
    return word;
}

void pack_get(const uint8_t *in, uint32_t count, unsigned width, uint64_t *ret_values)
{
    uint64_t mask = width == 64 ? UINT64_MAX : (1ull << width) - 1;
    size_t size = pack_size(count, width);
    uint64_t last_bit = size > sizeof(uint64_t) ? 8 * (uint64_t)(size - sizeof(uint64_t)) : 0;
    uint64_t bit = 0, word, *out = ret_values, *end = ret_values + count;

    if (width == 0) {
        memset(ret_values, 0, count * sizeof *ret_values);
        return;
    }
    if (width > ONE_LOAD_MAX) {
        for (; out < end; bit += width)
            *out++ = get_one(in, size, bit, mask);
        return;
    }
    for (; bit < last_bit; bit += width) {
        memcpy(&word, in + (bit >> 3), sizeof word);
        *out++ = word >> (bit & 7) & mask;
    }
    /* The remaining values begin in the last word, so they also end there. */
    for (word = last_word(in, size) >> (bit - last_bit); out < end; word >>= width)
        *out++ = word & mask;
}
