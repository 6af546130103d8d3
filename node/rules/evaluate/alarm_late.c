#include "node/rules/evaluate/alarm_late.h"

#include <math.h>
#include <stdlib.h>

#include "node/query/promql/series/promql_labels.h"
#include "node/rules/evaluate/alarm_changes.h"
#include "node/rules/evaluate/alarm_scan_internal.h"
#include "node/rules/evaluate/rule_rows.h"
#include "storage/base/clk.h"
#include "storage/base/integers.h"

enum {
    /* A replay begins and ends so much further out, to find where an excursion does. */
    MARGIN_MS = 10 * 60 * 1000,
    PACE_SLACK_MS = 2000, /* For timestamps in whole seconds, and delays on the way. */
};

enum late_stage { DECIDING, LATE_SEEDS, REPLAY, LOOKING_UP, REPORTED, CHECKED };

static const char WHAT[] = "the late rows of an alarm";

/* A series that has late rows, or a late alert. */
struct late_series {
    uint32_t own, second;      /* The series itself and its late alert, in the scan's result. */
    int64_t first_ns, last_ns; /* Of its late rows; 0: there are none. */
    int64_t bad_first_ms, bad_last_ms; /* Of those that are bad; 0: there is nothing to replay. */
    int64_t watched_first_ms;          /* The first bad one since the alarm began, or 0. */
    uint32_t past, straddling; /* The bad ones before that, and those of them in old segments. */
    struct alarm_track alone;  /* The late alert's track, if it follows these rows. */
    double value;              /* The last bad one of them, or NaN. */
    struct alarm_value seed;   /* The last value before the replay. */
    uint32_t excursion_at, excursion_count;
};

struct excursion {
    int64_t began_ms, ended_ms; /* Its first and last bad row. */
    double value;
    bool needs_gap; /* It is long enough only with its longest gap, which may be an outage. */
    bool is_reported;
};

struct alarm_late {
    struct alarm_scan *scan;
    enum late_stage stage;
    struct alarm_changes_reader changes;
    struct late_series *series; /* Owned. */
    uint32_t count, capacity;
    struct late_series *current; /* That of the rows being read; NULL: they are skipped. */
    int64_t late_ns;             /* Its rows before this time are late. */
    struct bytes tags;           /* Its tags (alarm_put_tag()). */
    struct bytes common;         /* The tags that all series with bad rows share. */
    bool has_bad, has_past;

    int64_t from_ms, to_ms; /* The replay. Both are inclusive. */
    uint64_t work;          /* What the reads have cost, in values. */
    struct alarm_timer timer;
    struct alarm_track replay;    /* Of the current series. */
    int64_t gap_ms;               /* The longest gap in its excursion so far. */
    double value;                 /* Its last bad value. */
    struct excursion *excursions; /* Owned. Those of a series are adjacent, and sorted by time. */
    uint32_t excursion_count, excursion_capacity;
    struct alarm_rows checkpoints;
    char id[RULE_ROWS_ID_SIZE];
};

static struct alarm_series *series_at(const struct alarm_late *late, uint32_t at)
{
    return &late->scan->result.series[at];
}

static void leave_unchecked(struct alarm_late *late)
{
    late->scan->result.progress.unchecked_ms = late->scan->task.now_ms;
}

/* The tracks here report through `began_ms` and `ended_ms`. */
static void ignore_change(struct alarm_timer *timer, struct alarm_track *track, int64_t time_ms)
{
    (void)timer;
    (void)track;
    (void)time_ms;
}

/* ---- Series -------------------------------------------------------------------------------- */

/* Make the scan's current series, or none, the current one here. */
static void follow_scan(struct alarm_late *late)
{
    uint32_t at = late->scan->current;

    late->current = at != KEY_MAP_NONE && series_at(late, at)->late != 0
                        ? &late->series[series_at(late, at)->late - 1]
                        : NULL;
}

/* Pair a series with its late alert, given either. The other is added if the scan lacks it. */
static enum err add_pair(struct alarm_late *late, uint32_t at)
{
    struct alarm_scan *scan = late->scan;
    bool is_late_alert = series_at(late, at)->is_late_alert;
    struct late_series pair;
    enum err err;

