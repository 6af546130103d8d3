/*
 * alarm_scan.h - brings the tracks of an alarm's series up to a time, for evaluations and previews.
 *
 * A sensor that reports only changes may have sent its value months ago, and a spike may come and
 * go between two evaluations. A scan sees both with up to three reads:
 *
 *     newest   the last value of each series since `oldest_ms`. If no track is behind, that is all.
 *     seeds    the last value before `from_ms`, for the tracks that have not come so far
 *     rows     all values from the track that is furthest behind, but none before `from_ms`
 *
 * Each track continues after the last value that it has taken, so rows may arrive late. A row that
 * arrives after a newer one of its series is ignored.
 *
 * LABELS   An alert has the labels of its rule, and the tags of its series under their converted
 *          names (metric_name.h). A name that is taken gets an underscore appended.
 * Limits   ALARM_SERIES_MAX series.
 * Memory   The job's account.
 * Thread   The job's.
 */
#ifndef NODE_RULES_EVALUATE_ALARM_SCAN_H
#define NODE_RULES_EVALUATE_ALARM_SCAN_H

#include "node/query/core/job.h"
#include "node/rules/evaluate/rule_set.h"
#include "node/rules/evaluate/rule_state.h"

struct alarm_series {
    /* As in the previous state, or else only the labels. The scan updates the track, and sets the
     * value to the last bad one. */
    struct rule_alert alert;
    struct alarm_track before; /* The track in the previous state. */
    bool has_fired;            /* It began to fire during this scan, if only for a moment. */
    bool is_found;             /* The first read has found a value. */
    bool is_behind;            /* Its rows have to be read. */
    uint32_t user;             /* Zero at first, and free for `changed`. */
};

/** Everything is borrowed until the scan is freed. */
struct alarm_task {
    const struct rule *rule;
    const char *database;
    struct slice state;     /* The previous one (rule_state.h). */
    struct slice dismissed; /* As in struct alarm. */
    int64_t from_ms, to_ms; /* Both are inclusive, and between 0 and ALARM_MS_MAX. */
    /* No older value is read, and the tracks that have one keep it. 0: there is no such limit. */
    int64_t oldest_ms;
    /* Unless it is NULL, this is called whenever a track begins or ceases to fire. */
    void (*changed)(void *ctx, struct alarm_series *series, int64_t time_ms);
    void *ctx;
};

struct alarm_result {
    struct alarm_series *series; /* In no order. Their labels live as long as the scan. */
    uint32_t count;
    char no_data[ERR_DETAIL_MAX]; /* Why the alarm cannot see any value, or "". */
};

struct alarm_scan;

/** The errors of both are those of row_reader.h, and ERR_NOT_FOUND for the database or policy. */
MUST_CHECK enum err alarm_scan_new(struct job_env *env, const struct alarm_task *task,
                                   struct alarm_scan **ret_scan);
/** Run one step, as a job does. After an error, the scan can only be freed. */
MUST_CHECK enum err alarm_scan_step(struct alarm_scan *scan, struct job_env *env,
                                    enum job_next *ret_next);
/** After JOB_DONE: the result, which is borrowed from the scan. */
const struct alarm_result *alarm_scan_result(const struct alarm_scan *scan);
void alarm_scan_free(struct alarm_scan *scan, struct job_env *env); /* NULL is allowed. */

#endif
