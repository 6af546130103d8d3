/*
 * bins.h - the proof that an expression has one value for all rows of a series within a bin.
 *
 * Bins are Millrace's windows: equal intervals of UTC, counted from 1970. A *bucket* is a call such
 * as date_trunc('day', time), whose value changes only at known boundaries. An expression that uses
 * the table only through tags and buckets is constant within bins that contain no such boundary.
 * PostgreSQL can then evaluate it once for each bin, on its first instant within the scan's range.
 *
 * A bucket may take the time after any number of *steps*, each of which adds an interval or changes
 * to or from a local clock. If the width divides a day, the intervals, and the offsets and changes
 * of the zones, a step moves all times of a bin by the same multiple of the width.
 *
 * The planner finds the buckets. Their arguments may be parameters, so the width is computed when
 * the scan starts.
 */
#ifndef CLIENT_POSTGRESQL_BINS_H
#define CLIENT_POSTGRESQL_BINS_H

#include "client/postgresql/nanos.h"
#include "client/postgresql/scope.h"

/** Whether an expression or a list is constant within suitable bins. Appends the calls that are its
 * buckets to `*calls`, even on failure. */
bool bins_prove(const struct scope *scope, const void *node, List **calls);

/** Whether evaluating the arguments of buckets when the scan starts could raise an error that a
 * CASE, COALESCE or FILTER would have avoided. bins_prove() refuses such an expression. */
bool bins_may_fail_early(const struct scope *scope, const void *node);

/** Whether an expression or a list is constant within a whole series. */
bool bins_needs_only_tags(const struct scope *scope, const void *node);

/** Parse the calls that bins_prove() has found, for bins_add(). */
List *bins_parse(const struct scope *scope, List *calls);

/** The boundaries that bins must respect. Zeroed, it has none. */
struct bins {
    int64 width_us; /* Boundaries are at multiples of it, in UTC or in a zone. 0: there are none. */
    List *zones;    /* The pg_tz of buckets on a local clock. */
    int64 reach_us; /* How far from a row's time the steps may consult those zones. */
};

/** Evaluate the arguments of buckets, and add their boundaries if those are known. */
bool bins_add(struct bins *bins, List *buckets, PlanState *scan);

/** Return the greatest width that respects all boundaries in a range, or 0 if there are none. */
int64 bins_width_us(const struct bins *bins, struct range range);

#endif