    if (late->count == late->capacity) {
        struct late_series *series = job_memory_resize(
            scan->memory, late->series, 2 * late->capacity + 4, sizeof *series, WHAT);

        if (series == NULL)
            return scan->memory->refused;
        late->series = series;
        late->capacity = 2 * late->capacity + 4;
    }
    bytes_clear(&scan->labels);
    promql_labels_put_with(&scan->labels, series_at(late, at)->alert.labels, ALARM_LATE_LABEL,
                           slice_from_text(is_late_alert ? "" : "true"));
    if ((err = alarm_scan_find(scan, true)) != ERR_OK)
        return err;
    pair = (struct late_series){.own = is_late_alert ? scan->current : at,
                                .second = is_late_alert ? at : scan->current,
                                .value = NAN};
    pair.alone = series_at(late, pair.second)->alert.track;
    late->series[late->count++] = pair;
    series_at(late, pair.own)->late = series_at(late, pair.second)->late = late->count;
    return ERR_OK;
}

/* ---- Collecting ---------------------------------------------------------------------------- */

/* The time before which the track of a series may not take a new row. */
static int64_t late_ns_of(const struct alarm_scan *scan, const struct alarm_series *series)
{
    if (series == NULL || !alarm_scan_was_followed(series))
        return scan->floor_ns;
    return max_i64(series->before.seen_ns, scan->floor_ns - ALARM_RECENT_MS * NS_PER_MS);
}

static enum err enter_changed(void *ctx, const struct tag *tags, uint32_t count, int64_t first_ns)
{
    struct alarm_late *late = ctx;
    struct alarm_scan *scan = late->scan;
    bool is_full = late->count >= ALARM_SERIES_MAX;
    enum err err = alarm_scan_enter(scan, tags, count, !is_full && first_ns < scan->floor_ns);
    uint32_t at = scan->current;

    late->current = NULL;
    if (err != ERR_OK)
        return err;
    late->late_ns = late_ns_of(scan, at != KEY_MAP_NONE ? series_at(late, at) : NULL);
    if (first_ns >= late->late_ns)
        return ERR_OK;
    if (!is_full && series_at(late, at)->late == 0 && (err = add_pair(late, at)) != ERR_OK)
        return err;
    follow_scan(late);
    if (late->current == NULL)
        leave_unchecked(late);
    bytes_clear(&late->tags);
    for (uint32_t i = 0; i < count; i++) {
        if (memchr(tags[i].value.data, 0, tags[i].value.size) == NULL)
            alarm_put_tag(&late->tags, tags[i]);
    }
    return late->tags.failed ? err_set(ERR_NO_MEMORY, "no memory for %s", WHAT) : ERR_OK;
}

static bool has_tag(struct slice tags, struct tag wanted)
{
    for (struct tag tag; alarm_next_tag(&tags, &tag);) {
        if (slice_equal(tag.name, wanted.name) && slice_equal(tag.value, wanted.value))
            return true;
    }
    return false;
}

/* A backlog is usually that of one device or site, and the replay then reads no other series. */
static void narrow_common(struct alarm_late *late)
{
    struct slice rest = bytes_text(&late->tags);
    struct bytes kept = {0};

    for (struct tag tag; alarm_next_tag(&rest, &tag);) {
        if (!late->has_bad || has_tag(bytes_text(&late->common), tag))
            alarm_put_tag(&kept, tag);
    }
    if (kept.failed) /* The replay reads more series then. */
        bytes_fini(&kept);
    bytes_fini(&late->common);
    late->common = kept;
    late->has_bad = true;
}

