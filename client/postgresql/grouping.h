/*
 * grouping.h - plans in which Millrace aggregates first, even below joins.
 *
 *     Aggregate                         Millrace Aggregates (relabel.h)
 *       Join                              Aggregate (rewrite.h)
 *         Scan of rows         -->          Join
 *         asset                               Scan of partial aggregates, by tags and bins
 *                                             asset
 *
 * PostgreSQL plans the joins for raw rows. A copy of its best plan gets an aggregating scan in
 * place of that of the table. That is correct if nothing above the scan can tell two rows of one
 * group apart. A join that repeats a row then repeats its whole group, one that drops a row drops
 * the group, and one that finds no row finds no group either.
 */
#ifndef CLIENT_POSTGRESQL_GROUPING_H
#define CLIENT_POSTGRESQL_GROUPING_H

/** Install the planner hook. PostgreSQL calls a wrapper for aggregates only if all tables of the
 * query are its own, which would exclude joins with local tables. */
void grouping_install(void);

#endif
