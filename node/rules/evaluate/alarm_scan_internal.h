/*
 * alarm_scan_internal.h - what alarm_scan.c shares with alarm_late.c.
 *
 * Thread   The job's.
 */
#ifndef NODE_RULES_EVALUATE_ALARM_SCAN_INTERNAL_H
#define NODE_RULES_EVALUATE_ALARM_SCAN_INTERNAL_H

#include "node/rules/evaluate/alarm_fields.h"
#include "node/rules/evaluate/alarm_rows.h"
#include "node/rules/evaluate/alarm_scan.h"

enum {
    ALARM_STEP_WORK = 1 << 16, /* A step takes about this many values. */
    ALARM_SERIES_WORK = 128,   /* Finding a series costs as much as this many. */
};

enum alarm_stage {
    ALARM_STARTING,
    ALARM_PLANNING,
    ALARM_COLLECTING,
    ALARM_NEWEST,
    ALARM_PRESENT,
    ALARM_SEEDS,
    ALARM_BACKLOG,
    ALARM_ROWS,
    ALARM_CHECKING,
    ALARM_FINISHED,
};

struct alarm_scan {
    struct alarm_task task;
    struct alarm_timer timer;
    struct alarm_result result;
    uint32_t capacity; /* Of result.series. */
    enum alarm_stage stage;
    struct job_memory *memory;
    const struct job_env *env; /* Borrowed, for its schema. */
    struct alarm_late *late;   /* Owned. NULL: late rows are not checked. */
    bool repeats;              /* A predecessor has decided alerts for this evaluation time. */

    struct alarm_rows rows;
    struct alarm_fields fields;
    struct bytes patterns[QUERY_TAGS_MAX]; /* By condition of rows.query: a choice's values. */
    struct bytes filter;                   /* Of rows.query. */
    int64_t floor_ns, end_ns;              /* The time range of the task. The end is exclusive. */
    int64_t resume_ns;           /* The earliest time that a track which is behind has not seen. */
    uint32_t stored, unreadable; /* Series with a value, and those whose text is not a number. */
    uint32_t matched, ahead;     /* Series that the first read has found, and those `is_ahead`. */
    uint64_t shards;             /* The shards of those series (row_reader_shards()). */
    int64_t future_ns;           /* From here on, a timestamp comes from a wrong clock. */
    int64_t backlog_ns;    /* The backlog has been read up to this time, which is exclusive. */
    uint32_t backlog_work; /* What that has cost, in values. */

    struct key_map map; /* The positions of the series, by their labels. */
    struct block_arena map_arena;
    uint64_t map_charged;
    uint32_t current;    /* The series of the current run, or KEY_MAP_NONE. */
    struct bytes labels; /* Scratch space. */
};

/** Make the series with the labels in the scratch space the current one. */
MUST_CHECK enum err alarm_scan_find(struct alarm_scan *scan, bool may_add);
/** The same for the series with these tags, which are sorted by name. */
MUST_CHECK enum err alarm_scan_enter(struct alarm_scan *scan, const struct tag *tags,
                                     uint32_t count, bool may_add);
/** Pause the track of an alert for the outage before this evaluation, if there was one. */
void alarm_scan_pause(const struct alarm_scan *scan, struct rule_alert *alert);
/** Classify a row of a run that `rows` has read. */
struct alarm_value alarm_scan_value(const struct alarm_scan *scan, const struct row_run *run,
                                    uint32_t row);

/** Whether the previous state knows how far the track has come. Otherwise, a predecessor may have
 * reported what the older rows say. */
static inline bool alarm_scan_was_followed(const struct alarm_series *series)
{
    return series->before.seen_ns > ALARM_SEEN_LOST;
}

#endif
