#include "storage/codec/column_float.h"

#include <stdbool.h>
#include <string.h>

#include "storage/codec/column_decimal.h"
#include "storage/codec/column_dictionary.h"
#include "storage/codec/column_grid.h"
#include "storage/codec/column_int.h"
#include "storage/codec/simd.h"

enum {
    EXPONENT_MAX = COLUMN_DECIMAL_EXPONENT_MAX,
    SHIFTED = COLUMN_FLOAT_SHIFTED,
    GRID = 32,
    DICTIONARY = 33,
    SAMPLE_MAX = 32,      /* Values that decide the exponent. */
    SAMPLE_MISSES = 4,    /* If no exponent fits this many of them, the values are no decimals. */
    EXCEPTION_SHARE = 16, /* At most one value of 16 may be an exception. */
    EXCEPTION_BITS = 80,  /* What an exception costs. */
    /* A grid or a dictionary takes longer to read, so it must save at least one byte of 8. */
    SAVED_SHARE = 8,
    /* No sensor measures this many decimal places. They come from printing a computed value. */
    LONG_EXPONENT = 10,
};

/* ---- Choosing ------------------------------------------------------------------------------ */

/* The smallest exponent, at least `from`, that fits the value; EXPONENT_MAX + 1 if none does. */
static unsigned fit(uint64_t bits, unsigned from)
{
    for (unsigned exponent = from; exponent <= EXPONENT_MAX; exponent++) {
        uint64_t miss;

        (void)column_decimal_integer(bits, column_decimal(exponent), &miss);
        if (miss == 0)
            return exponent;
    }
    return EXPONENT_MAX + 1;
}

/* The exponent that fits a sample of the values. EXPONENT_MAX + 1: they are no decimals. */
static unsigned guess_exponent(const uint64_t *bits, uint32_t count)
{
    uint32_t step = count <= SAMPLE_MAX ? 1 : count / SAMPLE_MAX;
    unsigned exponent = 0;
    unsigned misses = 0;

    for (uint32_t i = 0; i < count; i += step) {
        unsigned fitting = fit(bits[i], exponent);

        if (fitting <= EXPONENT_MAX)
            exponent = fitting;
        else if (++misses >= SAMPLE_MISSES)
            return EXPONENT_MAX + 1;
    }
    return exponent;
}

struct exceptions {
    uint32_t count;
    uint32_t at[COLUMN_CHUNK / EXCEPTION_SHARE];
};

/* Find the values that do not fit the exponent. False: there are too many. */
static bool find_exceptions(const uint64_t *bits, uint32_t count, unsigned exponent,
                            struct exceptions *ret_exceptions)
{
    struct column_decimal decimal = column_decimal(exponent);

    ret_exceptions->count = 0;
    for (uint32_t i = 0; i < count; i++) {
        uint64_t miss;

        (void)column_decimal_integer(bits[i], decimal, &miss);
        if (miss == 0)
            continue;
        if (ret_exceptions->count == count / EXCEPTION_SHARE)
            return false;
        ret_exceptions->at[ret_exceptions->count++] = i;
    }
    return true;
}

/* Whether it is shorter to give all values the digits that the first exception needs. Each digit
 * costs 3.3 bits for every value. */
static bool worth_raising(const struct exceptions *exceptions, unsigned digits, uint32_t count)
{
    return (uint64_t)exceptions->count * EXCEPTION_BITS > (uint64_t)digits * count * 10 / 3;
}

/* Find exponent, integers and exceptions of a chunk. False: its values are no decimals. */
static bool find_integers(const uint64_t *bits, uint32_t count, unsigned *ret_exponent,
                          uint64_t *ret_integers, struct exceptions *ret_exceptions)
{
    unsigned exponent = guess_exponent(bits, count);

    ret_exceptions->count = 0;
    while (exponent <= EXPONENT_MAX) {
        bool few;
        uint32_t first = 0;
        unsigned raised;

        *ret_exponent = exponent;
        if (simd_kernels()->to_integers(bits, count, exponent, ret_integers) == 0) {
            ret_exceptions->count = 0;
            return true;
        }
        few = find_exceptions(bits, count, exponent, ret_exceptions);
        if (ret_exceptions->count > 0)
            first = ret_exceptions->at[0];
        else /* A chunk too short for exceptions. */
            while (fit(bits[first], exponent) == exponent)
                first++;
        raised = fit(bits[first], exponent + 1);
        if (few &&
            (raised > EXPONENT_MAX || !worth_raising(ret_exceptions, raised - exponent, count)))
            return true;
        exponent = raised;
    }
    return false;
}

