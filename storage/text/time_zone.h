/*
 * time_zone.h - the rules of a time zone, from the system's TZif files (RFC 8536).
 *
 * The C library has one zone for the whole process, but each query may name its own. A file lists
 * the changes of the clocks, and ends with a rule for later years, such as
 * CET-1CEST,M3.5.0,M10.5.0/3. That rule is expanded up to the year 2262, where our timestamps end,
 * so a lookup is one search.
 *
 * A *period* is the time between two changes. A *wall time* is what the zone's clocks show, counted
 * in seconds since 1970 as if it were UTC. A NULL zone is UTC.
 *
 * Thread  Any.
 */
#ifndef STORAGE_TEXT_TIME_ZONE_H
#define STORAGE_TEXT_TIME_ZONE_H

#include <stddef.h>
#include <stdint.h>

#include "storage/base/err.h"

enum { TIME_ZONE_PERIODS_MAX = 1280 }; /* Two a year from 1677 to 2262 make 1172. */

struct time_zone {
    uint32_t count;                         /* The number of periods, at least 1. */
    int64_t begin_s[TIME_ZONE_PERIODS_MAX]; /* Ascending, from INT64_MIN. */
    int32_t east_s[TIME_ZONE_PERIODS_MAX];  /* How far the clocks are ahead of UTC: under a day. */
};

/**
 * Load the zone `name` from the directory $TZDIR, or else /usr/share/zoneinfo. A name cannot refer
 * to a file outside of that directory.
 *
 * Errors  ERR_NOT_FOUND or ERR_INVALID if it is not a zone; ERR_NO_FILES. No detail repeats the
 *         name.
 */
MUST_CHECK enum err time_zone_load(const char *name, struct time_zone *zone);
/** The same for a file anywhere. */
MUST_CHECK enum err time_zone_load_file(const char *path, struct time_zone *zone);
/** Read a zone in the format that POSIX defines for $TZ, such as "EST5". False: it is invalid. */
MUST_CHECK bool time_zone_parse_rule(const char *text, struct time_zone *zone);
/** Read a zone from the untrusted bytes of its file. ERR_INVALID. */
MUST_CHECK enum err time_zone_decode(const void *bytes, size_t size, struct time_zone *zone);

/** Return the index of the period that contains this moment. `zone` must not be NULL. */
uint32_t time_zone_period(const struct time_zone *zone, int64_t utc_s);
/** How far the zone's clocks are ahead of UTC at that moment. */
int32_t time_zone_offset_s(const struct time_zone *zone, int64_t utc_s);
/** Convert a wall time to UTC. If the clocks show it twice or never, the offset of one side of the
 * change is used. */
int64_t time_zone_to_utc_s(const struct time_zone *zone, int64_t wall_s);

/** Return the days from 1970 to the first of a month. `year` is at least 1, and month 13 is the
 * next January. */
int64_t time_zone_month_days(int year, int month);

#endif
