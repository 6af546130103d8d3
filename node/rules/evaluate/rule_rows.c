#include "node/rules/evaluate/rule_rows.h"

#include <ctype.h>
#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "storage/base/clk.h"
#include "storage/text/encoding.h"
#include "storage/text/quote.h"
#include "storage/text/quoted_text.h"

#define TIME_MAX_MS 9e12 /* In nanoseconds, it fits 63 bits. */

enum { SAMPLE = RULE_TIMES, SEEN, NANOS, SINCE, STATUS, BEGAN, ENDED, OWED };
enum { STATUS_UNKNOWN = 4 };

static const char *const fields[RULE_ROWS_ALARM_FIELDS] = {
    "evaluated", "active", "fired",  "resolved", "missing", "sample", "seen",
    "nanos",     "since",  "status", "began",    "ended",   "owed"};

const char *rule_rows_field(uint32_t at)
{
    return fields[at];
}

void rule_rows_id(const struct rule *rule, uint64_t site, char ret_id[RULE_ROWS_ID_SIZE])
{
    (void)snprintf(ret_id, RULE_ROWS_ID_SIZE, "%016" PRIx64, rule->id ^ site);
}

/* ---- Labels and annotations ---------------------------------------------------------------- */

enum { FAILURES_MAX = 16 };

/* The templates that could not be expanded. */
struct failures {
    struct slice names[FAILURES_MAX]; /* The first ones, in ascending order. */
    uint32_t count;
    /* Input: a failed template leaves its label unchanged, instead of setting it to the error
     * text. */
    bool are_omitted;
    bool waits; /* A template needs a query first, and was left out. */
    /* The error of the first failure, unless a retry may overcome that of a later one. */
    struct err_note error;
};

static void note_failure(struct failures *failures, struct slice name, enum err err)
{
    if (failures->count == 0 || (err != ERR_INVALID && err != ERR_LIMIT))
        err_save(&failures->error, err_wrap(err, "the template of %s", quote(name).text));
    if (failures->count < FAILURES_MAX)
        failures->names[failures->count++] = name;
}

/* Expand each of `templates` and set it as a label in `out`. Without `data`, they are plain
 * texts. */
static void apply(struct slice templates, const struct template_data *data, struct bytes *out,
                  struct failures *failures)
{
    struct bytes text = {0};
    struct tag each;

    /* Only one query can wait at a time. */
    while (!(failures->waits && data->query != NULL) && promql_labels_next(&templates, &each)) {
        enum err err = ERR_OK;

        bytes_clear(&text);
        if (data != NULL)
            err = template_expand(each.value, data, &text);
        else if (!slice_equal(each.value, RULE_EMPTY_VALUE))
            bytes_put(&text, each.value.data, each.value.size);
        failures->waits |= err == ERR_END;
        if (err != ERR_OK && err != ERR_END)
            note_failure(failures, each.name, err);
        out->failed |= text.failed;
        if (err == ERR_OK || !failures->are_omitted)
            rule_set_label(out, each.name, bytes_slice(&text));
    }
    bytes_fini(&text);
}

static struct template_data data_of(const struct rule_set *set, struct slice labels, double value)
{
    return (struct template_data){.labels = labels,
                                  .external_labels = set->external_labels,
                                  .external_url = slice_from_text(set->options.external_url),
                                  .value = value};
}

/* A receiver knows an alert only by its labels, so it would take the resolution in one database for
 * that in another. A label of the alert itself would resolve it and restart its timer whenever a
 * rule is added elsewhere. So this is an annotation, of which notifications make a label. */
static void name_database(const struct rule_set *set, const struct rule *rule,
                          struct bytes *annotations)
{
    const char *database = rule_set_database(set, rule->group);

    if (strcmp(database, set->options.database) != 0 &&
        set->rules[rule->first_alike].spans_databases)
        rule_set_label(annotations, RULE_DATABASE_LABEL, slice_from_text(database));
}