/* ---- Writing ------------------------------------------------------------------------------- */

static bool put_integers(const uint64_t *integers, uint32_t count, bool dense, struct bytes *out)
{
    if (dense)
        return column_int_put_dense_chunk(integers, count, out);
    column_int_put_chunk(integers, count, out);
    return false;
}

static bool put_decimals(const uint64_t *bits, uint32_t count, unsigned exponent, bool dense,
                         uint64_t *integers, const struct exceptions *exceptions, struct bytes *out)
{
    uint32_t next = 0;
    bool is_dense;

    /* An exception's place gets the number of its neighbour, which is cheap whatever the order. */
    for (uint32_t i = 0; i < exceptions->count; i++) {
        uint32_t at = exceptions->at[i];

        integers[at] = at == 0 ? 0 : integers[at - 1];
    }
    bytes_put_u8(out, (uint8_t)exponent);
    bytes_put_varint(out, exceptions->count);
    is_dense = put_integers(integers, count, dense, out);
    for (uint32_t i = 0; i < exceptions->count; i++) {
        bytes_put_varint(out, exceptions->at[i] - next);
        bytes_put_u64(out, bits[exceptions->at[i]]);
        next = exceptions->at[i] + 1;
    }
    return is_dense;
}

/* If a sensor's float32 was widened, each value ends in 29 zeros. */
static bool put_patterns(const uint64_t *bits, uint32_t count, bool dense, uint64_t *integers,
                         struct bytes *out)
{
    uint64_t any = 0;
    unsigned shift;

    for (uint32_t i = 0; i < count; i++)
        any |= bits[i];
    shift = any == 0 ? 0 : (unsigned)__builtin_ctzll(any);
    for (uint32_t i = 0; i < count; i++)
        integers[i] = bits[i] >> shift;
    bytes_put_u8(out, (uint8_t)(SHIFTED + shift));
    return put_integers(integers, count, dense, out);
}

static struct column_decimals total_decimals(const uint64_t *integers, uint32_t count,
                                             unsigned exponent)
{
    struct simd_totals totals;

    simd_kernels()->reduce_integers(integers, count, &totals);
    return (struct column_decimals){true, exponent, (int64_t)totals.sum, totals.min, totals.max};
}

/* Write a chunk as decimals or as bit patterns. Returns whether all are short decimals. Unless
 * `decimals` is NULL, it is set if all are decimals. */
static bool put_plain(const uint64_t *bits, uint32_t count, bool dense, bool *ret_is_dense,
                      struct column_decimals *decimals, struct bytes *out)
{
    _Alignas(64) uint64_t integers[COLUMN_CHUNK];
    struct exceptions exceptions;
    unsigned exponent;

    if (!find_integers(bits, count, &exponent, integers, &exceptions)) {
        *ret_is_dense = put_patterns(bits, count, dense, integers, out);
        return false;
    }
    if (decimals != NULL && exceptions.count == 0)
        *decimals = total_decimals(integers, count, exponent);
    *ret_is_dense = put_decimals(bits, count, exponent, dense, integers, &exceptions, out);
    return exceptions.count == 0 && exponent < LONG_EXPONENT;
}

/* The output ends with two forms of a chunk, at `first` and at `second`. Keep the second one if it
 * is clearly shorter, and otherwise the first. Returns whether the second one is kept. */
static bool keep_shorter(size_t first, size_t second, struct bytes *out)
{
    size_t size = out->size - second;

    if (out->failed)
        return false;
    if (size >= second - first - (second - first) / SAVED_SHARE) {
        out->size = second;
        return false;
    }
    memmove(out->data + first, out->data + second, size);
    out->size = first + size;
    return true;
}

/* Replace the chunk at `start`, the last one of the output, if a grid is shorter. */
static bool try_grid(const uint64_t *bits, uint32_t count, size_t start, struct bytes *out)
{
    size_t end = out->size;
    struct column_grid grid;

    if (!column_grid_find(bits, count, &grid))
        return false;
    bytes_put_u8(out, GRID);
    column_grid_put(bits, count, grid, out);
    return keep_shorter(start, end, out);
}

