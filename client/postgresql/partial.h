/*
 * partial.h - what the attributes of a scan's tuples hold: columns, and partial aggregates.
 *
 * A tuple of an aggregating scan stands for a group of rows, or for a single row:
 *
 *                  tags    time              fields    partial aggregates    tests
 *     a group      set     start of its bin  null      set, or null          true or false
 *     a row        set     set               set       null                  null
 *
 * So a scan can always fall back to raw rows, and the plan does not depend on the site's version or
 * on the values of parameters. A row of nulls from an outer join is a valid single row too.
 *
 * A plan describes each attribute in SQL, with the expressions that partial_describe() makes.
 */
#ifndef CLIENT_POSTGRESQL_PARTIAL_H
#define CLIENT_POSTGRESQL_PARTIAL_H

#include "client/postgresql/formula.h"

enum partial_kind {
    PARTIAL_NONE, /* The column itself. */
    PARTIAL_TEST, /* Whether a condition on fields is true for all rows of the group (split.h). */
    PARTIAL_COUNT,
    PARTIAL_SUM,  /* That of integers is a numeric. */
    PARTIAL_MEAN, /* Only a query has it. A scan returns the sum and the count. */
    PARTIAL_MIN,
    PARTIAL_MAX,
    PARTIAL_FIRST,
    PARTIAL_LAST,
    PARTIAL_FIRST_TIME, /* The time of the first value. */
    PARTIAL_LAST_TIME,
};

/** What one attribute of the scan's tuples holds. Exactly one of the pointers is set. */
struct output {
    int position; /* In the tuple, from 0. */
    enum partial_kind kind;
    const struct column *column; /* count(*) counts the time. */
    struct formula *formula;
    Expr *test;
};

/** Return the type of the column or formula of an output. */
static inline Oid partial_operand_type(const struct output *output)
{
    return output->formula != NULL ? output->formula->type : output->column->type;
}

/** Return an output for each column, at its place in the table's own tuples. */
List *partial_all_columns(const struct table *table);

/** Return an output for each entry of the scan list of an aggregating scan. */
List *partial_scan_list(const struct scope *scope);

/** Return the kind of an aggregate function, or PARTIAL_NONE if it has no parts. */
enum partial_kind partial_kind_of(const struct scope *scope, const Aggref *call);

/** Return the type of a partial aggregate of values of `type`. */
Oid partial_type(enum partial_kind kind, Oid type);

/** Whether Millrace can compute a partial aggregate of an expression. */
bool partial_is_computable(const struct scope *scope, enum partial_kind kind, Expr *operand);

/** Describe a partial aggregate or a test. A NULL operand stands for the rows. The kinds from
 * PARTIAL_FIRST on need the call of first() or last() that they serve. */
Expr *partial_describe(enum partial_kind kind, Expr *operand, const Aggref *call);

/** Make a call of an aggregate function. */
Aggref *partial_call(Oid function, Oid type, List *arguments, Expr *filter);

static inline Expr *partial_argument(const Aggref *call, int at)
{
    return list_nth_node(TargetEntry, call->args, at)->expr;
}

#endif
