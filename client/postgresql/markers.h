/*
 * markers.h - the staleness markers of a field, for millrace.held.
 *
 * A foreign table shows a marker as null, just like a row that lacks the field. Only the marker
 * ends the previous value, so `held` reads markers apart, with InfluxQL's function `stale`.
 *
 * At a center, the watermark of a series counts as a marker too (site_ends.h). So does the moment
 * after each later reading, which therefore does not hold.
 */
#ifndef CLIENT_POSTGRESQL_MARKERS_H
#define CLIENT_POSTGRESQL_MARKERS_H

#include "client/postgresql/compat.h"

/**
 * millrace._markers(relation, field, tag_names, wanted, oldest, since, until)
 *
 * Returns (stamp, place, tags) for the markers in [since, until), and for the last one of a series
 * in [oldest, since) if no reading follows it there. `place` is the time in nanoseconds, and `tags`
 * has the values of the columns `tag_names`. field_query.h describes the first four arguments.
 */
Datum markers_list(FunctionCallInfo fcinfo);

#endif
