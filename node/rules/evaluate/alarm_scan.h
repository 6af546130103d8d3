/*
 * alarm_scan.h - brings the tracks of an alarm's series up to a time, for evaluations and previews.
 *
 * A sensor that reports only changes may have sent its value months ago, and a spike may come and
 * go between two evaluations. A scan sees both with these reads, and skips those it does not need:
 *
 *     newest   the last value of each series since `oldest_ms`. If no track is behind, that is all.
 *     present  the last value up to `to_ms`, for the series that have later ones
 *     seeds    the last value before `from_ms`, for the tracks that have not come so far
 *     backlog  the values up to those seeds, for the tracks that the previous state has
 *     rows     all values from the track that is furthest behind, but none before `from_ms`
 *
 * The first read goes to all shards, and the others only to those where it has found a series.
 * Each track continues after the last value that it has taken, so rows may arrive late. A row that
 * arrives after a newer one of its series is left to alarm_late.h. A row from the future waits for
 * its time, since it would hide all rows until then. The result names such a series.
 *
 * CENTERS  No time passes for a track beyond the watermark of its site (watermarks.h). In an alarm
 *          for silence, later rows wait for it too, since those between may not have arrived yet.
 * LABELS   An alert has the labels of its rule, and the tags of its series under their converted
 *          names (metric_name.h). From level 14 on, a name in UTF-8 that is not ASCII stays.
 *          A name that is taken gets an underscore appended.
 * Limits   ALARM_SERIES_MAX series. A backlog is followed for its last ALARM_RECENT_MS, and for
 *          ALARM_BACKLOG_MAX values of all series. Beyond that, tracks skip to their seeds.
 * Memory   The job's account.
 * Thread   The job's.
 */
#ifndef NODE_RULES_EVALUATE_ALARM_SCAN_H
#define NODE_RULES_EVALUATE_ALARM_SCAN_H

#include "node/query/core/job.h"
#include "node/rules/evaluate/alarm_progress.h"
#include "node/rules/evaluate/rule_set.h"

enum {
    /* The search for a value takes longer the older it is. So most evaluations read only recent
     * values, and remember the others. */
    ALARM_RECENT_MS = 24 * 60 * 60 * 1000,
    ALARM_AHEAD_MS = 60 * 1000, /* A clock that is further ahead is reported. */
    ALARM_BACKLOG_MAX = 4 << 20,
};

struct alarm_value {
    int64_t time_ns; /* 0: there is none. */
    enum alarm_reading reading;
    double number;
};

struct alarm_series {
    /* As in the previous state, or else only the labels. The scan updates the track, and sets the
     * value to the last bad one, or to a later one within the deadband. */
    struct rule_alert alert;
    struct alarm_track before; /* The track in the previous state. */
    bool has_fired;            /* It began to fire during this scan, if only for a moment. */
    bool was_reported;         /* It has fired and ceased by the task's `reported_ms`. */
    struct alarm_value seed;   /* Its last value before `from_ms`, if the track has not taken it. */
    bool is_found;             /* It has a value up to `to_ms`. */
    bool is_ahead;             /* It has a later one. */
    bool is_future;            /* That is over ALARM_AHEAD_MS after the site's time. */
    bool is_behind;            /* Its rows have to be read. */
    bool has_watermarks;       /* `watermarks` is set. */
    bool is_deferred;          /* Its seed lies beyond them, so earlier rows may be unread. */
    struct watermarks_end watermarks;
    bool is_late_alert;    /* It is not a series, but the late alert of one (alarm_late.h). */
    bool is_renewed;       /* That alert has new excursions, so it fires anew if it still does. */
    bool needs_checkpoint; /* Otherwise, a successor would take those for its own. */
    uint32_t late;         /* 1 + its number in alarm_late.c; 0: it has none. */
    uint32_t user;         /* Zero at first, and free for `changed`. */
};

/** Everything is borrowed until the scan is freed. */
struct alarm_task {
    const struct rule *rule;
    const char *database;
    struct slice state;     /* The previous one (rule_state.h). */
    struct slice dismissed; /* As in struct alarm. */
    int64_t from_ms, to_ms; /* Both are inclusive, and between 0 and ALARM_MS_MAX. */
    /* The evaluation time, its group's interval, and the hash of cluster.id. Without the first,
     * late rows are not looked for. */
    int64_t now_ms, interval_ms;
    uint64_t site;
    /* No older value is read, and the tracks that have one keep it. 0: there is no such limit. */
    int64_t oldest_ms;
    /* The time of an evaluation that the state has missed, and that evaluation's `to_ms`. It has
     * reported whatever had ended by then. 0: there is none. */
    int64_t missed_ms, reported_ms;
    /* The site may have been off from the state's last evaluation until this time, or 0. */
    int64_t resumed_ms;
    int64_t returned_ms; /* As in `struct alarm_timer`. */
    /* Unless it is NULL, this is called whenever a track begins or ceases to fire. */
    void (*changed)(void *ctx, struct alarm_series *series, int64_t time_ms);
    void *ctx;
};

struct alarm_result {
    struct alarm_series *series; /* In no order. Their labels live as long as the scan. */
    uint32_t count;
    struct alarm_progress progress;
    bool has_skipped;             /* A backlog had more than ALARM_BACKLOG_MAX values. */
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
