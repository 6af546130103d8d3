/*
 * pattern.h - a compiled pattern of PCRE2, whose work for one value is limited.
 *
 *     PATTERN_WHOLE      matches the whole value, as in Prometheus; over bytes; a dot is any byte
 *     PATTERN_ANYWHERE   is found in the value, as in InfluxQL; over characters of UTF-8, where
 *                        other bytes match nothing; a dot is no line feed; $ is only the end
 *
 * A list of plain words that must be the whole value, such as ^(a|b\.c)$, becomes a set. Dashboards
 * make such lists of thousands of words, more than PCRE2 compiles.
 *
 * Thread   One at a time for each pattern.
 */
#ifndef STORAGE_CATALOG_PATTERN_H
#define STORAGE_CATALOG_PATTERN_H

#include "storage/query/query.h"

enum pattern_kind { PATTERN_WHOLE, PATTERN_ANYWHERE };

struct pattern;

/**
 * Compile `text`. Errors speak of "the pattern for `what`". Both are borrowed for the call.
 *
 * Errors   ERR_INVALID: malformed; ERR_LIMIT: over QUERY_PATTERN_MAX, or too large once compiled;
 *          ERR_NO_MEMORY
 */
MUST_CHECK enum err pattern_new(struct slice text, enum pattern_kind kind, const char *what,
                                struct pattern **ret_pattern);
void pattern_free(struct pattern *pattern); /* NULL is allowed. */

/** Whether the pattern fits a value. ERR_LIMIT: it takes too many steps, or too long, to tell. */
MUST_CHECK enum err pattern_test(struct pattern *pattern, struct slice value, bool *ret_fits);

#endif