static void take_changed(void *ctx, int64_t time_ns, struct scan_value value, uint32_t field)
{
    struct alarm_late *late = ctx;
    struct late_series *series = late->current;
    const struct alarm_scan *scan = late->scan;
    enum alarm_reading reading;
    double number;

    if (series == NULL || time_ns >= late->late_ns)
        return;
    reading =
        alarm_classify(&scan->task.rule->alarm, value, scan->fields.has_own && field == 0, &number);
    series->first_ns = series->first_ns != 0 ? series->first_ns : time_ns;
    series->last_ns = time_ns;
    if (time_ns > series->alone.seen_ns)
        alarm_track_take(&series->alone, &late->timer, time_ns, reading, false);
    if (reading != ALARM_BAD)
        return;
    series->value = isnan(number) ? 1 : number;
    if (time_ns < late->changes.horizon_ns)
        return;
    if (series->bad_first_ms == 0) {
        series->bad_first_ms = max_i64(time_ns / NS_PER_MS, 1);
        narrow_common(late);
    }
    series->bad_last_ms = time_ns / NS_PER_MS;
    if (series->bad_last_ms < scan->result.progress.began_ms) {
        series->past++;
        late->has_past = true;
    } else if (series->watched_first_ms == 0) {
        series->watched_first_ms = series->bad_last_ms;
    }
}

static void take_straddling(void *ctx, int64_t time_ns, struct scan_value value, uint32_t field)
{
    struct alarm_late *late = ctx;
    const struct alarm_scan *scan = late->scan;
    double number;

    if (late->current != NULL && time_ns < late->late_ns && time_ns >= late->changes.horizon_ns &&
        alarm_classify(&scan->task.rule->alarm, value, scan->fields.has_own && field == 0,
                       &number) == ALARM_BAD)
        late->current->straddling++;
}

enum err alarm_late_collect(struct alarm_late *late, struct job_env *env, enum job_next *ret_next)
{
    struct alarm_changes_reader *changes = &late->changes;
    enum err err = alarm_changes_step(changes, env, ret_next);

    if (err != ERR_OK || *ret_next != JOB_DONE)
        return err;
    if (changes->has_skipped)
        leave_unchecked(late);
    alarm_changes_fini(changes, env);
    if (late->has_past && late->scan->task.resumed_ms != 0 && !changes->only_straddling) {
        changes->to_ns = min_i64(changes->to_ns, late->scan->result.progress.began_ms * NS_PER_MS);
        changes->only_straddling = true;
        changes->take = take_straddling;
        changes->shard = 0;
        changes->rows = 0;
        *ret_next = JOB_MORE;
    }
    return ERR_OK;
}

/* ---- Deciding ------------------------------------------------------------------------------ */

/* Whether the track has taken the rows after all, as it does with a backlog that is in order. */
static bool was_taken(const struct alarm_late *late, const struct late_series *series)
{
    const struct alarm_series *own = series_at(late, series->own);
    bool reads_backlog = alarm_scan_was_followed(own) && !late->scan->result.has_skipped;

    return own->is_found && series->first_ns > own->before.seen_ns &&
           series->first_ns >=
               own->alert.track.seen_ns - (reads_backlog ? ALARM_RECENT_MS * NS_PER_MS : 0);
}

/* Whether late rows continue the previous ones as those of a running clock would. */
static bool keeps_pace(const struct alarm_late *late, const struct late_series *series)
{
    const struct alarm_track *track = &series_at(late, series->second)->alert.track;
    const struct alarm_task *task = &late->scan->task;
    int64_t drift_ms =
        (series->last_ns - track->seen_ns) / NS_PER_MS - (task->now_ms - track->arrived_ms);

    if (track->seen_ns <= ALARM_SEEN_LOST)
        return false;
    if (track->phase != ALARM_CLEAR) /* A successor reads the last of them again. */
        return series->last_ns >= track->seen_ns;
    return series->first_ns > track->seen_ns &&
           llabs(drift_ms) <= task->interval_ms + PACE_SLACK_MS;
}

