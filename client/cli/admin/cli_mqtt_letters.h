/*
 * cli_mqtt_letters.h - reads a site's dead letters (client/common/protocol/dead_letter.h), and
 * groups them.
 *
 * A *summary* is the JSON object that `mqtt status` and `mqtt replay` show:
 *
 *     {"messages": N, "groups": [{database, protocol, topic, reason, messages, first_ns, last_ns}]}
 *
 * Reasons that differ only in their numbers are one group, which shows the latest. A summary has at
 * most CLI_MQTT_LETTERS_GROUPS_MAX groups; the messages of further ones count only in its total.
 *
 * Memory   A scan holds about a MiB of rows at a time.
 * Thread   The main one.
 */
#ifndef CLIENT_CLI_ADMIN_CLI_MQTT_LETTERS_H
#define CLIENT_CLI_ADMIN_CLI_MQTT_LETTERS_H

#include <jansson.h>

#include "client/common/protocol/dead_letter.h"
#include "client/millrace.h"

enum { CLI_MQTT_LETTERS_GROUPS_MAX = 10000 };

/** The callbacks receive `ctx`. If one returns an error, the scan ends. */
struct cli_mqtt_letters_scan {
    /* NULL selects all databases, which a client that is limited to some may not list. */
    const char *database;
    int64_t from_ns, to_ns; /* As in struct millrace_query. */
    bool with_payloads;     /* Otherwise a letter has only what a summary needs. */
    /* A letter that is not replayed yet. It is borrowed, and so is the name of its database. */
    enum err (*letter)(void *ctx, const char *database, const struct dead_letter *letter);
    /* Called after at most CLI_MQTT_LETTERS_BATCH letters of one policy, while their origins are
     * still valid. May be NULL. */
    enum err (*batch)(void *ctx, const char *policy);
    void *ctx;
};

enum { CLI_MQTT_LETTERS_BATCH = 1024 };

/** Read the outstanding letters, with connections like `m`. Errors: the site's, or a callback's. */
MUST_CHECK enum err cli_mqtt_letters_read(struct millrace *m,
                                          const struct millrace_options *connect,
                                          const struct cli_mqtt_letters_scan *scan);

/** Get the time, tags and fields of a row of any scan, which they borrow from. */
void cli_mqtt_letters_get_row(const struct millrace_result *part, size_t at, struct line *row);

/** Begin a summary. Returns NULL if memory is short. */
json_t *cli_mqtt_letters_summary(void);
/** Count a letter. ERR_NO_MEMORY. */
MUST_CHECK enum err cli_mqtt_letters_add(json_t *summary, const char *database,
                                         const struct dead_letter *letter);
/** End a summary: list its groups, the largest first. ERR_NO_MEMORY. */
MUST_CHECK enum err cli_mqtt_letters_sort(json_t *summary);
/** Print the largest groups of a sorted summary. */
void cli_mqtt_letters_print(const json_t *summary);

/** The sorted summary of the outstanding letters of `connect->database`, or of all. If some could
 * not be read, its member "problem" says why. Returns NULL if memory is short. */
json_t *cli_mqtt_letters_outstanding(struct millrace *m, const struct millrace_options *connect);

#endif
