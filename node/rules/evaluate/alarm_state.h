/*
 * alarm_state.h - turns the tracks of an alarm into alerts (rule_state.h), and restores them.
 *
 * An alert fires if its track does, or did at any moment since the last evaluation. The state also
 * has the series that are clear, for their tracks, but only active alerts have checkpoints. A
 * successor therefore reads the last ALARM_LATE_MS of the other series again. It repeats no alert,
 * because the checkpoint of a resolution says how far its track had come.
 *
 * That checkpoint may be missing: a restored site has another name and so finds none, a recovery
 * can lose the latest ones, and a full disk takes none. The queues of webhooks then still know the
 * time of the alarm's last resolution, and what had ended by that time does not fire again.
 *
 * A firing alert must outlast any outage, so its checkpoint never expires. Neither does that of
 * a resolved alert that is owed to an Alertmanager (alarm_hold.h).
 *
 * Memory   A failed allocation sets `out->failed`.
 * Thread   The job's.
 */
#ifndef NODE_RULES_EVALUATE_ALARM_STATE_H
#define NODE_RULES_EVALUATE_ALARM_STATE_H

#include "node/rules/evaluate/alarm_scan.h"

struct promql_notes;

enum {
    /* For a series that the state does not have, only the newest of the older rows counts. */
    ALARM_LATE_MS = 10 * 60 * 1000,
    /* An alert whose last value is older says that its sensor is silent. */
    ALARM_QUIET_MS = 5 * 60 * 1000,
};

#define ALARM_SENSOR_ANNOTATION slice_from_text("sensor")

/** The Alertmanagers, as an evaluation begins. A zeroed struct has none. */
struct alarm_receivers {
    uint32_t count;
    int64_t released_ms[RULE_RECEIVERS_MAX]; /* As alarm_hold_released() returns it. */
};

/** What an evaluation has changed. */
struct alarm_changes {
    bool has_transition; /* An alert has fired or was resolved, or its resolution is released. */
    bool must_store;     /* A successor could not work out the new state from the old one. */
    uint32_t active;     /* The number of alerts that are pending or firing. */
};

/** Describe the scan for an evaluation. The result borrows from `set` and `state`.
 * With `searches`, it looks for values of any age. `resolved_ms` is as in struct rule_request. */
struct alarm_task alarm_state_task(const struct rule_set *set, const struct rule *rule,
                                   struct slice state, int64_t now_ms, bool searches,
                                   int64_t resolved_ms);

/** Append the alerts that follow from that scan to a list, which has yet to be sorted. Unless it
 * `can_store`, the alarm's progress waits for a later evaluation to be stored. */
struct alarm_changes alarm_state_advance(const struct rule_set *set, const struct rule *rule,
                                         const struct alarm_result *result, int64_t now_ms,
                                         const struct alarm_receivers *receivers, bool can_store,
                                         struct bytes *out);

/** Add a warning for each reason why the scan may have missed an alert. */
void alarm_state_warn(const struct rule *rule, const struct alarm_result *result, int64_t now_ms,
                      struct promql_notes *warnings);

/** Append the labels of an alert that come from the tags of its series. */
void alarm_state_series_labels(const struct rule *rule, struct slice labels, struct bytes *out);

/** Reads the last checkpoint of each alert of an alarm. */
struct alarm_restore;

/** `set` is borrowed. No checkpoint before `from_ms` is read. The errors of both are those of
 * alarm_scan_step(). */
MUST_CHECK enum err alarm_state_restore_new(struct job_env *env, const struct rule_set *set,
                                            const struct rule *rule, uint64_t site, int64_t from_ms,
                                            struct alarm_restore **ret_restore);
/** Run one step, as a job does, which appends alerts to a list. *now_ms is the evaluation time, and
 * is raised to the last one that is found. */
MUST_CHECK enum err alarm_state_restore_step(struct alarm_restore *restore, struct job_env *env,
                                             int64_t *now_ms, struct bytes *out,
                                             enum job_next *ret_next);
void alarm_state_restore_free(struct alarm_restore *restore, struct job_env *env); /* Or NULL. */

#endif
