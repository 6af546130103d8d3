/*
 * label_match.h - compiled conditions on tags: =, !=, =~, !~, and ranges of values.
 *
 * Their patterns are those of pattern.h.
 *
 * Thread   One at a time.
 */
#ifndef STORAGE_CATALOG_LABEL_MATCH_H
#define STORAGE_CATALOG_LABEL_MATCH_H

#include <stdbool.h>

#include "storage/base/attrs.h"
#include "storage/base/err.h"
#include "storage/query/query.h"

struct label_match;

struct label_bounds {
    struct slice low, high; /* Both inclusive. */
};

/** `where` is borrowed. ERR_INVALID: a malformed pattern or operator; ERR_NO_MEMORY. */
MUST_CHECK enum err label_match_new(const struct query_match *where, uint32_t count,
                                    struct label_match **ret_match);
void label_match_free(struct label_match *match); /* NULL is allowed. */

uint32_t label_match_count(const struct label_match *match);
/** Condition `at`. Borrowed. */
const struct query_match *label_match_at(const struct label_match *match, uint32_t at);

/** Whether condition `at` holds for a value. ERR_LIMIT: its pattern takes too many steps. */
MUST_CHECK enum err label_match_holds(struct label_match *match, uint32_t at, struct slice value,
                                      bool *ret_holds);

/** The values that condition `at`, which has no pattern, accepts or else rejects. Borrowed. */
struct label_bounds label_match_bounds(const struct label_match *match, uint32_t at);

/** As pattern_words(), for the pattern of condition `at`. */
const struct slice *label_match_words(const struct label_match *match, uint32_t at,
                                      uint32_t *ret_count);

/** A text with which every value starts that the pattern of condition `at` matches. Borrowed. */
struct slice label_match_prefix(const struct label_match *match, uint32_t at);

#endif
