/*
 * promql_absence.h - tells an expression that lacks its input from one whose condition is false.
 *
 * `temp > 250` is empty for a cool oven, for a silent sensor, and for a misspelled name. So each
 * operator passes up, with its result, whether the selectors that it needs have read any series:
 *
 *     a or b        has data if either side has
 *     a unless b    has data if a has
 *     absent(a)     always has data, as has an expression without a selector
 *     any other     has data if all its operands have
 *
 * Thread   The job's.
 */
#ifndef NODE_QUERY_PROMQL_EVAL_PROMQL_ABSENCE_H
#define NODE_QUERY_PROMQL_EVAL_PROMQL_ABSENCE_H

#include "node/query/promql/parse/promql_tree.h"

/** From better to worse. */
enum promql_absence_kind {
    PROMQL_HAS_DATA,
    PROMQL_NO_SAMPLES,   /* No series has the labels, or none has samples at the time. */
    PROMQL_UNKNOWN_NAME, /* No numeric field has the metric's name. */
};

/** Zeroed, the expression has data. */
struct promql_absence {
    enum promql_absence_kind kind;
    const struct promql_node *selector; /* The one to blame. Borrowed from the tree. */
};

/** The absence of a selector that has read no series. */
struct promql_absence promql_absence_of(const struct promql_node *selector, bool is_unknown);
/** Merge the absence of operand number `arg` into that of its operator. */
void promql_absence_add(struct promql_absence *absence, const struct promql_node *node,
                        uint32_t arg, struct promql_absence operand);
/** Merge that of another range of steps of the same expression. */
void promql_absence_add_part(struct promql_absence *absence, bool is_first,
                             struct promql_absence part);
/** Describe an absence of samples. */
void promql_absence_describe(struct promql_absence absence, char text[ERR_DETAIL_MAX]);

#endif
