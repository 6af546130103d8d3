/*
 * template.h - the part of Go's text/template that the labels and annotations of alerts use.
 *
 *     {{ $labels.host }} is {{ if gt $value 0.9 }}very {{ end }}full: {{ $value | humanize }}
 *
 * It has pipelines, parentheses, variables, comments, trim markers, if, with, and range over
 * labels. template_function.h has the functions. There is no syntax tree: one pass parses the text
 * and writes the output, and only parses the branches that are not taken.
 *
 * Limits   TEMPLATE_OUTPUT_MAX bytes of output. Nesting, work and memory are bounded too.
 * Thread   Any.
 */
#ifndef NODE_RULES_TEMPLATE_TEMPLATE_H
#define NODE_RULES_TEMPLATE_TEMPLATE_H

#include "storage/base/bytes.h"
#include "storage/base/err.h"

enum { TEMPLATE_OUTPUT_MAX = 64 * 1024 };

struct template_data {
    struct slice labels, external_labels; /* As in promql_labels.h. */
    struct slice external_url;
    double value;
};

/** Check the syntax. ERR_INVALID: Prometheus rejects it too; ERR_LIMIT: it uses something that is
 * not supported, which the detail names. */
MUST_CHECK enum err template_check(struct slice text);

/** Append the expansion or, if that fails, a text that says why. */
void template_expand(struct slice text, const struct template_data *data, struct bytes *out);

#endif
