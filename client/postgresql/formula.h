/*
 * formula.h - arithmetic on fields, such as temp * 1.8 + 32, which shards compute for each row.
 *
 * Both sides use IEEE 754 in the same order, so they agree wherever PostgreSQL has a finite result.
 * But PostgreSQL raises an error for an overflow, an underflow or a division by zero, and keeps a
 * NaN. Millrace does none of that. So a formula has *guards*: conditions on a row under which none
 * of these can occur. Rows that fail a guard are left to PostgreSQL (split.h).
 *
 * The operations are + - * / and abs() of float8, the same without / of int8, and the cast of int8
 * to float8. Millrace has no numeric, and its quotient of integers is a float.
 */
#ifndef CLIENT_POSTGRESQL_FORMULA_H
#define CLIENT_POSTGRESQL_FORMULA_H

#include "client/postgresql/scope.h"
#include "client/postgresql/source.h"

struct formula {
    Oid type;
    Bitmapset *fields; /* Attribute numbers. The result is null exactly if one of them is. */
    int size;          /* How many operands and operations it has in InfluxQL. */
    const char *text;  /* Its InfluxQL, after formula_write(). */

    /* The other members are private. A leaf has a column or a constant. */
    const struct formula_operation *operation;
    struct formula *left, *right;
    const struct column *column;
    struct operand constant;
};

/** Parse an operation into the current memory context. Returns NULL if Millrace cannot do it. */
struct formula *formula_parse(const struct scope *scope, Expr *expr);

/** Evaluate the constants, set `text` in the current memory context, and append the guards to a
 * list of strings. The guards also require all fields. Returns false if no guards suffice. */
bool formula_write(struct formula *formula, struct source *source, PlanState *scan, List **guards);

#endif