/* As try_grid(), for a dictionary. */
static bool try_dictionary(const uint64_t *bits, uint32_t count, size_t start, struct bytes *out)
{
    struct column_dictionary dictionary;
    size_t end = out->size, entries_at;
    bool is_dense;

    if (!column_dictionary_build(bits, count, &dictionary))
        return false;
    bytes_put_u8(out, DICTIONARY);
    bytes_put_varint(out, dictionary.count);
    entries_at = out->size;
    if (!put_plain(dictionary.entries, dictionary.count, true, &is_dense, NULL, out))
        (void)try_grid(dictionary.entries, dictionary.count, entries_at, out);
    (void)column_int_put_dense_chunk(dictionary.indexes, count, out);
    return keep_shorter(start, end, out);
}

enum column_codec column_float_put_chunk(const uint64_t *bits, uint32_t count,
                                         enum column_codec codec, struct bytes *out,
                                         struct column_decimals *ret_decimals)
{
    size_t start = out->size;
    enum column_codec needed;
    bool is_dense, is_short;

    if (ret_decimals != NULL)
        *ret_decimals = (struct column_decimals){.are_all = false};
    is_short = put_plain(bits, count, codec >= COLUMN_CODEC_DENSE, &is_dense, ret_decimals, out);
    needed = is_dense ? COLUMN_CODEC_DENSE : COLUMN_CODEC_PLAIN;
    if (!is_short && codec >= COLUMN_CODEC_GRIDS && try_grid(bits, count, start, out))
        needed = COLUMN_CODEC_GRIDS;
    if (!is_short && codec >= COLUMN_CODEC_DICTIONARIES && try_dictionary(bits, count, start, out))
        needed = COLUMN_CODEC_DICTIONARIES;
    return needed;
}

enum column_codec column_float_put(const uint64_t *bits, uint32_t count, enum column_codec codec,
                                   struct bytes *out)
{
    enum column_codec needed = COLUMN_CODEC_PLAIN;

    for (uint32_t at = 0; at < count; at += COLUMN_CHUNK) {
        enum column_codec own = column_float_put_chunk(
            bits + at, count - at < COLUMN_CHUNK ? count - at : COLUMN_CHUNK, codec, out, NULL);

        needed = own > needed ? own : needed;
    }
    return needed;
}

/* ---- Reading ------------------------------------------------------------------------------- */

static void get_decimals(struct reader *reader, unsigned exponent, uint32_t count,
                         uint64_t *ret_bits)
{
    uint64_t exceptions = reader_varint(reader);
    uint64_t next = 0;

    column_int_get_chunk(reader, count, ret_bits);
    if (reader->bad)
        return;
    if (simd_kernels()->to_floats(ret_bits, count, exponent) != 0) {
        reader->bad = true;
        return;
    }
    for (; exceptions > 0; exceptions--) {
        uint64_t distance = reader_varint(reader);
        uint64_t bits = reader_u64(reader);

        if (reader->bad || distance >= count - next) {
            reader->bad = true;
            return;
        }
        ret_bits[next + distance] = bits;
        next += distance + 1;
    }
}

static void get_patterns(struct reader *reader, unsigned shift, uint32_t count, uint64_t *ret_bits)
{
    column_int_get_chunk(reader, count, ret_bits);
    if (reader->bad)
        return;
    for (uint32_t i = 0; i < count; i++)
        ret_bits[i] <<= shift;
}

/* Read a chunk whose form has been read, and is not a dictionary. */
static void get_values(struct reader *reader, uint8_t form, uint32_t count, uint64_t *ret_bits)
{
    if (form <= EXPONENT_MAX)
        get_decimals(reader, form, count, ret_bits);
    else if (form >= SHIFTED && form < SHIFTED + 64)
        get_patterns(reader, form - SHIFTED, count, ret_bits);
    else if (form == GRID)
        column_grid_get(reader, count, ret_bits);
    else
        reader->bad = true;
}

static uint32_t get_entry_count(struct reader *reader, uint32_t count)
{
    uint64_t entries = reader_varint(reader);

    reader->bad |= entries < 1 || entries > count;
    return (uint32_t)entries;
}

