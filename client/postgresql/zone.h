/*
 * zone.h - the row's time on a local clock, and what a time zone does within a range.
 *
 * The rules are PostgreSQL's own. A zone's name is never sent to Millrace, whose tzdata may differ.
 */
#ifndef CLIENT_POSTGRESQL_ZONE_H
#define CLIENT_POSTGRESQL_ZONE_H

#include "client/postgresql/nanos.h"
#include "client/postgresql/scope.h"

#include <pgtime.h>

/** How a zone's offset from UTC behaves within a range. All members are in seconds. */
struct zone_survey {
    int64 offset_min, offset_max; /* East of UTC. */
    /* The greatest common divisor of all offsets and the Unix times of their changes. */
    int64 divisor;
};

/** Whether a node is the time column as a timestamptz. */
bool zone_is_time(const struct scope *scope, const void *node);

/** Parse `time AT TIME ZONE name`, or `time::timestamp`, which leaves the operand empty. */
bool zone_parse_local(const struct scope *scope, const void *node, struct operand *ret_name);

/** Parse `time::date`, or the date of what zone_parse_local() accepts. */
bool zone_parse_date(const struct scope *scope, const void *node, struct operand *ret_name);

/** Return the zone that an operand names, or the session's for an empty operand. Returns NULL if
 * the name is null, unknown, or an abbreviation whose meaning has changed over time. */
pg_tz *zone_evaluate(struct operand *name, PlanState *scan);

/** The same for a name. */
pg_tz *zone_find(const char *name);

struct zone_survey zone_survey(const pg_tz *zone, struct range range);

/** The same for a range that is wider by `margin_s` on both sides. */
struct zone_survey zone_survey_around(const pg_tz *zone, struct range range, int64 margin_s);

#endif
