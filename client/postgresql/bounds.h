/*
 * bounds.h - a condition on the time as a range of nanoseconds.
 *
 * SQL sees a row's time rounded down to a microsecond, so `time <= X` is `time < X + 1 µs`.
 */
#ifndef CLIENT_POSTGRESQL_BOUNDS_H
#define CLIENT_POSTGRESQL_BOUNDS_H

#include "client/postgresql/filter.h"
#include "client/postgresql/nanos.h"

/** Narrow a range to the times that a filter on the time can accept. Returns whether it accepts all
 * of them. That is not known for a local time, which can repeat. */
bool bounds_narrow(struct range *range, struct filter *filter, PlanState *scan);

/** Return the value of an int2, int4 or int8. */
int64 bounds_integer(Datum value, Oid type);

#endif