/* Advance the track of a late alert, and decide whether the series needs a replay. */
static void decide(struct alarm_late *late, struct late_series *series)
{
    const struct alarm_series *own = series_at(late, series->own);
    struct alarm_series *second = series_at(late, series->second);
    struct alarm_track *track = &second->alert.track;
    int64_t now_ms = late->scan->task.now_ms;
    bool has_newer = alarm_scan_was_followed(own) && own->alert.track.seen_ns > own->before.seen_ns;

    if (series->first_ns == 0 || was_taken(late, series)) {
        series->bad_first_ms = 0;
        if (has_newer || track->seen_ns <= ALARM_SEEN_LOST ||
            (own->alert.track.is_gone && track->phase != ALARM_FIRING))
            *track = (struct alarm_track){.seen_ns = ALARM_SEEN_LOST, .is_gone = true};
    } else if (!has_newer && series->last_ns < own->alert.track.seen_ns &&
               keeps_pace(late, series)) {
        if (!isnan(series->value))
            second->alert.value = series->value;
        series->bad_first_ms = 0;
        *track = series->alone;
        track->arrived_ms = now_ms;
        second->has_fired = track->ended_ms >= series->first_ns / NS_PER_MS;
    } else {
        *track = (struct alarm_track){.seen_ns = series->last_ns, .arrived_ms = now_ms};
        if (series->first_ns < late->changes.horizon_ns)
            leave_unchecked(late);
    }
    track->arrived_ms = track->arrived_ms != 0 ? track->arrived_ms : now_ms;
    alarm_track_wait(track, &late->timer, track->seen_ns / NS_PER_MS + now_ms - track->arrived_ms);
    /* The series' own alert says the same already. */
    if (own->alert.track.phase == ALARM_FIRING) {
        *track = (struct alarm_track){
            .seen_ns = track->seen_ns, .arrived_ms = track->arrived_ms, .is_gone = track->is_gone};
        second->has_fired = false;
    }
}

static enum err begin_read(struct alarm_late *late, struct job_env *env, enum late_stage stage,
                           int64_t from_ms, int64_t to_ms)
{
    struct alarm_scan *scan = late->scan;

    late->stage = stage;
    late->current = NULL;
    return alarm_rows_open(&scan->rows, env, scan->fields.all, scan->fields.count,
                           max_i64(from_ms, 0) * NS_PER_MS, (to_ms + 1) * NS_PER_MS,
                           stage == LATE_SEEDS);
}

static enum err decide_all(struct alarm_late *late, struct job_env *env)
{
    struct query *query = &late->scan->rows.query;
    int64_t reach_ms = late->timer.for_ms + MARGIN_MS, first_ms = INT64_MAX, last_ms = 0;
    struct slice rest = bytes_text(&late->common);

    for (uint32_t at = 0; at < late->count; at++) {
        struct late_series *series = &late->series[at];

        if (series->past > 0 && series->past == series->straddling)
            series->bad_first_ms = series->watched_first_ms;
        decide(late, series);
        if (series->bad_first_ms != 0) {
            first_ms = min_i64(first_ms, series->bad_first_ms);
            last_ms = max_i64(last_ms, series->bad_last_ms);
        }
    }
    late->stage = CHECKED;
    if (first_ms == INT64_MAX)
        return ERR_OK;
    for (struct tag tag; query->where_count < QUERY_TAGS_MAX && alarm_next_tag(&rest, &tag);)
        query->where[query->where_count++] =
            (struct query_match){tag.name.data, tag.value.data, QUERY_EQUAL};
    late->from_ms = max_i64(first_ms - reach_ms, 1);
    late->to_ms = max_i64(min_i64(last_ms + reach_ms, late->scan->task.to_ms), late->from_ms);
    return begin_read(late, env, LATE_SEEDS, late->from_ms - ALARM_RECENT_MS, late->from_ms - 1);
}

/* ---- Replaying ----------------------------------------------------------------------------- */

static bool overlaps(const struct excursion *excursion, int64_t began_ms, int64_t ended_ms)
{
    return began_ms != 0 && began_ms <= excursion->ended_ms && ended_ms >= excursion->began_ms;
}

/* Keep the excursion that the replay has just left, which lasted until `end_ms`, if it has a late
 * row. */
static enum err keep_excursion(struct alarm_late *late, int64_t end_ms)
{
    struct late_series *series = late->current;
    const struct alarm_track *own = &series_at(late, series->own)->alert.track;
    struct excursion found = {
        .began_ms = late->replay.began_ms, .ended_ms = late->replay.ended_ms, .value = late->value};

