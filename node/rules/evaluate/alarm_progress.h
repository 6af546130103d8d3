/*
 * alarm_progress.h - how far an alarm as a whole has come, as entries of its state.
 *
 * Series that are clear have no checkpoints, so those cannot tell a successor since when nobody has
 * watched, or which rows have been written since. The state (rule_state.h) therefore has an entry
 * for each shard, with the single label `__shard__`. It is never active, and is stored, restored
 * and merged like an alert. To spare flash storage, it is stored only every ALARM_PROGRESS_MS.
 *
 *     RULE_EVALUATED   the last evaluation
 *     RULE_MISSING     when the entry is to be stored next
 *     value            when rows were last left unchecked, in milliseconds, or 0
 *     track.seen_ns    1 + the log index up to which late rows are checked; 0: it is unknown
 *     track.since_ms   the same before the last evaluation
 *     track.began_ms   since when the alarm has had its limit, deadband and duration
 *     track.ended_ms   a hash of those
 *
 * Any subset of an evaluation's rows may be stored, so the entry can be stored without an alert
 * that those late rows have raised. A successor therefore continues from the earlier index.
 *
 * Memory   A failed allocation sets `out->failed`.
 * Thread   Any.
 */
#ifndef NODE_RULES_EVALUATE_ALARM_PROGRESS_H
#define NODE_RULES_EVALUATE_ALARM_PROGRESS_H

#include "node/rules/evaluate/rule_state.h"

enum {
    ALARM_PROGRESS_MS = 5 * 60 * 1000,
    /* It is first stored this long after an outage. By then most sensors have reported again, and
     * only the others need a checkpoint for their paused timers. */
    ALARM_RESUMED_MS = 60 * 1000,
};

struct alarm_progress {
    int64_t watched_ms;   /* The last evaluation; 0: none is known. */
    int64_t due_ms;       /* When it is to be stored next. */
    int64_t unchecked_ms; /* When rows were last left unchecked; 0: never. */
    int64_t began_ms;     /* The first evaluation with the present condition. */
    uint32_t condition;   /* The hash of that condition. */
    uint32_t shards;
    /* Borrowed. For each shard, 1 + the log index up to which late rows are checked, or 0. */
    struct alarm_position {
        uint64_t before, after; /* This evaluation. */
    } * positions;
};

bool alarm_progress_is_entry(const struct rule_alert *entry);
/** Add an entry of the previous state. `shards` and `positions` must be set, and the rest zero. */
void alarm_progress_take(struct alarm_progress *progress, const struct rule_alert *entry);
/** Call this after the last entry was added. A new or edited alarm begins now, and is due. */
void alarm_progress_begin(struct alarm_progress *progress, const struct alarm *alarm,
                          int64_t for_ms, int64_t now_ms);
/** Adjust an entry that was read from its checkpoint. */
void alarm_progress_restore(struct rule_alert *entry);
/** Append the entries for an evaluation time to a list. With `stores`, they have rows. */
void alarm_progress_put(const struct alarm_progress *progress, int64_t now_ms, bool stores,
                        struct bytes *out);

#endif
