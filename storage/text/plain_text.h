/*
 * plain_text.h - copies a text, and tells whether it is certain to need no escapes or quotes.
 *
 * A plain text has no quote and no control byte. For JSON it also has no backslash and only ASCII,
 * and for CSV no comma or semicolon. Most texts are a few bytes long, so they are handled as words
 * that overlap, instead of in a loop over bytes.
 *
 * Thread   Any.
 */
#ifndef STORAGE_TEXT_PLAIN_TEXT_H
#define STORAGE_TEXT_PLAIN_TEXT_H

#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#include "storage/base/slice.h"

/* Whether one of eight bytes may need an escape or quotes. Subtracting sets the high bit of a byte
 * that is too small, and a borrow can only add to the bytes that are found. */
static inline bool plain_text_needs_care(uint64_t word, bool json)
{
    const uint64_t ones = UINT64_C(0x0101010101010101);
    uint64_t found = (word - ones * ' ') | ((word ^ ones * '"') - ones) |
                     ((word ^ ones * (json ? '\\' : ',')) - ones);

    found = json ? found | word | (word + ones) : (found | ((word ^ ones * ';') - ones)) & ~word;
    return (found & ones << 7) != 0;
}

/** Copy a text to `at`, and return whether it is plain for JSON, or else for CSV. */
static inline __attribute__((always_inline)) bool plain_text_copy(char *at, struct slice text,
                                                                  bool json)
{
    uint32_t low, high;
    uint64_t word;
    bool plain = true;

    if (text.size < 4) {
        word = UINT64_C(0x6161616161616161); /* Letters stand in for the missing bytes. */
        for (size_t i = 0; i < text.size; i++) {
            at[i] = text.data[i];
            word = word << 8 | (uint8_t)text.data[i];
        }
    } else if (text.size < 8) {
        memcpy(&low, text.data, 4);
        memcpy(&high, text.data + text.size - 4, 4);
        memcpy(at, &low, 4);
        memcpy(at + text.size - 4, &high, 4);
        word = (uint64_t)high << 32 | low;
    } else {
        for (size_t i = 0; i + 8 < text.size; i += 8) {
            memcpy(&word, text.data + i, 8);
            memcpy(at + i, &word, 8);
            plain &= !plain_text_needs_care(word, json);
        }
        memcpy(&word, text.data + text.size - 8, 8);
        memcpy(at + text.size - 8, &word, 8);
    }
    return plain && !plain_text_needs_care(word, json);
}

#endif
