#include "node/rules/evaluate/alarm_state.h"

#include <inttypes.h>
#include <stdio.h>

#include "node/query/promql/series/promql_labels.h"
#include "node/query/promql/series/promql_notes.h"
#include "node/rules/evaluate/alarm_late.h"
#include "node/rules/evaluate/alarm_rows.h"
#include "node/rules/evaluate/rule_rows.h"
#include "storage/base/clk.h"
#include "storage/base/integers.h"
#include "storage/text/number_text.h"
#include "storage/text/quote.h"

enum { RESTORED_PER_STEP = 256 };
enum { UNCHECKED_WARNING_MS = 60 * 60 * 1000 }; /* How long rows that were left out are reported. */

/* ---- Annotations --------------------------------------------------------------------------- */

void alarm_state_series_labels(const struct rule *rule, struct slice labels, struct bytes *out)
{
    struct tag label;

    while (promql_labels_next(&labels, &label)) {
        if (!slice_is(label.name, "alertname") &&
            !slice_equal(promql_labels_get(rule->labels, label.name), label.value))
            promql_labels_put(out, label.name, label.value);
    }
}

static void put_part(struct bytes *out, const char *before, struct slice text)
{
    bytes_put_text(out, before);
    bytes_put(out, text.data, text.size);
}

/* oven (hall=a, id=7) */
static void put_series(const struct rule *rule, struct slice labels, struct bytes *out)
{
    struct bytes own = {0};
    const char *separator = " (";
    struct tag label;

    put_part(out, "", rule->alarm.table);
    alarm_state_series_labels(rule, labels, &own);
    out->failed |= own.failed;
    for (labels = bytes_text(&own); !own.failed && promql_labels_next(&labels, &label);) {
        if (slice_equal(label.name, ALARM_LATE_LABEL))
            continue;
        put_part(out, separator, label.name);
        put_part(out, "=", label.value);
        separator = ", ";
    }
    bytes_put_text(out, separator[0] == ',' ? ")" : "");
    bytes_fini(&own);
}

static void put_condition(const struct rule *rule, double value, struct bytes *out)
{
    const struct alarm *alarm = &rule->alarm;

    bytes_put_text(out, " is ");
    if (alarm->condition == ALARM_SILENT) {
        bytes_put_text(out, "silent");
    } else if (alarm->condition == ALARM_EQUAL) {
        put_part(out, "", alarm->limit.text);
    } else {
        struct scan_value last = {.type = FIELD_FLOAT, .bits = float_to_bits(value)};

        alarm_put_number(&(struct alarm_limit){.number = value}, out);
        template_value_put(out, ", %s%s ",
                           alarm_classify(alarm, last, true, &value) == ALARM_NEAR
                               ? "within the deadband after it was "
                               : "",
                           alarm_condition_name(alarm->condition));
        alarm_put_number(&alarm->limit, out);
    }
    if (rule->for_ms > 0) {
        bytes_put_text(out, " for ");
        alarm_put_duration(rule->for_ms, out);
    }
    bytes_put_u8(out, '.');
}

static bool is_silent(const struct rule *rule, const struct alarm_track *track, int64_t time_ms)
{
    if (rule->alarm.condition == ALARM_SILENT)
        return track->phase == ALARM_FIRING;
    return track->phase != ALARM_CLEAR &&
           (track->is_unknown || time_ms - track->seen_ns / NS_PER_MS > ALARM_QUIET_MS);
}

/* The track of a late alert is clear, unless it follows a clock that has stepped back. */
static void put_lateness(const struct alarm_track *track, struct bytes *out)
{
    char began[NUMBER_TEXT_SIZE], ended[NUMBER_TEXT_SIZE];

    number_text_utc(track->began_ms / 1000, 0, began);
    number_text_utc(track->ended_ms / 1000, 0, ended);
    if (track->phase != ALARM_CLEAR)
        bytes_put_text(out, " Its sensor's clock has stepped back.");
    else if (strcmp(began, ended) == 0)
        template_value_put(out, " This happened at %s, and its rows came late.", began);
    else
        template_value_put(out, " This happened between %s and %s, and its rows came late.", began,
                           ended);
}