    found.needs_gap = end_ms - found.began_ms - late->gap_ms < late->timer.for_ms;
    late->replay.began_ms = late->replay.ended_ms = 0;
    if (found.began_ms == 0 || !overlaps(&found, series->bad_first_ms, series->bad_last_ms) ||
        overlaps(&found, own->began_ms, own->ended_ms))
        return ERR_OK;
    if (late->excursion_count == ALARM_EXCURSIONS_MAX) {
        leave_unchecked(late);
        return ERR_OK;
    }
    if (late->excursion_count == late->excursion_capacity) {
        uint32_t capacity = 2 * late->excursion_capacity + 4;
        struct excursion *all =
            job_memory_resize(late->scan->memory, late->excursions, capacity, sizeof *all, WHAT);

        if (all == NULL)
            return late->scan->memory->refused;
        late->excursions = all;
        late->excursion_capacity = capacity;
    }
    if (series->excursion_count++ == 0)
        series->excursion_at = late->excursion_count;
    late->excursions[late->excursion_count++] = found;
    return ERR_OK;
}

static enum err replay_value(struct alarm_late *late, struct alarm_value value)
{
    struct alarm_track *replay = &late->replay;
    int64_t time_ms = value.time_ns / NS_PER_MS;

    late->gap_ms = replay->phase == ALARM_CLEAR
                       ? 0
                       : max_i64(late->gap_ms, time_ms - replay->seen_ns / NS_PER_MS);
    alarm_track_take(replay, &late->timer, value.time_ns, value.reading, false);
    if (value.reading == ALARM_BAD)
        late->value = isnan(value.number) ? 1 : value.number;
    return replay->phase == ALARM_CLEAR && replay->began_ms != 0 ? keep_excursion(late, time_ms)
                                                                 : ERR_OK;
}

static enum err begin_replay(struct alarm_late *late)
{
    struct rule_alert alert = series_at(late, late->current->own)->alert;
    struct alarm_value seed = late->current->seed;

    alert.track = (struct alarm_track){.seen_ns = 0};
    alarm_scan_pause(late->scan, &alert);
    late->replay = alert.track;
    return seed.time_ns != 0 ? replay_value(late, seed) : ERR_OK;
}

/* An excursion that lasts up to the newest row is that of the series' own alert, which only learns
 * that it began earlier. */
static enum err end_replay(struct alarm_late *late, int64_t to_ms)
{
    struct alarm_track *replay = &late->replay, *own;

    if (late->stage != REPLAY || late->current == NULL || replay->phase == ALARM_CLEAR)
        return ERR_OK;
    own = &series_at(late, late->current->own)->alert.track;
    if (replay->seen_ns >= own->seen_ns && own->phase != ALARM_CLEAR) {
        own->since_ms = min_i64(own->since_ms, replay->since_ms + replay->paused_ms);
        alarm_track_wait(own, &late->scan->timer, late->scan->task.to_ms);
        return ERR_OK;
    }
    late->gap_ms = max_i64(late->gap_ms, to_ms - replay->seen_ns / NS_PER_MS);
    alarm_track_wait(replay, &late->timer, to_ms);
    return keep_excursion(late, max_i64(to_ms, replay->seen_ns / NS_PER_MS));
}

static enum err take_replayed(struct alarm_late *late, const struct row_run *run, bool is_first)
{
    struct alarm_scan *scan = late->scan;
    enum err err = ERR_OK;
    int64_t seen_ns;

    if (is_first) {
        const struct order_tags *tags = row_reader_series_tags(scan->rows.reader, 0);

        if ((err = end_replay(late, late->to_ms)) != ERR_OK ||
            (err = alarm_scan_enter(scan, tags->tags, tags->count, false)) != ERR_OK)
            return err;
        follow_scan(late);
        if (late->current != NULL && late->current->bad_first_ms == 0)
            late->current = NULL;
    }
    if (late->current == NULL)
        return ERR_OK;
    if (late->stage == LATE_SEEDS) {
        late->current->seed = alarm_scan_value(scan, run, 0);
        return ERR_OK;
    }
    if (is_first)
        err = begin_replay(late);
    /* Rows that have arrived since the track was advanced are left to it. */
    seen_ns = series_at(late, late->current->own)->alert.track.seen_ns;
    for (uint32_t row = 0; row < run->count && err == ERR_OK; row++) {
        if (run->times_ns[row] <= seen_ns || seen_ns <= ALARM_SEEN_LOST)
            err = replay_value(late, alarm_scan_value(scan, run, row));
    }
    return err;
}

