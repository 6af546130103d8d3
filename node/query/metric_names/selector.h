/*
 * selector.h - a series selector of PromQL, such as up{job=~"a|b", "host.name"!='c'}.
 *
 * A name before the braces, or a string by itself inside them, is a matcher for __name__. Strings
 * are those of PromQL: in " or ' with Go's escapes, or in ` without escapes.
 *
 * Errors   ERR_INVALID, ERR_LIMIT, and the errors of the memory account. Call selector_fini() even
 *          after an error.
 * Memory   Names and values are copies in the job's account.
 * Thread   The job's.
 */
#ifndef NODE_QUERY_METRIC_NAMES_SELECTOR_H
#define NODE_QUERY_METRIC_NAMES_SELECTOR_H

#include "node/query/core/job_memory.h"
#include "storage/query/query.h"

#define SELECTOR_NAME "__name__"

struct pattern;

/** Zeroed, it has no matchers. */
struct selector {
    struct query_match matchers[QUERY_TAGS_MAX];
    char *texts[QUERY_TAGS_MAX]; /* Owned: name and value of each. */
    uint32_t count;
};

void selector_fini(struct selector *selector, struct job_memory *memory);

/** Add a matcher. `op` is QUERY_EQUAL to QUERY_NOT_MATCHES, as in remote read. A regular expression
 * whose meaning differs between characters and bytes is anchored and stored as QUERY_FINDS or
 * QUERY_NOT_FINDS, which match by characters. */
MUST_CHECK enum err selector_add(struct selector *selector, struct job_memory *memory,
                                 struct slice name, uint64_t op, struct slice value);
/** Parse a selector and add its matchers. The text is overwritten. */
MUST_CHECK enum err selector_parse(struct selector *selector, struct job_memory *memory,
                                   char *text);
/** Parse `count` consecutive NUL-terminated texts into as many selectors. Compiling their regular
 * expressions can take minutes, so this fails with ERR_TIMEOUT after `deadline_ns`, which is as in
 * struct scan_limits. */
MUST_CHECK enum err selector_parse_all(struct selector *selectors, uint32_t count,
                                       struct job_memory *memory, char *texts,
                                       uint64_t deadline_ns);
/** Decode the quoted string at *at in place, and move *at past it. */
MUST_CHECK enum err selector_take_text(char **at, struct slice *ret_text);

/** Return the metric name that the selector requires, or "" if there is none. It is borrowed. */
const char *selector_name(const struct selector *selector);
/** Compile the regular expression of a matcher, with the errors of pattern_new(). */
MUST_CHECK enum err selector_pattern(const struct query_match *matcher,
                                     struct pattern **ret_pattern);
/** Whether the matchers in a text are certain to be quick to parse: each tilde is followed by a
 * quoted pattern without escapes, which pattern_is_trivial() accepts. */
bool selector_patterns_are_trivial(const char *text);

#endif