/* The database is always named, so that an alarm cannot pose as an alert of another one. */
static void annotate(const struct rule_set *set, const struct rule *rule,
                     const struct rule_alert *alert, struct bytes *out)
{
    int64_t time_ms = alert->ms[RULE_EVALUATED] - set->groups[rule->group].offset_ms;
    char seen[NUMBER_TEXT_SIZE];
    struct bytes summary = {0};
    struct tag each;

    put_part(&summary, "", rule->alarm.field);
    bytes_put_text(&summary, " of ");
    put_series(rule, alert->labels, &summary);
    put_condition(rule, alert->value, &summary);
    if (alarm_is_late(alert->labels)) {
        put_lateness(&alert->track, &summary);
        if (alert->track.phase == ALARM_FIRING && alert->track.arrived_ms != 0 &&
            alert->ms[RULE_EVALUATED] - alert->track.arrived_ms > ALARM_QUIET_MS)
            rule_set_label(out, ALARM_SENSOR_ANNOTATION, slice_from_text("silent"));
    } else if (is_silent(rule, &alert->track, time_ms)) {
        number_text_utc(alert->track.seen_ns / NS_PER_MS / 1000, 0, seen);
        if (alert->track.seen_ns > ALARM_SEEN_LOST)
            template_value_put(&summary, " Its sensor has been silent since %s.", seen);
        else
            bytes_put_text(&summary, " Its sensor is silent.");
        rule_set_label(out, ALARM_SENSOR_ANNOTATION, slice_from_text("silent"));
    }
    out->failed |= summary.failed;
    rule_set_label(out, slice_from_text("summary"), bytes_text(&summary));
    bytes_fini(&summary);
    for (struct slice rest = rule->annotations; promql_labels_next(&rest, &each);)
        rule_set_label(out, each.name,
                       slice_equal(each.value, RULE_EMPTY_VALUE) ? (struct slice){"", 0}
                                                                 : each.value);
    rule_set_label(out, RULE_DATABASE_LABEL, slice_from_text(rule_set_database(set, rule->group)));
}

/* A resolved alert keeps the annotations that it had, which name the limit that it broke. */
static void put_alert(const struct rule_set *set, const struct rule *rule, struct rule_alert alert,
                      struct bytes *out)
{
    struct bytes annotations = {0};

    if (alert.ms[RULE_ACTIVE] != 0 || (alert.ms[RULE_FIRED] != 0 && alert.annotations.size == 0)) {
        annotate(set, rule, &alert, &annotations);
        alert.annotations = bytes_text(&annotations);
    } else if (alert.ms[RULE_FIRED] == 0) {
        alert.annotations.size = 0;
    }
    out->failed |= annotations.failed;
    rule_state_put(out, &alert);
    bytes_fini(&annotations);
}

/* ---- Warnings ------------------------------------------------------------------------------ */

static void warn_of(const struct rule *rule, const struct alarm_series *series, const char *problem,
                    struct promql_notes *warnings)
{
    struct bytes subject = {0};

    if (series == NULL)
        return;
    put_series(rule, series->alert.labels, &subject);
    promql_notes_add(warnings, "%s %s",
                     subject.failed ? "a series" : quote(bytes_text(&subject)).text, problem);
    bytes_fini(&subject);
}

void alarm_state_warn(const struct rule *rule, const struct alarm_result *result, int64_t now_ms,
                      struct promql_notes *warnings)
{
    const struct alarm_series *future = NULL, *late = NULL;
    int64_t unchecked_ms = result->progress.unchecked_ms;
    char time[NUMBER_TEXT_SIZE];

