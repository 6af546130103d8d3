/*
 * scope.h - which parts of an expression are columns of the scanned table, and which are operands.
 *
 * A plan can hold only PostgreSQL's own nodes. So it keeps the original expressions, and the
 * executor parses them again with the functions that the planner used. In between, PostgreSQL has
 * renumbered their columns; a scope hides that.
 */
#ifndef CLIENT_POSTGRESQL_SCOPE_H
#define CLIENT_POSTGRESQL_SCOPE_H

#include "client/postgresql/table.h"

struct scope {
    const struct table *table;
    int relation;    /* The table's index in the range table. */
    List *scan_list; /* In the executor, the target list that INDEX_VAR refers to; or NIL. */
};

/** An expression that has one value during a scan. */
struct operand {
    Expr *expr;       /* Borrowed from the plan. NULL: there is no such operand. */
    ExprState *state; /* NULL until the first evaluation. */
};

/** Return the column that a node is, or NULL. */
const struct column *scope_column(const struct scope *scope, const void *node);

/** Whether a node is a column of this kind. */
bool scope_is(const struct scope *scope, const void *node, enum column_kind kind);

/** Return the attribute numbers of the columns in an expression or a list, outside aggregates. */
Bitmapset *scope_columns(const struct scope *scope, const void *node);

/** Whether an expression uses a field, outside aggregates. */
bool scope_has_field(const struct scope *scope, const void *node);

/** Whether a node is a constant or a parameter of the statement, whose evaluation cannot fail. */
bool scope_is_literal(const void *node);

/** Return the function that a call or an operator runs, and its arguments. For any other node, the
 * result is InvalidOid and the list is empty. */
Oid scope_call(const void *node, List **ret_args);

/** Whether an expression always gives the same result for the same inputs during a scan. */
bool scope_is_repeatable(const void *node);

/** Make an operand of an expression, if it is repeatable and uses no column of the table. Columns
 * of other tables become parameters of the scan. */
bool scope_operand(const struct scope *scope, void *node, struct operand *ret_operand);

/** Evaluate an operand. Returns false if it is null. The value lasts until the next row. */
bool scope_evaluate(struct operand *operand, PlanState *scan, Datum *ret_value);

#endif