/* ---- What was reported --------------------------------------------------------------------- */

static enum err open_checkpoints(struct alarm_late *late, struct job_env *env)
{
    const struct alarm_task *task = &late->scan->task;
    int64_t from_ms = INT64_MAX;
    enum err err;

    /* An excursion cannot have been reported before it began. */
    for (uint32_t i = 0; i < late->excursion_count; i++)
        from_ms = min_i64(from_ms, late->excursions[i].began_ms);
    late->current = NULL;
    late->work = 0;
    err = alarm_rows_open_checkpoints(&late->checkpoints, env, task->database, from_ms,
                                      task->now_ms, false);
    late->stage = late->checkpoints.reader != NULL ? REPORTED : CHECKED;
    return err;
}

/* An excursion that was pending has been checked with the outage that the replay does not know. */
static void note_checkpoint(struct alarm_late *late, const struct rule_alert *stored)
{
    const struct alarm_track *track = &stored->track;
    struct excursion *first = &late->excursions[late->current->excursion_at];
    int64_t seen_ms = track->seen_ns / NS_PER_MS;

    for (struct excursion *each = first; each < first + late->current->excursion_count; each++) {
        each->is_reported |= overlaps(each, track->began_ms, track->ended_ms);
        if (track->phase == ALARM_FIRING || (track->phase == ALARM_HOLDING && each->needs_gap))
            each->is_reported |= overlaps(each, min_i64(track->since_ms, seen_ms), seen_ms);
    }
    late->work += late->current->excursion_count / 16;
}

static enum err take_checkpoints(struct alarm_late *late, const struct row_run *run, bool is_first)
{
    struct alarm_scan *scan = late->scan;
    struct rule_alert stored;

    for (uint32_t row = 0; row < run->count && (is_first || late->current != NULL); row++) {
        bytes_clear(&scan->labels);
        if (!alarm_rows_checkpoint(&late->checkpoints, run, row, &scan->labels, &stored)) {
            if (scan->labels.failed)
                return err_set(ERR_NO_MEMORY, "no memory for %s", WHAT);
            continue;
        }
        if (is_first) {
            enum err err = alarm_scan_find(scan, false);

            if (err != ERR_OK)
                return err;
            follow_scan(late);
            is_first = false;
        }
        if (late->current != NULL && late->current->excursion_count > 0)
            note_checkpoint(late, &stored);
    }
    if (is_first)
        late->current = NULL;
    return ERR_OK;
}

static void raise_alerts(struct alarm_late *late)
{
    for (uint32_t at = 0; at < late->count; at++) {
        const struct late_series *series = &late->series[at];
        struct alarm_series *second = series_at(late, series->second);

        for (uint32_t i = 0; i < series->excursion_count; i++) {
            const struct excursion *excursion = &late->excursions[series->excursion_at + i];

            if (excursion->is_reported)
                continue;
            if (!second->is_renewed)
                second->alert.track.began_ms = excursion->began_ms;
            second->alert.track.ended_ms = excursion->ended_ms;
            second->alert.value = excursion->value;
            second->has_fired = second->is_renewed = true;
            series_at(late, series->own)->needs_checkpoint = true;
        }
    }
}

/* ---- Stages -------------------------------------------------------------------------------- */

static enum err end_read(struct alarm_late *late, struct job_env *env, bool is_complete,
                         enum job_next *next)
{
    enum err err;

