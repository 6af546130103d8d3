/*
 * rule_state.h - the state machine of a rule's alerts. It does no I/O.
 *
 *     inactive --in the result--> pending --for `for`--> firing --gone for keep_firing_for--.
 *        ^-----------gone-----------'                                                       |
 *        '------------------ resolved, which is remembered for 15 minutes <-----------------'
 *
 * A *state* is a list of alerts sorted by their encoded labels, serialized into bytes that never
 * leave the process. The series of a recording rule are treated as alerts that never fire.
 *
 * The alert of an alarm is remembered beyond that while it is owed to an Alertmanager.
 *
 * An evaluator stores each alert for which rule_state_has_rows() is true, and only then notifies.
 * After a failover, its successor merges the stored alerts into what it knows. It must expect that
 * any subset of the rows of an unfinished evaluation was stored, and that an evaluation time is
 * evaluated twice.
 *
 * Memory   A failed allocation sets `out->failed`.
 * Thread   Any.
 */
#ifndef NODE_RULES_EVALUATE_RULE_STATE_H
#define NODE_RULES_EVALUATE_RULE_STATE_H

#include "node/rules/evaluate/alarm_track.h"
#include "storage/base/bytes.h"
#include "storage/base/err.h"

enum {
    RULE_RECEIVERS_MAX = 8
}; /* Alertmanagers. Each has the bit of its position in their list. */
enum { RULE_RESOLVED_KEPT_MS = 15 * 60 * 1000, RULE_GAP_MS = 60 * 1000 };
enum rule_phase { RULE_INACTIVE = 0, RULE_PENDING = 1, RULE_FIRING = 2 };

/* The times that a checkpoint stores for an alert, besides its labels and value. 0 means none. */
enum rule_time {
    RULE_EVALUATED, /* Its last evaluation. */
    RULE_ACTIVE,    /* Since when it is pending or firing. */
    RULE_FIRED,     /* When it last began to fire. */
    RULE_RESOLVED,  /* When that ended. It may be pending again. */
    RULE_MISSING,   /* Since when only keep_firing_for keeps it firing. */
    RULE_TIMES
};

struct rule_alert {
    struct slice labels, annotations; /* As in promql_labels.h. Borrowed from the state. */
    double value;
    int64_t ms[RULE_TIMES];
    enum rule_phase left;     /* The phase that it left in the last evaluation; inactive: none. */
    bool is_saved;            /* It gets a checkpoint although it is inactive, and was before. */
    uint8_t owed;             /* The Alertmanagers that must still see it firing (alarm_hold.h). */
    struct alarm_track track; /* Zeroed unless the rule is an alarm. */
};

struct rule_timing {
    int64_t now_ms; /* The evaluation time. */
    int64_t interval_ms, keep_firing_ms;
    int64_t for_ms; /* INT64_MAX for a recording rule. */
};

static inline enum rule_phase rule_state_phase(const struct rule_alert *alert)
{
    return alert->ms[RULE_ACTIVE] == 0                                   ? RULE_INACTIVE
           : alert->ms[RULE_FIRED] != 0 && alert->ms[RULE_RESOLVED] == 0 ? RULE_FIRING
                                                                         : RULE_PENDING;
}

/** Whether the alert began to fire in its last evaluation. */
static inline bool rule_state_has_just_fired(const struct rule_alert *alert)
{
    return rule_state_phase(alert) == RULE_FIRING &&
           alert->ms[RULE_FIRED] == alert->ms[RULE_EVALUATED];
}

static inline bool rule_state_has_rows(const struct rule_alert *alert)
{
    return alert->ms[RULE_ACTIVE] != 0 || alert->left != RULE_INACTIVE || alert->is_saved;
}

void rule_state_put(struct bytes *out, const struct rule_alert *alert);
/** Take the first alert off a state. Returns false if the state is empty. */
bool rule_state_next(struct slice *state, struct rule_alert *ret_alert);

/** Sort a list of alerts into a state. Fails with ERR_INVALID if two have the same labels, or with
 * ERR_NO_MEMORY. */
MUST_CHECK enum err rule_state_sort(struct bytes *list);

/** Append the state that follows `before` after an evaluation. Only the labels, annotations and
 * values of `result` are used. Returns whether an alert has fired or was resolved. */
bool rule_state_advance(struct slice before, struct slice result, const struct rule_timing *timing,
                        struct bytes *out);

/**
 * Merge the state that this node knows, as of `known_ms`, with the stored one, and append the
 * newer version of each alert.
 *
 * A stored alert keeps its `for` timer. But if nobody has evaluated it for longer than both
 * RULE_GAP_MS and three intervals, that outage does not count toward `for`.
 */
void rule_state_merge(struct slice known, int64_t known_ms, struct slice stored,
                      const struct rule_timing *timing, struct bytes *out);

#endif
