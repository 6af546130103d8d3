/*
 * column_float.h - float64 columns, restored bit for bit.
 *
 * Most sensors send decimals: 21.37 is 2137 / 10^2, and 2137 needs few bits. So each chunk of
 * COLUMN_CHUNK values has one of these forms:
 *
 *     exponent 0..12 | varint exceptions | integers (column_int.h) | exceptions
 *     64 + shift 0..63 | integers: the bit patterns, shifted right by `shift`
 *     32 | a grid (column_grid.h)
 *     33 | varint entries | the entries, in one of the forms above | integers: each value's entry
 *
 * In the first form a value is (double)n / 10^exponent, where n is a signed integer of at most 52
 * bits. That is one correctly rounded division, so every CPU gets the same bits (column_decimal.h).
 * The writer tries it with each value. Values that come out differently (NaN, -0.0, one third) are
 * exceptions. Each is written as its distance from the place after the previous exception, a
 * varint, and its eight bytes.
 *
 * The last two forms belong to codecs 4 and 5. They are not tried on short decimals without
 * exceptions, which are cheap to write and are aggregated without becoming floats.
 */
#ifndef STORAGE_CODEC_COLUMN_FLOAT_H
#define STORAGE_CODEC_COLUMN_FLOAT_H

#include <stdbool.h>

#include "storage/base/bytes.h"
#include "storage/codec/column.h"

enum { COLUMN_FLOAT_SHIFTED = 64 }; /* Added to the shift of bit patterns. */

/** Append `count` bit patterns in the forms of `codec`. Returns the lowest codec that has all the
 * forms that were chosen. */
enum column_codec column_float_put(const uint64_t *bits, uint32_t count, enum column_codec codec,
                                   struct bytes *out);
/** The same for one chunk: 1 to COLUMN_CHUNK values. `ret_decimals` may be NULL. */
enum column_codec column_float_put_chunk(const uint64_t *bits, uint32_t count,
                                         enum column_codec codec, struct bytes *out,
                                         struct column_decimals *ret_decimals);

/** Like column_int_get_some(), for bit patterns. Sets reader->bad if the bytes are damaged, as all
 * functions below do. */
void column_float_get_some(struct reader *reader, uint32_t count, uint32_t first, uint32_t end,
                           uint64_t *ret_bits);

/** Like column_int_get_one(), for bit patterns. */
uint64_t column_float_get_one(struct reader *reader, uint32_t count, uint32_t at);

/** One chunk: 1 to COLUMN_CHUNK values. */
void column_float_get_chunk(struct reader *reader, uint32_t count, uint64_t *ret_bits);
void column_float_skip_chunk(struct reader *reader, uint32_t count);

#endif
