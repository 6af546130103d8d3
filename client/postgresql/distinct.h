/*
 * distinct.h - queries that need only one row of each series.
 *
 *     SELECT DISTINCT ON (device) * FROM sensor JOIN asset USING (device)
 *     ORDER BY device, time DESC
 *
 * If the keys and all joins use the table only through its tags, the rows of a series have the same
 * partners and fall into the same groups. Only the first of them in the order of time can be kept.
 */
#ifndef CLIENT_POSTGRESQL_DISTINCT_H
#define CLIENT_POSTGRESQL_DISTINCT_H

#include "client/postgresql/compat.h"

/** Return the direction of time, 1 or -1, in which the needed row of a series is the first. Returns
 * 0 if the query needs more. `local` has the conditions that PostgreSQL evaluates on the scan. */
int distinct_direction(const PlannerInfo *root, const RelOptInfo *rel, const List *local);

#endif
