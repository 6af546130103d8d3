/*
 * implied.h - conditions on the time that follow from a join.
 *
 * From `a.time = b.time AND a.time > X`, PostgreSQL does not conclude `b.time > X`, so b would be
 * read whole. The conclusion holds wherever a row of b matters only if it has a partner: in an
 * inner or semi join, and on the nullable side of a left or anti join.
 *
 * The other table may be of any kind, and this table's side of the equality may be a bucket, as in
 * `time::date = calendar.day`.
 */
#ifndef CLIENT_POSTGRESQL_IMPLIED_H
#define CLIENT_POSTGRESQL_IMPLIED_H

#include "client/postgresql/compat.h"

/** Add those conditions to the restrictions of a described relation, before its size is known. */
void implied_add(PlannerInfo *root, RelOptInfo *rel);

#endif