    for (uint32_t i = result->count; i-- > 0;) {
        const struct alarm_series *series = &result->series[i];

        future = series->is_future ? series : future;
        late = series->alert.track.is_late && !series->alert.track.is_gone ? series : late;
    }
    warn_of(rule, future,
            "has rows from the future, which count only when their time comes: correct the "
            "sensor's clock, and delete those rows",
            warnings);
    warn_of(rule, late,
            "gets rows that are over a day old, which the alarm seldom looks for: check the "
            "sensor's clock",
            warnings);
    if (result->has_skipped)
        promql_notes_add(warnings, "too many rows came late, so only the newest of them counted: "
                                   "see the alarm's preview for that time");
    if (unchecked_ms == 0 || now_ms - unchecked_ms > UNCHECKED_WARNING_MS)
        return;
    number_text_utc(unchecked_ms / 1000, 0, time);
    promql_notes_add(warnings,
                     "rows that came late at %s were not checked, because they were over %d days "
                     "old or too many: see the alarm's preview for their time",
                     time, ALARM_HORIZON_DAYS);
}

/* ---- Decisions ----------------------------------------------------------------------------- */

/* Whether a state shows the resolution at this time, or a later change that may have replaced it.
 * Its tracks then say exactly what was reported. The time alone would also hide late rows. */
static bool has_followed(struct slice state, int64_t resolved_ms)
{
    struct rule_alert alert;

    while (rule_state_next(&state, &alert)) {
        if (alert.ms[RULE_EVALUATED] >= resolved_ms &&
            (alert.ms[RULE_RESOLVED] >= resolved_ms || alert.ms[RULE_FIRED] > resolved_ms))
            return true;
    }
    return false;
}

struct alarm_task alarm_state_task(const struct rule_set *set, const struct rule *rule,
                                   struct slice state, int64_t now_ms, bool searches,
                                   int64_t resolved_ms)
{
    const struct rule_group *group = &set->groups[rule->group];
    int64_t to_ms = max_i64(now_ms - group->offset_ms, 0);
    int64_t from_ms = max_i64(to_ms - group->interval_ms - ALARM_LATE_MS, rule->alarm.created_ms);
    int64_t missed_ms = resolved_ms == 0 || has_followed(state, resolved_ms) ? 0 : resolved_ms;

    return (struct alarm_task){
        .rule = rule,
        .database = rule_set_database(set, rule->group),
        .state = state,
        .dismissed = rule->alarm.dismissed,
        .from_ms = min_i64(from_ms, to_ms),
        .to_ms = to_ms,
        .now_ms = now_ms,
        .interval_ms = group->interval_ms,
        .missed_ms = missed_ms,
        .reported_ms = max_i64(missed_ms - group->offset_ms, 0),
        .oldest_ms = searches ? 0 : max_i64(min_i64(from_ms, to_ms) - ALARM_RECENT_MS, 0)};
}

/* Return whether the alert has ceased to be owed to any Alertmanager. */
static bool release(const struct alarm_receivers *receivers, struct rule_alert *alert)
{
    uint8_t before = alert->owed;

    for (uint32_t i = 0; i < RULE_RECEIVERS_MAX; i++) {
        if (i >= receivers->count || alert->ms[RULE_FIRED] <= receivers->released_ms[i])
            alert->owed &= (uint8_t) ~(1U << i);
    }
    return alert->owed != before;
}

static void follow(const struct rule *rule, const struct alarm_series *series, int64_t now_ms,
                   uint32_t receivers, struct rule_alert *alert)
{
    const struct alarm_track *track = &alert->track;
    bool fires = track->phase == ALARM_FIRING || series->has_fired;
    bool is_pending = track->phase == ALARM_HOLDING && rule->alarm.condition != ALARM_SILENT;
    bool has_fired = rule_state_phase(alert) == RULE_FIRING;
    int64_t *ms = alert->ms;

    ms[RULE_EVALUATED] = now_ms;
    if (fires && (!has_fired || series->is_renewed)) {
        ms[RULE_ACTIVE] = track->phase == ALARM_FIRING ? max_i64(track->since_ms, 1)
                          : series->is_renewed         ? track->began_ms
                                                       : now_ms;
        ms[RULE_FIRED] = now_ms;
        ms[RULE_RESOLVED] = 0;
        alert->owed = (uint8_t)((1U << receivers) - 1);
    } else if (!fires) {
        ms[RULE_ACTIVE] = is_pending ? max_i64(track->since_ms, 1) : 0;
        ms[RULE_RESOLVED] = has_fired ? now_ms : ms[RULE_RESOLVED];
    }
    if (ms[RULE_RESOLVED] != 0 && alert->owed == 0 &&
        now_ms - ms[RULE_RESOLVED] > RULE_RESOLVED_KEPT_MS)
        ms[RULE_FIRED] = ms[RULE_RESOLVED] = 0;
}

