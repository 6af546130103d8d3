/*
 * pattern.h - a compiled regular expression, with bounded memory and bounded work for one value.
 *
 *     PATTERN_WHOLE      matches the whole value; over bytes; a dot is any byte
 *     PATTERN_ANYWHERE   is found in the value, as by Go's regexp; over characters of UTF-8, where
 *                        each invalid byte counts as U+FFFD
 *
 * The first engine that takes a pattern matches it:
 *
 *     memmem   plain ASCII within a value or at one end of it, such as abc, ^abc or .*abc.*; or .*
 *     a set    a list of plain words that must be the whole value, such as ^(a|b\.c)$
 *     RE2      Go's syntax; in time linear in the size of the value
 *     PCRE2    Perl's syntax, such as look-around; it backtracks, up to a limit (pattern_pcre.h)
 *
 * Releases and engines may disagree on a pattern, so replicated state must never depend on one.
 *
 * Limits   The text of a pattern, and the size of a program for RE2, grow with the process's
 *          memory. The caller's account does not count a pattern's memory.
 * Thread   One at a time for each pattern.
 */
#ifndef STORAGE_CATALOG_PATTERN_H
#define STORAGE_CATALOG_PATTERN_H

#include "storage/query/query.h"

enum pattern_kind { PATTERN_WHOLE, PATTERN_ANYWHERE };

/* The advice that ends each error about a long pattern, or a long request that may contain one. */
#define PATTERN_ADVICE "in Grafana, set the variable's custom All value to .*"

struct pattern;

/** Scale the limits to this memory.limit, before other threads start. Without this call, they are
 * those of a process with 64 MiB. */
void pattern_set_memory(uint64_t bytes);

/** The limit for the text of a pattern, and of a query that contains it: 1/128 of the memory, at
 * most QUERY_LONG_PATTERN_MAX. */
size_t pattern_text_max(void);

/**
 * Compile `text`. `what` names its purpose in errors. Both are borrowed for the call.
 *
 * Errors   ERR_INVALID: malformed; ERR_LIMIT: over pattern_text_max(), or too large once compiled;
 *          ERR_NO_MEMORY
 */
MUST_CHECK enum err pattern_new(struct slice text, enum pattern_kind kind, const char *what,
                                struct pattern **ret_pattern);
/** As pattern_new() for PATTERN_ANYWHERE, but groups capture their text, and only RE2 is used. */
MUST_CHECK enum err pattern_new_capturing(struct slice text, const char *what,
                                          struct pattern **ret_pattern);
void pattern_free(struct pattern *pattern); /* NULL is allowed. */

/** Whether `text` needs neither RE2 nor PCRE2, and so compiles in time linear in its size. */
bool pattern_is_trivial(struct slice text, enum pattern_kind kind);

/** The values that a set matches, borrowed from the pattern. NULL: it may match others too. */
const struct slice *pattern_words(const struct pattern *pattern, uint32_t *ret_count);

/** Whether the pattern matches a value. ERR_LIMIT: it takes too much work; ERR_NO_MEMORY. */
MUST_CHECK enum err pattern_test(struct pattern *pattern, struct slice value, bool *ret_fits);

/** The text that the group with this number or name captured in the last match of pattern_test(),
 * or an empty slice. It is borrowed from the value or the pattern until the next test. */
struct slice pattern_group(const struct pattern *pattern, struct slice name);

#endif
