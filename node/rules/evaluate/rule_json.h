/*
 * rule_json.h - writes rules and alerts as JSON, for the Prometheus API and for Alertmanager.
 *
 * An encoded request is the payload of FRAME_RULES. In its lists, a NUL follows each entry.
 *
 *     u8 flags | string database | string rule names | string group names | string files
 *
 * Thread   That of the table.
 */
#ifndef NODE_RULES_EVALUATE_RULE_JSON_H
#define NODE_RULES_EVALUATE_RULE_JSON_H

#include "node/rules/evaluate/rule_table.h"

struct documents;

enum {
    RULE_JSON_BYTES_MAX = 8 << 20,
    RULE_JSON_FILTER_MAX = 16 * 1024,
    RULE_JSON_BATCH_BYTES = 256 * 1024,
    RULE_JSON_ALARM_ALERTS_MAX = 100, /* Listed for each alarm. */
};

enum rule_json_flag {
    RULE_JSON_ALERTS = 1, /* /api/v1/alerts instead of /api/v1/rules. */
    RULE_JSON_NO_RECORDING = 2,
    RULE_JSON_NO_ALERTING = 4,
    RULE_JSON_EXCLUDE_ALERTS = 8,
    /* The rest of the request is ignored, and the response is not JSON. It has the number of
     * webhooks and Alertmanagers as a u8, and then three strings for each alarm that has a document
     * of its own: its name, its database, and its state as the members of a JSON object. */
    RULE_JSON_ALARMS = 16,
};

enum rule_json_filter { RULE_JSON_NAMES, RULE_JSON_GROUPS, RULE_JSON_FILES, RULE_JSON_FILTERS };

struct rule_json_request {
    uint8_t flags;
    struct slice database;                   /* Only the groups of this database are shown. */
    struct slice filters[RULE_JSON_FILTERS]; /* An empty one lets everything pass. */
};

void rule_json_put_request(const struct rule_json_request *request, struct bytes *out);

/** Append the whole response to an encoded request. `table` may be without a set, and the history
 * of `stored` tells when each alarm was added. Fails with ERR_LIMIT if the response exceeds
 * RULE_JSON_BYTES_MAX, or with ERR_INVALID or ERR_NO_MEMORY. */
MUST_CHECK enum err rule_json_describe(const struct rule_table *table,
                                       const struct documents *stored, struct slice request,
                                       struct bytes *out);

/** Fill an empty buffer with the URL that opens a rule's expression in the web UI. It stays empty
 * without rules.external_url, or if the URL is too long. */
void rule_json_link(const struct rule_set *set, const struct rule *rule, struct bytes *generator);
/** Fill an empty buffer with the labels of a notification: those of the alert, its annotation
 * RULE_DATABASE_LABEL, and the external labels that it lacks. */
void rule_json_add_external(const struct rule_set *set, struct slice labels,
                            struct slice annotations, struct bytes *all);

/** One Alertmanager, at the moment of a request. */
struct rule_json_receiver {
    uint32_t position; /* In their list. */
    bool escapes;   /* Names of labels and annotations are sent as classic ones (metric_name.h). */
    int64_t now_ms; /* On the site's clock. */
    uint64_t steady_ms; /* On the monotonic clock of the rules' holds. */
    int64_t shift_ms;   /* It is added to each time. */
};

/**
 * Append the firing and resolved alerts of a rule to the open array in `out`, in the format of
 * Alertmanager's API v2. Stops once `out` has RULE_JSON_BATCH_BYTES, and returns the number of
 * alerts appended. An alert that is held (alarm_hold.h) ends with its hold, or later.
 *
 * resume   On entry, the labels of the alert to begin with, or empty for the first. On return, the
 *          same for the next call, or empty if the rule is complete.
 */
uint32_t rule_json_notify(const struct rule_table *table, uint32_t rule,
                          const struct rule_json_receiver *receiver, struct bytes *resume,
                          struct bytes *out);

/** Append the alerts of a dropped alarm as resolved, as many as fit into one batch, and return
 * their number. One that is owed and was never accepted has no times, so that the Alertmanager
 * takes it as firing for its resolve_timeout, however late it arrives. */
uint32_t rule_json_resolve(const struct rule_table *table, uint32_t rule,
                           const struct rule_json_receiver *receiver, struct bytes *out);

#endif