    if (!is_complete)
        leave_unchecked(late);
    if (late->stage == LATE_SEEDS)
        return begin_read(late, env, REPLAY, late->from_ms, late->to_ms);
    if ((err = end_replay(late, is_complete ? late->to_ms : 0)) != ERR_OK)
        return err;
    /* A repeated notification is better than none, so unread checkpoints hold nothing back. */
    if (late->stage == REPORTED || late->excursion_count == 0) {
        late->stage = CHECKED;
        return ERR_OK;
    }
    late->stage = LOOKING_UP;
    *next = JOB_LOOKUP;
    rule_rows_id(late->scan->task.rule, late->scan->task.site, late->id);
    return alarm_rows_look_up_checkpoints(&late->checkpoints, env, late->scan->task.database,
                                          late->id);
}

static enum err read_more(struct alarm_late *late, struct job_env *env, enum job_next *next)
{
    struct alarm_rows *rows = late->stage == REPORTED ? &late->checkpoints : &late->scan->rows;
    uint64_t until = late->work + ALARM_STEP_WORK;
    enum err err = ERR_OK;

    while (late->work < until && err == ERR_OK) {
        enum row_next found;
        struct row_run run;

        if (late->work > ALARM_BACKLOG_MAX)
            return end_read(late, env, false, next);
        if ((err = row_reader_read(rows->reader, env, &found, &run)) != ERR_OK)
            return err;
        if (found == ROW_END)
            return end_read(late, env, true, next);
        if (found == ROW_REQUEST) {
            *next = JOB_REQUEST;
            break;
        }
        err = late->stage == REPORTED ? take_checkpoints(late, &run, found == ROW_FIRST)
                                      : take_replayed(late, &run, found == ROW_FIRST);
        late->work += run.count + (found == ROW_FIRST ? (uint32_t)ALARM_SERIES_WORK : 0);
        if (late->current == NULL)
            row_reader_skip_group(rows->reader);
    }
    return err;
}

enum err alarm_late_check(struct alarm_late *late, struct job_env *env, enum job_next *ret_next)
{
    enum err err;

    CHECK(late->stage != CHECKED);
    *ret_next = JOB_MORE;
    err = late->stage == DECIDING     ? decide_all(late, env)
          : late->stage == LOOKING_UP ? open_checkpoints(late, env)
                                      : read_more(late, env, ret_next);
    if (err == ERR_OK && late->stage == CHECKED) {
        raise_alerts(late);
        *ret_next = JOB_DONE;
    }
    return err;
}

enum err alarm_late_new(struct alarm_scan *scan, struct job_env *env, struct alarm_late **ret_late)
{
    struct alarm_late *late = job_memory_take(&env->memory, 1, sizeof *late, WHAT);
    enum err err = ERR_OK;

    if (late == NULL)
        return env->memory.refused;
    late->scan = scan;
    late->timer = (struct alarm_timer){.for_ms = scan->timer.for_ms,
                                       .returned_ms = scan->timer.returned_ms,
                                       .changed = ignore_change};
    late->changes = (struct alarm_changes_reader){
        .query = &scan->rows.query,
        .fields = &scan->fields,
        .positions = scan->result.progress.positions,
        .to_ns = scan->floor_ns,
        .horizon_ns = (scan->task.to_ms - ALARM_HORIZON_MS) * NS_PER_MS,
        .enter = enter_changed,
        .take = take_changed,
        .ctx = late};
    for (uint32_t i = 0, known = scan->result.count; i < known && err == ERR_OK; i++) {
        late->changes.to_ns = max_i64(late->changes.to_ns, series_at(late, i)->before.seen_ns);
        if (series_at(late, i)->is_late_alert)
            err = add_pair(late, i);
    }
    if (err == ERR_OK)
        *ret_late = late;
    else
        alarm_late_free(late, env);
    return err;
}

void alarm_late_free(struct alarm_late *late, struct job_env *env)
{
    if (late == NULL)
        return;
    alarm_changes_fini(&late->changes, env);
    alarm_rows_fini(&late->checkpoints, env);
    bytes_fini(&late->tags);
    bytes_fini(&late->common);
    job_memory_free(&env->memory, late->excursions);
    job_memory_free(&env->memory, late->series);
    job_memory_free(&env->memory, late);
}
