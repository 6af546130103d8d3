/*
 * template.h - the part of Go's text/template that the labels and annotations of alerts use.
 *
 *     {{ $labels.host }} is {{ if gt $value 0.9 }}very {{ end }}full: {{ $value | humanize }}
 *
 * It has pipelines, parentheses, variables, comments, trim markers, if, with, and range over
 * labels and samples. template_function.h has the functions. There is no syntax tree: one pass
 * parses the text and writes the output, and only parses the branches that are not taken.
 *
 * Limits   TEMPLATE_OUTPUT_MAX bytes of output. Nesting, work and memory are bounded too.
 * Thread   Any.
 */
#ifndef NODE_RULES_TEMPLATE_TEMPLATE_H
#define NODE_RULES_TEMPLATE_TEMPLATE_H

#include "node/query/promql/series/promql_notes.h"
#include "node/rules/template/template_value.h"

enum { TEMPLATE_OUTPUT_MAX = 64 * 1024 };

/* How the details of two errors begin. The first goes on to quote the template. */
#define TEMPLATE_SYNTAX_ERROR "syntax error at: "
#define TEMPLATE_FIELD_ERROR  "cannot evaluate field "

/** A value that a template can use as $variable and as .Field. */
struct template_member {
    const char *variable, *field;
    struct template_value value;
};

struct template_data {
    struct slice labels, external_labels; /* As in promql_labels.h. */
    struct slice external_url;
    double value;
    /* Get the result of a query, which is borrowed until the expansion ends, or return ERR_END if
     * it is not known yet. If this is NULL, no result is known. */
    enum err (*query)(void *arg, struct slice text, struct template_value *ret_samples);
    void *query_arg;
    struct promql_notes *warnings;         /* May be NULL. */
    const struct template_member *members; /* Beyond those that every template has. */
    uint32_t member_count;
};

/** Check the syntax. ERR_INVALID means that Prometheus rejects the template too, and ERR_LIMIT that
 * it uses an unsupported feature, which the detail names. */
MUST_CHECK enum err template_check(struct slice text);
/** As template_check(), for a template that may use the members of `data`. */
MUST_CHECK enum err template_check_with(struct slice text, const struct template_data *data);

/** Append the expansion or, after an error, a text that explains the error. ERR_END means that the
 * template needs the result of a query that is not known yet, and nothing is appended. */
MUST_CHECK enum err template_expand(struct slice text, const struct template_data *data,
                                    struct bytes *out);

#endif
