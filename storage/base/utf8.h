/*
 * utf8.h - validates, encodes and classifies one UTF-8 character.
 *
 * Thread   Any.
 */
#ifndef STORAGE_BASE_UTF8_H
#define STORAGE_BASE_UTF8_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/** The size of the character at `at`, where `left` bytes remain, at least one. Returns 0 if the
 * character is overlong, a surrogate, too large or truncated. */
static inline size_t utf8_size(const uint8_t *at, size_t left)
{
    uint8_t first = at[0];
    size_t size = first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4;

    if (first < 0x80)
        return 1;
    if (first < 0xc2 || first > 0xf4 || size > left)
        return 0;
    if ((first == 0xe0 && at[1] < 0xa0) || (first == 0xed && at[1] > 0x9f) ||
        (first == 0xf0 && at[1] < 0x90) || (first == 0xf4 && at[1] > 0x8f))
        return 0;
    for (size_t i = 1; i < size; i++) {
        if ((at[i] & 0xc0) != 0x80)
            return 0;
    }
    return size;
}

enum { UTF8_SIZE_MAX = 4 };

/** Encode a code point of up to 0x10ffff, and return its size. A surrogate gives invalid UTF-8. */
static inline size_t utf8_encode(uint32_t code, char *out)
{
    static const uint8_t leads[] = {0, 0, 0xc0, 0xe0, 0xf0};
    size_t size = code < 0x80 ? 1 : code < 0x800 ? 2 : code < 0x10000 ? 3 : 4;

    for (size_t i = size - 1; i > 0; i--, code >>= 6)
        out[i] = (char)(0x80 | (code & 0x3f));
    out[0] = (char)(leads[size] | code);
    return size;
}

/** Unlike isdigit(), it takes a plain char, which may be negative. */
static inline bool ascii_is_digit(char c)
{
    return c >= '0' && c <= '9';
}

/** A letter, a digit or an underscore. */
static inline bool ascii_is_word(char c)
{
    return ascii_is_digit(c) || c == '_' || ((c | 0x20) >= 'a' && (c | 0x20) <= 'z');
}

/** A space, a tab, a carriage return or a newline. */
static inline bool ascii_is_blank(char c)
{
    return c == ' ' || c == '\n' || c == '\r' || c == '\t';
}

/** Move past the next character of a NUL-terminated text if it is `c`, and say whether it was. */
static inline bool ascii_take(const char **text, char c)
{
    if (**text != c)
        return false;
    ++*text;
    return true;
}

#endif