/* Append an alert, unless an annotation waits for a query that can run. */
static void put_annotated(const struct rule_set *set, const struct rule *rule,
                          const struct template_data *data, const char *label_error,
                          struct rule_alert *alert, struct bytes *list, struct failures *failures)
{
    struct bytes annotations = {0};

    if (label_error != NULL) {
        struct slice text = slice_from_text(label_error);

        text.size = encoding_valid(text); /* It may be cut off within a character. */
        rule_set_label(&annotations, slice_from_text("label_error"), text);
    }
    name_database(set, rule, &annotations);
    apply(rule->annotations, data, &annotations, failures);
    alert->annotations = bytes_slice(&annotations);
    list->failed |= annotations.failed;
    if (!failures->waits || data->query == NULL)
        rule_state_put(list, alert);
    bytes_fini(&annotations);
}

/* Return the labels of the active alert that differs from `labels` only in those whose templates
 * have failed, or `labels` if there is none. */
static struct slice find_previous(struct rule_labeling *labeling, struct slice labels,
                                  const struct failures *failures)
{
    struct slice rest = labeling->previous;
    struct bytes wanted = {0}, other = {0};
    struct rule_alert alert;

    promql_labels_put_some(&wanted, labels, failures->names, failures->count, true);
    while (labeling->searched < RULE_SEARCH_BYTES_MAX && rule_state_next(&rest, &alert)) {
        labeling->searched += alert.labels.size;
        bytes_clear(&other);
        promql_labels_put_some(&other, alert.labels, failures->names, failures->count, true);
        if (rule_state_phase(&alert) != RULE_INACTIVE && !wanted.failed && !other.failed &&
            slice_equal(bytes_slice(&wanted), bytes_slice(&other))) {
            labels = alert.labels;
            break;
        }
    }
    bytes_fini(&wanted);
    bytes_fini(&other);
    return labels;
}

enum err rule_rows_label(const struct rule_set *set, const struct rule *rule, struct slice labels,
                         double value, struct rule_labeling *labeling, struct bytes *list)
{
    struct template_data data = data_of(set, labels, value);
    struct failures of_labels = {.are_omitted = true}, of_annotations = {.count = 0};
    struct rule_alert alert = {.value = value};
    struct bytes own = {0};

    data.query = labeling->query;
    data.query_arg = labeling->query_arg;
    data.warnings = labeling->warnings;
    promql_labels_put_with(&own, labels, PROMQL_NAME_LABEL, (struct slice){0});
    apply(rule->labels, rule->is_alert ? &data : NULL, &own, &of_labels);
    if (rule->is_alert)
        rule_set_label(&own, slice_from_text("alertname"), rule->name);
    list->failed |= own.failed;
    alert.labels = bytes_slice(&own);
    if (of_labels.count > 0 && !of_labels.waits && !own.failed)
        alert.labels = find_previous(labeling, alert.labels, &of_labels);
    if (!of_labels.waits)
        put_annotated(set, rule, &data, of_labels.count > 0 ? of_labels.error.detail : NULL, &alert,
                      list, &of_annotations);
    bytes_fini(&own);
    if (of_labels.waits || (of_annotations.waits && data.query != NULL))
        return ERR_END;
    if (of_annotations.count > 0 && labeling->warnings != NULL)
        promql_notes_add(labeling->warnings, "%s", of_annotations.error.detail);
    return err_restore(&of_labels.error);
}

/* ---- Writing ------------------------------------------------------------------------------- */

static void put_float(struct job_rows *rows, const char *name, uint64_t bits)
{
    job_rows_value(rows, &(struct line_field){
                             .name = slice_from_text(name), .type = FIELD_FLOAT, .bits = bits});
}

/* `phase` adds the label alertstate, unless it is inactive. */
static void put_sample(struct job_rows *rows, struct slice metric, struct slice labels,
                       enum rule_phase phase, int64_t time_ms, uint64_t bits)
{
    struct slice state = slice_from_text("alertstate");
    struct tag label;

