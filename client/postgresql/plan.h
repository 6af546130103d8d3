/*
 * plan.h - what the planner tells the executor, in the members of a ForeignScan.
 *
 *     fdw_recheck_quals   the conditions that filter.h accepts; the scan enforces those that
 *                         have no unknown part
 *     plan.qual           all that the scan does not enforce, which PostgreSQL evaluates
 *     fdw_scan_tlist      for aggregates: the partial aggregates, the tests, and the columns in use
 *     fdw_exprs           two lists: the buckets of aggregates, and the expressions of top.h
 *     fdw_private         the shape, and the columns that PostgreSQL needs
 */
#ifndef CLIENT_POSTGRESQL_PLAN_H
#define CLIENT_POSTGRESQL_PLAN_H

#include "client/postgresql/scope.h"

#include <nodes/pathnodes.h>

struct shape {
    bool aggregates; /* The scan returns partial aggregates. */
    int direction;   /* The order of time that the scan must have: 1, -1, or 0 for any. */
    int limit;       /* The scan may end after this many rows; 0: it may not. */
    bool by_series;  /* Only the first row of each series in `direction` is needed, in any order. */
};

/** Return the scope of a relation that paths_estimate() has described. */
struct scope plan_scope(const RelOptInfo *rel);

/** Return those conditions in a list of RestrictInfo that the scan does not enforce. */
List *plan_local_clauses(const RelOptInfo *rel, List *restrictions);

/** Return 1 or -1 if a key is sorted in its type's own order or in the reverse, and otherwise 0. */
int plan_direction(const SortGroupClause *order, const Node *key);

/** Return the private list of a path. `calls` are the buckets of an aggregating scan. */
List *plan_describe(struct shape shape, List *calls);

/** The callback GetForeignPlan. */
ForeignScan *plan_make(PlannerInfo *root, RelOptInfo *rel, Oid id, ForeignPath *path, List *targets,
                       List *restrictions, Plan *outer);

struct shape plan_shape(const ForeignScan *plan);
List *plan_buckets(const ForeignScan *plan);
List *plan_top(const ForeignScan *plan);

/** Return the attribute numbers of the columns that PostgreSQL reads from the scan's tuples. */
Bitmapset *plan_columns(const ForeignScan *plan);

#endif
