/*
 * influxql_terms.h - recognizes the forms in which a condition compares tags.
 *
 * Thread   Any.
 */
#ifndef NODE_QUERY_INFLUXQL_PLAN_INFLUXQL_TERMS_H
#define NODE_QUERY_INFLUXQL_PLAN_INFLUXQL_TERMS_H

#include <string.h>

#include "node/query/influxql/parse/influxql_tree.h"

static inline bool influxql_terms_is_negation(const struct influxql_expr *comparison)
{
    return comparison->op == INFLUXQL_NOT_EQUAL || comparison->op == INFLUXQL_NOT_MATCHES;
}

static inline bool influxql_terms_is_equality(const struct influxql_expr *expr)
{
    return influxql_tree_is_op(expr, INFLUXQL_EQUAL) ||
           influxql_tree_is_op(expr, INFLUXQL_NOT_EQUAL);
}

static inline bool influxql_terms_may_be_tag(const struct influxql_expr *expr)
{
    return expr->kind == INFLUXQL_NAME && expr->text[0] != '\0' && !influxql_tree_is_time(expr) &&
           (expr->cast == INFLUXQL_CAST_NONE || expr->cast == INFLUXQL_CAST_TAG);
}

static inline bool influxql_terms_is_table_name(const struct influxql_expr *name)
{
    return name->cast == INFLUXQL_CAST_NONE && strcmp(name->text, "_name") == 0;
}

/** The name that an expression compares with a string or a pattern, or NULL. */
static inline const struct influxql_expr *
influxql_terms_compared_name(const struct influxql_expr *expr)
{
    const struct influxql_expr *left = expr->first;

    if (influxql_tree_is_op(expr, INFLUXQL_MATCHES) ||
        influxql_tree_is_op(expr, INFLUXQL_NOT_MATCHES))
        return influxql_terms_may_be_tag(left) ? left : NULL;
    if (!influxql_terms_is_equality(expr))
        return NULL;
    if (left->kind == INFLUXQL_TEXT)
        return influxql_terms_may_be_tag(left->next) ? left->next : NULL;
    return influxql_terms_may_be_tag(left) && left->next->kind == INFLUXQL_TEXT ? left : NULL;
}

/** Whether an OR has the form tag != 'a' OR tag = '', and so states that the tag may be missing. */
static inline bool influxql_terms_expects_missing(const struct influxql_expr *list, const char *tag)
{
    bool is_negated = false, is_empty = false;

    for (const struct influxql_expr *one = list->first; one != NULL; one = one->next) {
        if (influxql_terms_compared_name(one) == NULL || strcmp(one->first->text, tag) != 0)
            continue;
        is_negated |= influxql_terms_is_negation(one);
        is_empty |= one->op == INFLUXQL_EQUAL && one->first->next->text[0] == '\0';
    }
    return is_negated && is_empty;
}

/** Grafana writes "All" in these ways. They select the same rows however the name is spelled. */
static inline bool influxql_terms_matches_all(const char *pattern)
{
    return strcmp(pattern, ".*") == 0 || strcmp(pattern, "^.*$") == 0;
}

#endif
