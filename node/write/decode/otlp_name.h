/*
 * otlp_name.h - the name that Prometheus 3 gives an OpenTelemetry metric by default.
 *
 *     oven.energy    J       a counter     oven_energy_joules_total
 *     belt.speed     m/s     a gauge       belt_speed_meters_per_second
 *     fan.load       1       a gauge       fan_load_ratio
 *
 * Unlike in Prometheus, characters beyond ASCII stay in the name. Without them, names in another
 * alphabet would be empty or equal, and their series would overwrite each other.
 *
 * Thread   Any.
 */
#ifndef NODE_WRITE_DECODE_OTLP_NAME_H
#define NODE_WRITE_DECODE_OTLP_NAME_H

#include "storage/base/err.h"
#include "storage/base/types.h"

enum otlp_name_type { OTLP_NAME_OTHER, OTLP_NAME_COUNTER, OTLP_NAME_GAUGE };

/** Whether a byte of a name or an attribute key is kept, instead of becoming an underscore. */
static inline bool otlp_name_keeps(char sign)
{
    unsigned byte = (unsigned char)sign;

    return (byte | 0x20) - 'a' < 26 || byte - '0' < 10 || byte >= 0x80;
}

/** Translate a name. The result is in `buffer`. ERR_INVALID: the name is empty; ERR_LIMIT. */
MUST_CHECK enum err otlp_name_of(struct slice name, struct slice unit, enum otlp_name_type type,
                                 char buffer[NAME_SIZE_MAX], struct slice *ret_name);

#endif
