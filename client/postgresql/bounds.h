/*
 * bounds.h - the times that a filter can accept, as a set of ranges (ranges.h).
 *
 * SQL sees a row's time rounded down to a microsecond, so `time <= X` is `time < X + 1 µs`.
 */
#ifndef CLIENT_POSTGRESQL_BOUNDS_H
#define CLIENT_POSTGRESQL_BOUNDS_H

#include "client/postgresql/filter.h"
#include "client/postgresql/ranges.h"

/** Return a set that has the time of each row that a filter accepts. Clears `*is_exact` if a
 * condition on the time may reject a row within the set. Other conditions count as true. */
List *bounds_find(struct filter *filter, PlanState *scan, bool *is_exact);

/** Return the value of an int2, int4 or int8. */
int64 bounds_integer(Datum value, Oid type);

#endif
