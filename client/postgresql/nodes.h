/*
 * nodes.h - constructors for the expressions that a rewritten query needs.
 *
 * Memory   Results are in the current memory context, and share their arguments.
 */
#ifndef CLIENT_POSTGRESQL_NODES_H
#define CLIENT_POSTGRESQL_NODES_H

#include "client/postgresql/compat.h"

Expr *nodes_int8(int64 value);
Expr *nodes_float8(double value);

/** A call of a built-in function that needs no collation. `second` may be NULL. */
Expr *nodes_call(Oid function, Expr *first, Expr *second);

/** `value IS NOT NULL`, which does not look into a record. */
Expr *nodes_is_present(Expr *value);

/** `coalesce(value, otherwise)`, for two expressions of one type. */
Expr *nodes_coalesce(Expr *value, Expr *otherwise);

/** `CASE WHEN condition THEN value ELSE otherwise END`. `otherwise` may be NULL. */
Expr *nodes_choice(Expr *condition, Expr *value, Expr *otherwise);

/** Take the first branch off a CASE, or off a COALESCE that starts with a column, so that the node
 * equals nodes_choice() of the results. Returns false for any other node, or a very long one. */
bool nodes_split_choice(Expr *node, Expr **ret_condition, Expr **ret_value, Expr **ret_otherwise);

#endif
