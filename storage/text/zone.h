/*
 * zone.h - the time zone of --zone, which applies to all times that have no offset.
 *
 * A process has one. It is UTC until it is set, whatever $TZ says. A "wall" time is what the zone's
 * clocks show, counted in seconds since 1970 as if it were UTC.
 *
 * Thread    zone_set(): before other threads start. The others: any.
 */
#ifndef STORAGE_TEXT_ZONE_H
#define STORAGE_TEXT_ZONE_H

#include <stdbool.h>
#include <stdint.h>

#include "storage/base/err.h"
#include "storage/text/time_zone.h"

/** Set the zone, such as "Europe/Berlin", "UTC", "+01:00", or "local" for this machine's. Fails
 * with ERR_INVALID if the system does not know it. The detail does not repeat the name. */
MUST_CHECK enum err zone_set(const char *name);

/** Get the rules of a zone with one of those names, except "local". False: it is unknown. */
bool zone_load(const char *name, struct time_zone *zone);

/**
 * Get the rules of the local zone. The C library would take a zone that it cannot find for UTC.
 *
 * tz           The value of $TZ: a name, a path or a POSIX rule, optionally after a colon.
 *              An empty one is UTC. NULL: the zone is that of `system_path`.
 * system_path  /etc/localtime. A machine without that file is in UTC.
 * Errors       ERR_INVALID: the zone is unknown; ERR_NO_FILES.
 */
MUST_CHECK enum err zone_load_local(const char *tz, const char *system_path,
                                    struct time_zone *zone);

/** Whether the zone of this machine is known, and has always been UTC. */
bool zone_local_is_utc(void);

/** Read +01, +0100 or +01:00 at *text, and move past it. False: it is not there. */
bool zone_take_offset(const char **text, int32_t *ret_east_s);

/** How far the zone's clocks are ahead of UTC at that moment. */
int32_t zone_offset_s(int64_t utc_s);

/** Return the rules of the zone, or NULL if it was never set. */
const struct time_zone *zone_rules(void);

/** Find when the clocks show `wall_s`. Returns how often they do: 1; 2 if they were set back;
 * 0 if they jumped over it, and then both results are the moment of the jump. */
unsigned zone_moments(int64_t wall_s, int64_t *ret_first_s, int64_t *ret_last_s);

#endif