    job_rows_series(rows, metric, NULL, 0);
    while (promql_labels_next(&labels, &label)) {
        if (phase == RULE_INACTIVE || !slice_equal(label.name, state))
            job_rows_tag(rows, label);
    }
    if (phase != RULE_INACTIVE)
        job_rows_tag(rows, (struct tag){state, slice_from_text(phase == RULE_FIRING ? "firing"
                                                                                    : "pending")});
    job_rows_row(rows, time_ms * NS_PER_MS);
    put_float(rows, "value", bits);
}

static void put_track(struct job_rows *rows, const struct alarm_track *track)
{
    const int64_t values[] = {track->seen_ns / NS_PER_MS,
                              track->seen_ns % NS_PER_MS,
                              track->since_ms +
                                  (track->phase == ALARM_HOLDING ? track->paused_ms : 0),
                              (int)track->phase + (track->is_unknown ? STATUS_UNKNOWN : 0),
                              track->began_ms,
                              track->ended_ms};

    for (int i = SEEN; i <= ENDED; i++)
        put_float(rows, fields[i], float_to_bits((double)values[i - SEEN]));
}

static void put_checkpoint(struct job_rows *rows, const struct rule *rule, uint64_t site,
                           const struct rule_alert *alert, int64_t now_ms)
{
    struct bytes text = {0};
    char id[RULE_ROWS_ID_SIZE];

    for (struct slice rest = alert->labels; rest.size > 0;) {
        struct slice part = promql_labels_take(&rest);

        template_value_put(&text, "%zu:", part.size);
        bytes_put(&text, part.data, part.size);
        bytes_put_u8(&text, ',');
    }
    rule_rows_id(rule, site, id);
    job_rows_series(rows, slice_from_text(RULE_ROWS_CHECKPOINTS),
                    (struct tag[]){{slice_from_text("alert"), bytes_slice(&text)},
                                   {slice_from_text("rule"), slice_from_text(id)}},
                    2);
    job_rows_row(rows, now_ms * NS_PER_MS);
    for (int i = 0; i <= RULE_TIMES; i++)
        put_float(rows, fields[i],
                  float_to_bits(i < RULE_TIMES ? (double)alert->ms[i] : alert->value));
    if (rule_set_is_alarm(rule))
        put_track(rows, &alert->track);
    if (alert->owed != 0)
        put_float(rows, fields[OWED], float_to_bits(alert->owed));
    rows->bytes.failed |= text.failed;
    bytes_fini(&text);
}

void rule_rows_put(const struct rule_set *set, const struct rule *rule, uint64_t site,
                   const struct rule_alert *alert, int64_t now_ms, struct job_rows *rows)
{
    int64_t time_ms = now_ms - set->groups[rule->group].offset_ms;
    int64_t active_s = alert->ms[RULE_ACTIVE] / 1000;
    enum rule_phase phase = rule_state_phase(alert);
    struct slice alerts = slice_from_text("ALERTS");

    if (!rule->is_alert) {
        /* An earlier evaluation for this time has stored a sample that this one does not have. */
        if (phase != RULE_INACTIVE && promql_is_absent(alert->value))
            return;
        put_sample(rows, rule->name, alert->labels, RULE_INACTIVE, time_ms,
                   phase != RULE_INACTIVE ? float_to_bits(alert->value) : PROMQL_ABSENT_BITS);
        return;
    }
    put_checkpoint(rows, rule, site, alert, now_ms);
    if (phase == RULE_INACTIVE && alert->left == RULE_INACTIVE)
        return;
    if (alert->left != RULE_INACTIVE)
        put_sample(rows, alerts, alert->labels, alert->left, time_ms, PROMQL_ABSENT_BITS);
    if (phase != RULE_INACTIVE)
        put_sample(rows, alerts, alert->labels, phase, time_ms, float_to_bits(1));
    put_sample(rows, slice_from_text("ALERTS_FOR_STATE"), alert->labels, RULE_INACTIVE, time_ms,
               phase != RULE_INACTIVE ? float_to_bits((double)active_s) : PROMQL_ABSENT_BITS);
}

