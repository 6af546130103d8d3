/*
 * rewrite.h - a query's grouping keys and aggregates, as expressions over an aggregating scan.
 *
 * The results are ordinary SQL, which is right for both kinds of tuple in partial.h. Brackets stand
 * for an attribute that the scan computes, and `rows` is coalesce([count(*)], 1):
 *
 *     max(temp)                     max(coalesce([max(temp)], temp))
 *     avg(temp)                     the quotient of the rewritten sum and count
 *     sum(asset.weight)             sum(asset.weight * rows)
 *     count(DISTINCT device)        the same, since it ignores repeated values
 *     count(*) FILTER (WHERE t > 8) sum(rows) FILTER (WHERE coalesce([t > 8], t > 8))
 *
 * An expression is *uniform* if it has one value for all rows of a group. That holds if it uses the
 * table only through tags, buckets (bins.h) and tests (split.h).
 *
 * PostgreSQL evaluates all of it after the joins and conditions, so a row that they drop cannot
 * raise an error.
 */
#ifndef CLIENT_POSTGRESQL_REWRITE_H
#define CLIENT_POSTGRESQL_REWRITE_H

#include "client/postgresql/scope.h"

/** The caller sets the first two members, and zeroes the others. */
struct rewrite {
    PlannerInfo *root;
    struct scope scope;
    List *calls; /* The buckets that the results rely on. */

    /* Private: a PlaceHolderVar for each attribute that the scan may compute. Unlike other
     * expressions, those pass through outer joins. */
    List *placeholders;
};

/** Rewrite an expression if it is uniform, and otherwise return NULL. */
Expr *rewrite_uniform(struct rewrite *rewrite, Expr *expr);

/** Return an expression of new aggregates that equals a call, or NULL if there is none. */
Expr *rewrite_aggregate(struct rewrite *rewrite, const Aggref *call);

#endif
