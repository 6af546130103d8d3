/*
 * column_string.h - columns of byte strings.
 *
 *     1 | sizes: integers (column_int.h) | the bytes, back to back
 *     2 | varint entries | their sizes: integers | their bytes | for each value its entry: integers
 *
 * The second form is for few different strings (states, versions): entries are in the order of
 * their first use. Repetitions within the bytes of the first form are left to LZ4.
 *
 * In memory a string is a u64: its offset in a text that all strings share in the low 32 bits, its
 * size in the high 32 bits.
 */
#ifndef STORAGE_CODEC_COLUMN_STRING_H
#define STORAGE_CODEC_COLUMN_STRING_H

#include <stdint.h>

#include "storage/base/bytes.h"

static inline uint64_t column_string_make(uint32_t offset, uint32_t size)
{
    return (uint64_t)size << 32 | offset;
}

static inline uint32_t column_string_offset(uint64_t string)
{
    return (uint32_t)string;
}

static inline uint32_t column_string_size(uint64_t string)
{
    return (uint32_t)(string >> 32);
}

/** Append `count` strings that point into `text`. */
void column_string_put(const uint64_t *strings, uint32_t count, const char *text,
                       struct bytes *out);

/** The same for strings that are likely to repeat, perhaps only after many others, as the tags of
 * interleaved series do. This takes longer to give up on entries. */
void column_string_put_repeating(const uint64_t *strings, uint32_t count, const char *text,
                                 struct bytes *out);

/** Read `count` strings; *ret_text is borrowed from the reader's bytes. Sets reader->bad. */
void column_string_get(struct reader *reader, uint32_t count, uint64_t *ret_strings,
                       const char **ret_text);

#endif
