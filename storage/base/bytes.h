/*
 * bytes.h - write little-endian numbers and strings into a growing array, and read them back from
 * untrusted bytes. Arrays of other types grow with the ARRAY macros.
 *
 * Writing: a failed allocation sets `failed`, and later writes do nothing. Reading: the first read
 * past the end, or a string that is too long, sets `bad`, and all later reads give zero and "". So
 * an encoder or decoder handles all its fields first and checks for failure once.
 *
 *     struct reader r = reader_on(data, size);
 *     m->shard = reader_u32(&r);
 *     m->name = reader_string(&r, NAME_MAX, &m->name_size);      borrowed from `data`
 *     if (!reader_done(&r)) return err_set(ERR_INVALID, ...);
 */
#ifndef STORAGE_BASE_BYTES_H
#define STORAGE_BASE_BYTES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "storage/base/attrs.h"
#include "storage/base/slice.h"

struct bytes {
    uint8_t *data; /* Owned. */
    size_t size;
    size_t capacity;
    bool failed; /* An allocation failed since bytes_clear(): `data` is incomplete. */
};

void bytes_fini(struct bytes *bytes); /* Frees; a zeroed struct is empty and valid. */
void bytes_wipe(struct bytes *bytes); /* The same for a secret, which is overwritten first. */
static inline void bytes_clear(struct bytes *bytes)
{
    bytes->size = 0;
    bytes->failed = false;
}
/** Append `size` bytes for the caller to fill in, and return the first; NULL: no memory. */
uint8_t *bytes_add(struct bytes *bytes, size_t size);
void bytes_put(struct bytes *bytes, const void *data, size_t size);

/** The contents, borrowed until the next change. The data of an empty buffer may be NULL. */
static inline struct slice bytes_slice(const struct bytes *bytes)
{
    return (struct slice){(const char *)bytes->data, bytes->size};
}

/** As bytes_slice(), but the data is never NULL. */
static inline struct slice bytes_text(const struct bytes *bytes)
{
    return (struct slice){bytes->size > 0 ? (const char *)bytes->data : "", bytes->size};
}

void bytes_put_text(struct bytes *bytes, const char *text); /* Without its NUL. */
void bytes_put_u8(struct bytes *bytes, uint8_t value);
void bytes_put_u16(struct bytes *bytes, uint16_t value);
void bytes_put_u32(struct bytes *bytes, uint32_t value);
void bytes_put_u64(struct bytes *bytes, uint64_t value);
void bytes_put_varint(struct bytes *bytes, uint64_t value);
void bytes_put_string(struct bytes *bytes, const void *data, size_t size); /* varint size, bytes */
/** As bytes_put_string(), for a slice. */
static inline void bytes_put_slice(struct bytes *bytes, struct slice slice)
{
    bytes_put_string(bytes, slice.data, slice.size);
}

struct reader {
    const uint8_t *at;
    const uint8_t *end;
    bool bad;
};

static inline struct reader reader_on(const void *data, size_t size)
{
    /* An empty list has no memory, and C does not let even 0 be added to NULL. */
    return (struct reader){data, size == 0 ? data : (const uint8_t *)data + size, false};
}
static inline size_t reader_left(const struct reader *reader)
{
    return reader->bad ? 0 : (size_t)(reader->end - reader->at);
}
uint8_t reader_u8(struct reader *reader);
uint16_t reader_u16(struct reader *reader);
uint32_t reader_u32(struct reader *reader);
uint64_t reader_u64(struct reader *reader);
uint64_t reader_varint(struct reader *reader);
/** A byte that is 0 or 1. Any other value sets `bad`. */
static inline bool reader_bool(struct reader *reader)
{
    uint8_t value = reader_u8(reader);

    reader->bad |= value > 1;
    return value == 1;
}
/** The next `size` bytes, borrowed. NULL, and `bad` is set, if there are fewer. */
const uint8_t *reader_take(struct reader *reader, size_t size);
/** A string as bytes_put_string() writes it, borrowed. Longer than `max` bytes: `bad` is set. */
const char *reader_string(struct reader *reader, size_t max, size_t *ret_size);
/** As reader_string(), but returns a slice. */
static inline struct slice reader_slice(struct reader *reader, size_t max)
{
    struct slice slice;

    slice.data = reader_string(reader, max, &slice.size);
    return slice;
}
/** As reader_slice(), for a text. `bad` is also set if it has a NUL, or fewer than `min` bytes. */
struct slice reader_text(struct reader *reader, size_t min, size_t max);
/** The same, copied to a C string with space for `max` bytes and a NUL. */
void reader_copy_text(struct reader *reader, size_t min, size_t max, char *ret_text);
/** Whether every byte was read and none was missing. */
static inline bool reader_done(const struct reader *reader)
{
    return !reader->bad && reader->at == reader->end;
}

/*
 * `array` is a pointer that its owner frees, and `capacity` is a uint32_t; both start at zero. The
 * macros evaluate their arguments more than once. False: there is no memory, and nothing changed.
 */

/** Make room for one more than `count` elements. The capacity starts at `first` and doubles. */
#define ARRAY_GROW(array, capacity, count, first)                                     \
    ((count) < (capacity) ||                                                          \
     array_enlarge(&(array), &(capacity), (capacity) == 0 ? (first) : 2 * (capacity), \
                   sizeof *(array), false))

/** Make room for `count` elements. New elements are not initialized. */
#define ARRAY_RESERVE(array, capacity, count) \
    ((count) <= (capacity) || array_enlarge(&(array), &(capacity), (count), sizeof *(array), false))

/** Make room for `count` elements. New elements are zeroed. */
#define ARRAY_RESERVE_ZEROED(array, capacity, count) \
    ((count) <= (capacity) || array_enlarge(&(array), &(capacity), (count), sizeof *(array), true))

/** For the macros above. `array` is the address of the pointer; `size` is that of an element. */
MUST_CHECK bool array_enlarge(void *array, uint32_t *capacity, uint32_t wanted, size_t size,
                              bool zeroed);

/** Comparisons for qsort() and bsearch() on arrays of numbers, in ascending order. */
int array_compare_u32(const void *left, const void *right);
int array_compare_u64(const void *left, const void *right);
int array_compare_i64(const void *left, const void *right);
/** Likewise for an array of pointers to NUL-terminated strings, in the order of strcmp(). */
int array_compare_text(const void *left, const void *right);

#endif