static bool has_moved(const struct alarm_track *a, const struct alarm_track *b)
{
    return a->phase != b->phase || a->since_ms != b->since_ms || a->is_unknown != b->is_unknown ||
           a->began_ms != b->began_ms;
}

static bool is_paused(const struct alarm_track *track)
{
    return track->phase == ALARM_HOLDING && track->paused_ms > 0 && !track->is_gone;
}

/* A successor must not read the rows from before a clock stepped back as if they followed. */
static bool is_progress_due(const struct alarm_result *result, int64_t now_ms)
{
    for (uint32_t i = 0; i < result->count; i++) {
        const struct alarm_series *each = &result->series[i];

        if (each->is_late_alert && each->before.phase == ALARM_CLEAR &&
            each->alert.track.phase != ALARM_CLEAR)
            return true;
    }
    return now_ms >= result->progress.due_ms;
}

struct alarm_changes alarm_state_advance(const struct rule_set *set, const struct rule *rule,
                                         const struct alarm_result *result, int64_t now_ms,
                                         const struct alarm_receivers *receivers, bool can_store,
                                         struct bytes *out)
{
    bool is_due = can_store && is_progress_due(result, now_ms);
    struct alarm_changes changes = {.must_store = is_due};

    alarm_progress_put(&result->progress, now_ms, is_due, out);
    for (uint32_t i = 0; i < result->count; i++) {
        const struct alarm_series *series = &result->series[i];
        struct rule_alert alert = series->alert;
        enum rule_phase was = rule_state_phase(&alert), is;
        bool is_released = false;

        /* What was decided for this time may have been sent already, so it stands. */
        if (alert.ms[RULE_EVALUATED] < now_ms) {
            follow(rule, series, now_ms, receivers->count, &alert);
            is_released = alert.ms[RULE_FIRED] < now_ms && release(receivers, &alert);
        } else {
            alert.track = series->before;
        }
        is = rule_state_phase(&alert);
        alert.left = is != was ? was : RULE_INACTIVE;
        /* Make up for a missing checkpoint, which a later resolution would conceal. Likewise, the
         * stored progress would conceal the outage that has paused a silence. */
        alert.is_saved = series->was_reported || series->needs_checkpoint || is_released ||
                         (is_due && is_paused(&alert.track));
        changes.has_transition |= (is == RULE_FIRING) != (was == RULE_FIRING) ||
                                  series->is_renewed || (is_released && is != RULE_FIRING);
        changes.must_store |= is != was || alert.is_saved ||
                              (is != RULE_INACTIVE && has_moved(&series->before, &alert.track));
        changes.active += is != RULE_INACTIVE;
        if (!alert.track.is_gone || alert.track.phase != ALARM_CLEAR ||
            rule_state_has_rows(&alert) || alert.ms[RULE_RESOLVED] != 0)
            put_alert(set, rule, alert, out);
    }
    return changes;
}

/* ---- Restoring ----------------------------------------------------------------------------- */

struct alarm_restore {
    const struct rule_set *set;
    const struct rule *rule;
    char id[RULE_ROWS_ID_SIZE];
    int64_t from_ms;
    bool has_looked_up;
    struct alarm_rows rows;
};

