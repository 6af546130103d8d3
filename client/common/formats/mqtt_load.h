/*
 * mqtt_load.h - how a load test over MQTT names its database.
 *
 *     millrace-load-ANYTHING/DATABASE      the client identifier
 *
 * The port stores all messages of such a client in DATABASE, and applies none of the site's rules,
 * which could send them to a production database. The client needs its permission as usual. On a
 * site without authentication, a device must not reach every database in this way, so the name has
 * to contain MQTT_LOAD_WORD, or be that of mqtt.database.
 *
 * Thread   Any.
 */
#ifndef CLIENT_COMMON_FORMATS_MQTT_LOAD_H
#define CLIENT_COMMON_FORMATS_MQTT_LOAD_H

#include <string.h>

#include "storage/base/slice.h"

#define MQTT_LOAD_PREFIX "millrace-load-"
#define MQTT_LOAD_WORD   "load"

enum { MQTT_LOAD_LEVEL = 14 }; /* From this feature level on, all nodes know such identifiers. */

/** The DATABASE of an identifier, which has a NUL after it; NULL: the client is no load test. */
static inline const char *mqtt_load_database(struct slice identifier)
{
    const char *slash =
        slice_starts_with(identifier, MQTT_LOAD_PREFIX) ? strchr(identifier.data, '/') : NULL;

    return slash != NULL ? slash + 1 : NULL;
}

static inline bool mqtt_load_allows(const char *database, const char *mqtt_database)
{
    return strstr(database, MQTT_LOAD_WORD) != NULL || strcmp(database, mqtt_database) == 0;
}

#endif
