/*
 * slice.h - a view of bytes that are owned elsewhere: a name, a key, a value.
 */
#ifndef STORAGE_BASE_SLICE_H
#define STORAGE_BASE_SLICE_H

#include <stdbool.h>
#include <stddef.h>
#include <string.h>
#include <strings.h>

struct slice {
    const char *data; /* Borrowed; not NUL-terminated. May be NULL if `size` is 0. */
    size_t size;      /* Bytes. */
};

/** A NUL-terminated string, without its NUL. */
static inline struct slice slice_from_text(const char *text)
{
    return (struct slice){text, strlen(text)};
}

static inline bool slice_equal(struct slice a, struct slice b)
{
    return a.size == b.size && (a.size == 0 || memcmp(a.data, b.data, a.size) == 0);
}

/** Compare the first and the last `word` bytes of two slices of one size. They may overlap. */
static inline __attribute__((always_inline)) bool slice_ends_equal(struct slice a, struct slice b,
                                                                   size_t word)
{
    return memcmp(a.data, b.data, word) == 0 &&
           memcmp(a.data + a.size - word, b.data + a.size - word, word) == 0;
}

/** As slice_equal(), for names on the way of a row: calling memcmp() takes longer than they do. */
static inline __attribute__((always_inline)) bool slice_equal_short(struct slice a, struct slice b)
{
    if (a.size != b.size || a.size < 2 || a.size > 32)
        return slice_equal(a, b);
    if (a.size < 4)
        return slice_ends_equal(a, b, 2);
    if (a.size < 8)
        return slice_ends_equal(a, b, 4);
    return a.size <= 16 ? slice_ends_equal(a, b, 8) : slice_ends_equal(a, b, 16);
}

/** Below, at or above 0 if `a` sorts before, with or after `b`. A prefix sorts first. */
static inline int slice_compare(struct slice a, struct slice b)
{
    size_t common = a.size < b.size ? a.size : b.size;
    int order = common == 0 ? 0 : memcmp(a.data, b.data, common);

    return order != 0 ? order : (a.size > b.size) - (a.size < b.size);
}

/** slice_compare() for qsort() and bsearch() over an array of slices. */
static inline int slice_compare_cb(const void *a, const void *b)
{
    return slice_compare(*(const struct slice *)a, *(const struct slice *)b);
}

static inline bool slice_is(struct slice slice, const char *text)
{
    return slice_equal(slice, slice_from_text(text));
}

/** `texts` ends with NULL. */
static inline bool slice_is_one_of(struct slice slice, const char *const *texts)
{
    while (*texts != NULL && !slice_is(slice, *texts))
        texts++;
    return *texts != NULL;
}

/** The index of a slice among `count` texts, or `count` if it is none of them. */
static inline unsigned slice_index_in(struct slice slice, const char *const *texts, unsigned count)
{
    unsigned at = 0;

    while (at < count && !slice_is(slice, texts[at]))
        at++;
    return at;
}

static inline bool slice_starts_with(struct slice slice, const char *text)
{
    return slice.size >= strlen(text) && memcmp(slice.data, text, strlen(text)) == 0;
}

/** Remove `text` from the start of a slice, and say whether it was there. */
static inline bool slice_take(struct slice *slice, const char *text)
{
    if (!slice_starts_with(*slice, text))
        return false;
    *slice = (struct slice){slice->data + strlen(text), slice->size - strlen(text)};
    return true;
}

static inline bool slice_starts_with_any_case(struct slice slice, const char *text)
{
    return slice.size >= strlen(text) && strncasecmp(slice.data, text, strlen(text)) == 0;
}

static inline bool slice_is_any_case(struct slice slice, const char *text)
{
    return slice.size == strlen(text) && strncasecmp(slice.data, text, slice.size) == 0;
}

static inline bool slice_contains(struct slice slice, const char *text)
{
    return memmem(slice.data, slice.size, text, strlen(text)) != NULL;
}

static inline bool text_starts_with(const char *text, const char *start)
{
    return strncmp(text, start, strlen(start)) == 0;
}

/** Whether `text` ends with `suffix` and has something before it. */
static inline bool text_has_suffix(const char *text, const char *suffix)
{
    size_t size = strlen(text), suffix_size = strlen(suffix);

    return size > suffix_size && strcmp(text + size - suffix_size, suffix) == 0;
}

#endif