enum err alarm_state_restore_new(struct job_env *env, const struct rule_set *set,
                                 const struct rule *rule, uint64_t site, int64_t from_ms,
                                 struct alarm_restore **ret_restore)
{
    struct alarm_restore *restore =
        job_memory_take(&env->memory, 1, sizeof *restore, "the state of an alarm");

    if (restore == NULL)
        return env->memory.refused;
    restore->set = set;
    restore->rule = rule;
    restore->from_ms = from_ms;
    rule_rows_id(rule, site, restore->id);
    *ret_restore = restore;
    return ERR_OK;
}

static enum err open_checkpoints(struct alarm_restore *restore, struct job_env *env,
                                 const char *database, int64_t now_ms, enum job_next *next)
{
    int64_t last_ms =
        now_ms + restore->set->groups[restore->rule->group].interval_ms + RULE_AHEAD_MS;
    enum err err =
        alarm_rows_open_checkpoints(&restore->rows, env, database, restore->from_ms, last_ms, true);

    if (restore->rows.reader == NULL)
        *next = JOB_DONE;
    return err;
}

/* An alert that ended long ago has no rows left to be read again. Where series come and go, such
 * alerts would fill the state. A silence that has yet to fire needs its pause. */
static bool is_obsolete(const struct alarm_restore *restore, const struct rule_alert *alert,
                        int64_t now_ms)
{
    static_assert((int)ALARM_LATE_MS < (int)RULE_RESOLVED_KEPT_MS, "its track is not needed");

    if (alarm_progress_is_entry(alert) || alert->owed != 0 ||
        (alert->track.phase == ALARM_HOLDING &&
         alert->track.since_ms > alert->track.seen_ns / NS_PER_MS))
        return false;
    return rule_state_phase(alert) == RULE_INACTIVE &&
           now_ms - alert->ms[RULE_EVALUATED] >
               RULE_RESOLVED_KEPT_MS + restore->set->groups[restore->rule->group].interval_ms;
}

static void take_checkpoint(struct alarm_restore *restore, const struct row_run *run,
                            int64_t *now_ms, struct bytes *out)
{
    struct bytes labels = {0};
    struct rule_alert alert;

    if (alarm_rows_checkpoint(&restore->rows, run, 0, &labels, &alert) &&
        !is_obsolete(restore, &alert, *now_ms)) {
        *now_ms = max_i64(*now_ms, alert.ms[RULE_EVALUATED]);
        if (alarm_progress_is_entry(&alert))
            alarm_progress_restore(&alert);
        put_alert(restore->set, restore->rule, alert, out);
    }
    out->failed |= labels.failed;
    bytes_fini(&labels);
}

enum err alarm_state_restore_step(struct alarm_restore *restore, struct job_env *env,
                                  int64_t *now_ms, struct bytes *out, enum job_next *ret_next)
{
    const char *database = rule_set_database(restore->set, restore->rule->group);

    *ret_next = JOB_MORE;
    if (!restore->has_looked_up) {
        enum err err = alarm_rows_look_up_checkpoints(&restore->rows, env, database, restore->id);

        restore->has_looked_up = true;
        *ret_next = JOB_LOOKUP;
        return err;
    }
    if (restore->rows.reader == NULL)
        return open_checkpoints(restore, env, database, *now_ms, ret_next);
    for (uint32_t i = 0; i < RESTORED_PER_STEP && *ret_next == JOB_MORE; i++) {
        enum row_next found;
        struct row_run run;
        enum err err = row_reader_read(restore->rows.reader, env, &found, &run);

        if (err != ERR_OK)
            return err;
        if (found == ROW_END || found == ROW_REQUEST)
            *ret_next = found == ROW_END ? JOB_DONE : JOB_REQUEST;
        else
            take_checkpoint(restore, &run, now_ms, out);
    }
    return ERR_OK;
}

void alarm_state_restore_free(struct alarm_restore *restore, struct job_env *env)
{
    if (restore == NULL)
        return;
    alarm_rows_fini(&restore->rows, env);
    job_memory_free(&env->memory, restore);
}