/* ---- Restoring ----------------------------------------------------------------------------- */

int64_t rule_rows_query(const struct rule_set *set, const struct rule *rule, uint64_t site,
                        int64_t now_ms, int64_t extra_ms, struct bytes *text)
{
    const struct rule_group *group = &set->groups[rule->group];

    if (rule->is_alert) {
        template_value_put(text,
                           "last_over_time({__table__=\"" RULE_ROWS_CHECKPOINTS
                           "\", rule=\"%016" PRIx64 "\"}[%" PRId64 "ms])",
                           rule->id ^ site,
                           RULE_OUTAGE_MS + RULE_AHEAD_MS + 2 * group->interval_ms + extra_ms);
        /* The present is up to an interval later, and the previous one may have been shorter. */
        return now_ms + group->interval_ms + RULE_AHEAD_MS;
    }
    if (!rule->shares_name) {
        bytes_put_text(text, "timestamp({__name__=");
        quoted_text_json(text, rule->name);
        bytes_put_text(text, "})");
    }
    return now_ms - group->offset_ms;
}

/* The series of a recording rule are those whose last sample is at one of its group's times.
 * Their values are not known. */
static void restore_series(const struct rule_group *group, uint64_t site,
                           const struct promql_set *found, struct bytes *state)
{
    for (uint32_t i = 0; i < found->count; i++) {
        double seconds = found->series[i].values[0];
        int64_t ms = fabs(seconds) < TIME_MAX_MS / 1000 ? llround(seconds * 1000) : 0;

        ms += group->offset_ms;
        if (ms > 0 && rule_set_slot(group, site, ms) == ms)
            rule_state_put(state,
                           &(struct rule_alert){.labels = found->series[i].labels,
                                                .value = promql_absent(),
                                                .ms = {[RULE_EVALUATED] = ms, [RULE_ACTIVE] = ms}});
    }
}

/* Take one SIZE:BYTES and its comma off a checkpoint's text. The result is empty if it is
 * malformed. */
static struct slice take_part(struct slice *rest)
{
    struct slice part;
    size_t at = 0, size = 0;

    for (; at < rest->size && at < 6 && isdigit((unsigned char)rest->data[at]); at++)
        size = size * 10 + (size_t)(rest->data[at] - '0');
    if (size == 0 || rest->data[0] == '0' || at + size + 2 > rest->size || rest->data[at] != ':' ||
        rest->data[at + 1 + size] != ',')
        return (struct slice){0};
    part = (struct slice){rest->data + at + 1, size};
    *rest = (struct slice){part.data + size + 1, rest->size - at - size - 2};
    return part;
}

static bool read_labels(struct slice text, struct bytes *labels)
{
    struct slice last = {0};

    while (text.size > 0) {
        struct slice name = take_part(&text), value = take_part(&text);

        if (value.size == 0 || slice_compare(last, name) >= 0)
            return false;
        promql_labels_put(labels, name, value);
        last = name;
    }
    return last.size > 0;
}

bool rule_rows_read_alarm(struct slice text, const double values[RULE_ROWS_ALARM_FIELDS],
                          struct bytes *labels, struct rule_alert *ret_alert)
{
    struct rule_alert alert = {.value = values[SAMPLE]};
    int64_t whole[RULE_ROWS_ALARM_FIELDS] = {0};

