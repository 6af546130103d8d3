/*
 * live_settings.h - the effective settings of a running node, as snapshots that workers share.
 *
 *     node/site/settings --publish--> the newest --follow--> worker->settings --> reconfigure hooks
 *
 * A snapshot never changes once it is published. A worker replaces its own only between two events
 * of its loop, so it reads worker_options() without a lock, and keeps no pointer beyond that event.
 *
 * PROBLEMS  A part that cannot apply a setting reports that in its hook, and again after each
 *           retry. So when all workers have followed a snapshot, its problems are known.
 * Memory    Requests in flight borrow two texts of the settings. Each value that those have had is
 *           therefore kept until the node stops.
 * Thread    Any, unless a worker is passed.
 */
#ifndef NODE_WORKER_LIVE_SETTINGS_H
#define NODE_WORKER_LIVE_SETTINGS_H

#include <stdatomic.h>

#include "node/settings/options.h"
#include "storage/base/bytes.h"

struct node;
struct payload_rules;
struct worker;

struct live_settings {
    atomic_uint owners;
    uint64_t version; /* That of the site's documents which it includes. */
    uint64_t stored;  /* The keys that the document gives (node/settings/stored_settings.h). */
    uint64_t ignored; /* The keys whose own value is overridden. */
    unsigned policy;  /* What the site's documents demand of clients. */
    /* For each key, the node's own value and a NUL. The value is empty if it is the default. */
    struct bytes own_values;
    bool is_skipping;  /* The node was started with --skip-documents. */
    bool is_behind;    /* A peer has newer documents with a stricter policy. */
    bool is_unapplied; /* The node cannot apply the document, so `options` are not the site's. */
    /* Why clients get ERR_UNAVAILABLE, or NULL. Static. It implies access.required. */
    const char *unavailable;
    const char *mqtt_database, *plain_tables; /* Those settings, valid until the node stops. */
    const struct payload_rules *mqtt_rules;   /* Likewise; NULL: there are none. */
    bool stores_mqtt_routes;                  /* The document gives mqtt.rules or mqtt.database. */
    struct options options;
};

enum live_subject {
    LIVE_DOCUMENT,
    LIVE_TLS,
    LIVE_MQTT_PORT,
    LIVE_BROKERS,
    LIVE_ALERTMANAGER,
    LIVE_RULES,
    LIVE_SUBJECTS
};

/** Before the first snapshot. ERR_NO_MEMORY. */
MUST_CHECK enum err live_settings_open(struct node *node);
/** After all workers have ended. */
void live_settings_close(struct node *node);

/** A zeroed snapshot with one owner; NULL: there is no memory. */
struct live_settings *live_settings_new(void);
void live_settings_unref(struct live_settings *settings); /* NULL is allowed. */

/** Make a snapshot the newest, and wake the workers. It takes over the caller's reference, even
 * after ERR_NO_MEMORY. */
MUST_CHECK enum err live_settings_publish(struct node *node, struct live_settings *settings);
/** A new reference to the newest snapshot. */
struct live_settings *live_settings_take(const struct node *node);

/** ERR_UNAVAILABLE: the newest snapshot keeps clients out, or lacks the stored settings. */
MUST_CHECK enum err live_settings_check_available(const struct node *node);

/** Call this before anything whose result depends on a stored setting. ERR_UNAVAILABLE: the node
 * cannot apply them. `settings` may be NULL, as in a worker that has no snapshot. */
MUST_CHECK enum err live_settings_check_applied(const struct live_settings *settings);

/** Whether a worker's mqtt.rules and mqtt.database are the site's. ERR_BUSY: it is about to follow
 * a newer snapshot. ERR_UNAVAILABLE: the node cannot apply them, or may have missed a change,
 * because it has not caught up since its start, or because the site stores them and the meta group
 * has no leader. */
MUST_CHECK enum err live_settings_check_routes(const struct worker *worker);

/** Switch a worker to the newest snapshot, and run the reconfigure hooks, unless it has that. */
void live_settings_follow(struct worker *worker);
/** The rule files, which load in the background, are those of this version of the documents. */
void live_settings_note_rules(struct node *node, uint64_t version);
/** The version of the documents that is in force on all workers, and for the rules. */
uint64_t live_settings_applied(const struct node *node);

/** Say whether a worker has applied a subject. After an error, err_detail() must name the setting
 * and the remedy. It is logged when it is new. */
void live_settings_report(struct node *node, uint32_t worker, enum live_subject subject,
                          enum err err);
/** Whether some worker has a problem with a subject, and which. */
bool live_settings_problem(const struct node *node, enum live_subject subject,
                           char ret_text[ERR_DETAIL_MAX]);

#endif
