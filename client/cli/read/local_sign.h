/*
 * local_sign.h - recognizes what a file says or shows about the zone of its times.
 *
 * A *sign* suggests that times without an offset are not in UTC. It never tells their zone, so a
 * false one costs only the option --zone. A text that names UTC alone is no sign.
 *
 * Thread    Any.
 */
#ifndef CLIENT_CLI_READ_LOCAL_SIGN_H
#define CLIENT_CLI_READ_LOCAL_SIGN_H

#include "storage/base/slice.h"

/** Whether a comment, a line of units or the title of the time column mentions local time or a
 * zone: "Local time", "Zeit (MEZ)", "# Timezone: America/Chicago". */
bool local_sign_in_words(struct slice text);

/** Whether the name or the trimmed value of a column states a zone: tz=1, Europe/Berlin, +01:00. */
bool local_sign_in_column(struct slice name, struct slice value);

#endif
