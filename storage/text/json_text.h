/*
 * json_text.h - a pull parser for JSON, which builds no tree.
 *
 * Numbers are returned as text, since their type is not known yet and a float cannot hold 64-bit
 * integers. Bare words are not checked here, because VictoriaMetrics writes +Inf and Python NaN.
 *
 * Errors  ERR_INVALID, whose detail says what is wrong at which byte.
 * Thread  The caller's.
 */
#ifndef STORAGE_TEXT_JSON_TEXT_H
#define STORAGE_TEXT_JSON_TEXT_H

#include "storage/base/err.h"
#include "storage/base/slice.h"

struct json_text {
    const char *start, *at, *end; /* Borrowed. `at` may be set to the start of any value. */
    /* The next free byte of the caller's buffer for unescaped strings. A string needs at most as
     * many bytes there as it has in the text. */
    char *scratch;
    bool as_bytes; /* Each character of a string, up to U+00FF, stands for one byte. */
    /* Half of a surrogate pair becomes invalid UTF-8 instead of an error, for a caller that checks
     * each string and can then reject less than the whole text. */
    bool keeps_surrogates;
};

/** Skip blanks and return the next byte; 0 at the end. */
char json_text_peek(struct json_text *json);
/** Read a string and unescape it, or read a bare word. The result borrows from the text or from
 * `scratch`. */
MUST_CHECK enum err json_text_scalar(struct json_text *json, struct slice *ret_text);
/** Skip any value. Its syntax is checked only as far as needed to find its end. */
MUST_CHECK enum err json_text_skip(struct json_text *json);
/** Advance to the value of an object's next member. *first is true before the opening brace.
 * Returns ERR_END after the last member. */
MUST_CHECK enum err json_text_member(struct json_text *json, bool *first, struct slice *ret_name);
/** Advance to the next element of an array. *first is true before the opening bracket. Returns
 * ERR_END after the last element. */
MUST_CHECK enum err json_text_element(struct json_text *json, bool *first);
/** Like json_text_element(), but also read the element as a scalar. */
MUST_CHECK enum err json_text_item(struct json_text *json, bool *first, struct slice *ret_text);

#endif
