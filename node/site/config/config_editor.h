/*
 * config_editor.h - confines an editor to the dashboards and alarms of its databases.
 *
 * The meta leader decides this from its own list of clients, so it does not matter which node or
 * port took a request.
 *
 *    dashboards/NAME       uses the databases of its panels, its variables and their queries
 *    rules/ID.alarm        uses the database and the retention policy of its alarm
 *
 * INVARIANTS  An editor changes a document only if it may edit every database that the old and the
 *             new text use. It stores no expression and no template, so an alarm reads one field,
 *             and writes only its own state.
 * LIMITS      Editors leave a quarter of each budget to admins, and one that is limited to some
 *             databases gets at most a quarter for those. A changed alarm restarts the evaluations
 *             in flight, so after a burst an editor changes one for each limits.query_time.
 * Thread      Worker 0.
 */
#ifndef NODE_SITE_CONFIG_CONFIG_EDITOR_H
#define NODE_SITE_CONFIG_CONFIG_EDITOR_H

#include "client/common/protocol/config_wire.h"

struct worker;

enum { CONFIG_EDITOR_BURST = 100, CONFIG_EDITOR_BUCKETS = 256 };

/** The rates at which editors change alarms. Zero it. A new leader starts afresh. */
struct config_editors {
    /* By a hash of the client's name: when it has its whole burst again (worker_now_ms()). */
    uint64_t rested_ms[CONFIG_EDITOR_BUCKETS];
};

/** Whether the client with this name has the editor role. */
bool config_editor_is(const struct worker *worker, struct slice client);

/** Check the CONFIG_CHANGE of an editor, before it is compared with what is stored. ERR_DENIED,
 * ERR_LIMIT, ERR_NO_MEMORY, and the errors of config_kind_check() for the new text. */
MUST_CHECK enum err config_editor_check(const struct config_editors *editors,
                                        const struct worker *worker, const struct documents *stored,
                                        struct slice client, const struct config_request *change);

/** The bucket that pays for a change that has passed config_editor_check(), or NULL if it is free.
 * Serving a change may complete and free its request, so call this first. */
uint64_t *config_editor_bucket(struct config_editors *editors, struct slice client,
                               const struct config_request *change);

/** Charge a change that was served to its bucket. */
void config_editor_charge(uint64_t *bucket, const struct worker *worker);

#endif