    for (int i = 0; i < RULE_ROWS_ALARM_FIELDS; i++) {
        if (i == SAMPLE)
            continue;
        if (!(values[i] >= 0 && values[i] < TIME_MAX_MS))
            return false;
        whole[i] = (int64_t)values[i];
    }
    if (whole[RULE_EVALUATED] == 0 || (whole[STATUS] & ~STATUS_UNKNOWN) > ALARM_FIRING ||
        whole[OWED] > UINT8_MAX || !read_labels(text, labels) || labels->failed)
        return false;
    memcpy(alert.ms, whole, sizeof alert.ms);
    alert.labels = bytes_slice(labels);
    alert.owed = whole[RULE_FIRED] != 0 ? (uint8_t)whole[OWED] : 0;
    alert.track = (struct alarm_track){.seen_ns = whole[SEEN] * NS_PER_MS + whole[NANOS],
                                       .since_ms = whole[SINCE],
                                       .began_ms = whole[BEGAN],
                                       .ended_ms = whole[ENDED],
                                       .phase = (enum alarm_phase)(whole[STATUS] & ~STATUS_UNKNOWN),
                                       .is_unknown = (whole[STATUS] & STATUS_UNKNOWN) != 0};
    *ret_alert = alert;
    return true;
}

static struct slice alert_text(const struct promql_series *series)
{
    return promql_labels_get(series->labels, slice_from_text("alert"));
}

static int compare_alerts(const void *left, const void *right)
{
    return slice_compare(alert_text(left), alert_text(right));
}

static void read_field(const struct promql_series *series, struct rule_alert *alert)
{
    struct slice metric = promql_labels_get(series->labels, PROMQL_NAME_LABEL);
    double value = series->values[0];

    for (int i = 0; i <= RULE_TIMES; i++) {
        size_t size = strlen(fields[i]);

        if (metric.size < size || memcmp(metric.data + metric.size - size, fields[i], size) != 0)
            continue;
        if (i == RULE_TIMES)
            alert->value = value;
        else if (value > 0 && value < TIME_MAX_MS)
            alert->ms[i] = (int64_t)value;
    }
}

/* The annotations are expanded anew, with the alert's labels in place of those of its series.
 * Those that need a query are missing until the next evaluation that has the series. */
static void restore_alert(const struct rule_set *set, const struct rule *rule, struct slice text,
                          struct rule_alert *alert, struct bytes *state)
{
    struct bytes labels = {0};

    if (read_labels(text, &labels) && !labels.failed) {
        struct template_data data = data_of(set, bytes_slice(&labels), alert->value);

        alert->labels = data.labels;
        if (alert->ms[RULE_FIRED] != 0)
            put_annotated(set, rule, &data, NULL, alert, state, &(struct failures){.count = 0});
        else
            rule_state_put(state, alert);
    }
    state->failed |= labels.failed;
    bytes_fini(&labels);
}

/* Each field of a checkpoint arrives as a series of its own. Sort the series by alert, and assemble
 * each alert from its adjacent fields. */
static void restore_alerts(const struct rule_set *set, const struct rule *rule,
                           const struct promql_set *found, int64_t *latest_ms, struct bytes *state)
{
    struct promql_series *series = calloc(found->count + 1, sizeof *series);
    struct rule_alert alert = {.value = 0};

    state->failed |= series == NULL;
    if (series != NULL && found->count > 0)
        qsort(memcpy(series, found->series, found->count * sizeof *series), found->count,
              sizeof *series, compare_alerts);
    for (uint32_t i = 0; series != NULL && i < found->count; i++) {
        read_field(&series[i], &alert);
        if (i + 1 < found->count && compare_alerts(&series[i], &series[i + 1]) == 0)
            continue;
        if (alert.ms[RULE_EVALUATED] != 0 && alert.ms[RULE_EVALUATED] <= found->grid.start_ms) {
            restore_alert(set, rule, alert_text(&series[i]), &alert, state);
            if (alert.ms[RULE_EVALUATED] > *latest_ms)
                *latest_ms = alert.ms[RULE_EVALUATED];
        }
        alert = (struct rule_alert){.value = 0};
    }
    free(series);
}

enum err rule_rows_restore(const struct rule_set *set, const struct rule *rule, uint64_t site,
                           const struct promql_set *found, int64_t *latest_ms, struct bytes *state)
{
    if (rule->is_alert)
        restore_alerts(set, rule, found, latest_ms, state);
    else
        restore_series(&set->groups[rule->group], site, found, state);
    return rule_state_sort(state);
}
