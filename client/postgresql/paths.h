/*
 * paths.h - the ways to read a table's rows, and their costs.
 */
#ifndef CLIENT_POSTGRESQL_PATHS_H
#define CLIENT_POSTGRESQL_PATHS_H

#include "client/postgresql/compat.h"

/** The callback GetForeignRelSize. It stores the struct table in the relation's fdw_private. */
void paths_estimate(PlannerInfo *root, RelOptInfo *rel, Oid id);

/** The callback GetForeignPaths. */
void paths_add(PlannerInfo *root, RelOptInfo *rel, Oid id);

#endif
