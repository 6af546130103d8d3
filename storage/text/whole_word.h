/*
 * whole_word.h - finds a name in a text whose syntax is not known, such as a rule or a query.
 *
 * Thread   Any.
 */
#ifndef STORAGE_TEXT_WHOLE_WORD_H
#define STORAGE_TEXT_WHOLE_WORD_H

#include <ctype.h>

#include "storage/base/slice.h"

/** Whether the text has the word, with no letter or digit beside it. An underscore may be there,
 * since PromQL joins a table and a field with one. The empty word is never found. */
static inline bool whole_word_is_in(struct slice text, struct slice word)
{
    for (size_t at = 0; word.size > 0 && at + word.size <= text.size; at++)
        if (memcmp(text.data + at, word.data, word.size) == 0 &&
            (at == 0 || !isalnum((unsigned char)text.data[at - 1])) &&
            (at + word.size == text.size || !isalnum((unsigned char)text.data[at + word.size])))
            return true;
    return false;
}

#endif