static void get_dictionary(struct reader *reader, uint32_t count, uint64_t *ret_bits)
{
    uint64_t entries[COLUMN_CHUNK];
    uint32_t entry_count = get_entry_count(reader, count);
    uint8_t form = reader_u8(reader);

    if (!reader->bad)
        get_values(reader, form, entry_count, entries);
    if (!reader->bad)
        column_int_get_chunk(reader, count, ret_bits);
    if (reader->bad)
        return;
    for (uint32_t i = 0; i < count; i++) {
        if (ret_bits[i] >= entry_count) {
            reader->bad = true;
            return;
        }
        ret_bits[i] = entries[ret_bits[i]];
    }
}

void column_float_get_chunk(struct reader *reader, uint32_t count, uint64_t *ret_bits)
{
    uint8_t form = reader_u8(reader);

    if (form == DICTIONARY)
        get_dictionary(reader, count, ret_bits);
    else
        get_values(reader, form, count, ret_bits);
}

static void skip_values(struct reader *reader, uint8_t form, uint32_t count)
{
    uint64_t exceptions = form <= EXPONENT_MAX ? reader_varint(reader) : 0;

    if (form == GRID)
        column_grid_skip(reader, count);
    else
        column_int_skip_chunk(reader, count);
    for (; exceptions > 0 && !reader->bad; exceptions--) {
        (void)reader_varint(reader);
        (void)reader_u64(reader);
    }
}

void column_float_skip_chunk(struct reader *reader, uint32_t count)
{
    uint8_t form = reader_u8(reader);

    if (form == DICTIONARY) {
        uint32_t entry_count = get_entry_count(reader, count);

        form = reader_u8(reader);
        if (!reader->bad)
            skip_values(reader, form, entry_count);
        if (!reader->bad)
            column_int_skip_chunk(reader, count);
    } else {
        skip_values(reader, form, count);
    }
}

void column_float_get_some(struct reader *reader, uint32_t count, uint32_t first, uint32_t end,
                           uint64_t *ret_bits)
{
    for (uint32_t at = 0; at < end && !reader->bad; at += COLUMN_CHUNK) {
        uint32_t size = count - at < COLUMN_CHUNK ? count - at : COLUMN_CHUNK;

        if (at + size > first)
            column_float_get_chunk(reader, size, ret_bits + at);
        else
            column_float_skip_chunk(reader, size);
    }
}

static uint64_t get_one_decimal(struct reader *reader, unsigned exponent, uint32_t count,
                                uint32_t at)
{
    uint64_t exceptions = reader_varint(reader), next = 0;
    uint64_t value = column_int_get_one_of_chunk(reader, count, at);

    if (!reader->bad && column_decimal_outside(value) != 0)
        reader->bad = true;
    value = column_decimal_bits(value, column_decimal(exponent));
    for (; exceptions > 0 && !reader->bad; exceptions--) {
        uint64_t distance = reader_varint(reader);
        uint64_t bits = reader_u64(reader);

        if (reader->bad || distance >= count - next) {
            reader->bad = true;
            return 0;
        }
        next += distance + 1;
        if (next == (uint64_t)at + 1)
            value = bits;
    }
    return value;
}

static uint64_t get_one_of_all(struct reader *reader, uint8_t form, uint32_t count, uint32_t at)
{
    uint64_t bits[COLUMN_CHUNK];

    if (form == DICTIONARY)
        get_dictionary(reader, count, bits);
    else
        get_values(reader, form, count, bits);
    return reader->bad ? 0 : bits[at];
}

uint64_t column_float_get_one(struct reader *reader, uint32_t count, uint32_t at)
{
    uint8_t form;

    for (; at >= COLUMN_CHUNK && !reader->bad; at -= COLUMN_CHUNK, count -= COLUMN_CHUNK)
        column_float_skip_chunk(reader, COLUMN_CHUNK);
    form = reader_u8(reader);
    count = count < COLUMN_CHUNK ? count : COLUMN_CHUNK;
    if (!reader->bad && form <= EXPONENT_MAX)
        return get_one_decimal(reader, form, count, at);
    if (!reader->bad && form >= SHIFTED && form < SHIFTED + 64)
        return column_int_get_one_of_chunk(reader, count, at) << (form - SHIFTED);
    return reader->bad ? 0 : get_one_of_all(reader, form, count, at);
}
