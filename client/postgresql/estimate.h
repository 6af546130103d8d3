/*
 * estimate.h - the number of rows that the planner expects from a table, and from its joins.
 *
 * Planning never contacts the site. Without statistics, two tags and a time range reduce any table
 * to one row, and old statistics do the same for today's rows. For one row, PostgreSQL chooses a
 * nested loop, whose cost is quadratic if there are more. So no estimate falls below a floor. An
 * estimate that is too high costs at most one hash table, or one pass over the other table.
 *
 * That pass is a poor way to find the partners of a few rows. So the floor is lower where the
 * statistics hold for new rows too: without a condition on the time, or for a short range.
 */
#ifndef CLIENT_POSTGRESQL_ESTIMATE_H
#define CLIENT_POSTGRESQL_ESTIMATE_H

#include "client/postgresql/compat.h"

/** The fewest rows that any scan is expected to return, also with parameters. */
#define ESTIMATE_ROWS_MIN 100.0

/** Set the size of a foreign table's relation. One that was not analyzed is assumed to be large. */
void estimate_table(PlannerInfo *root, RelOptInfo *rel);

/** Install the planner hook that corrects the estimates of joins. */
void estimate_install(void);

#endif
