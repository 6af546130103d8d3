#include "node/rules/evaluate/rule_json.h"

#include "node/query/metric_names/metric_name.h"
#include "node/query/promql/promql_json.h"
#include "node/query/promql/series/promql_labels.h"
#include "node/rules/evaluate/alarm_document.h"
#include "node/rules/evaluate/alarm_state.h"
#include "node/rules/template/template_function.h"
#include "storage/base/clk.h"
#include "storage/base/integers.h"
#include "storage/text/encoding.h"
#include "storage/text/number_text.h"
#include "storage/text/quoted_text.h"

enum {
    VALID_FOR_RESENDS = 4, /* Alertmanager resolves an alert after this many missed resends. */
    URL_BYTES_MAX = 2048,
};

/* ---- Members ------------------------------------------------------------------------------- */

static void put_comma(struct bytes *out)
{
    if (out->size > 0 && out->data[out->size - 1] != '[' && out->data[out->size - 1] != '{')
        bytes_put_u8(out, ',');
}

static void put_key(struct bytes *out, const char *key)
{
    put_comma(out);
    template_value_put(out, "\"%s\":", key);
}

static void open_object(struct bytes *out)
{
    put_comma(out);
    bytes_put_u8(out, '{');
}

static void put_slice(struct bytes *out, const char *key, struct slice text)
{
    put_key(out, key);
    quoted_text_json(out, text);
}

static void put_text(struct bytes *out, const char *key, const char *text)
{
    put_slice(out, key, slice_from_text(text));
}

static void put_number(struct bytes *out, const char *key, double number)
{
    char text[NUMBER_TEXT_CAPACITY];

    put_key(out, key);
    bytes_put(out, text, (size_t)(number_text_float(text, float_to_bits(number), true) - text));
}

/* 0 is Go's zero time. */
static void put_time(struct bytes *out, const char *key, int64_t ms)
{
    char text[NUMBER_TEXT_SIZE];

    number_text_utc(ms / 1000, (uint32_t)(ms % 1000 * NS_PER_MS), text);
    put_text(out, key, ms == 0 ? "0001-01-01T00:00:00Z" : text);
}

static void put_labels(struct bytes *out, const char *key, struct slice labels)
{
    put_key(out, key);
    promql_json_labels(out, labels);
}

static const char *state_of(const struct rule_run *run)
{
    return run->firing > 0 ? "firing" : run->pending > 0 ? "pending" : "inactive";
}

/* ---- Alarms -------------------------------------------------------------------------------- */

static void put_alarm_alert(struct bytes *out, const struct rule *rule,
                            const struct rule_alert *alert)
{
    bool is_silent = promql_labels_get(alert->annotations, ALARM_SENSOR_ANNOTATION).size > 0;
    struct bytes labels = {0};

    alarm_state_series_labels(rule, alert->labels, &labels);
    open_object(out);
    out->failed |= labels.failed;
    if (!labels.failed)
        put_labels(out, "labels", bytes_text(&labels));
    put_text(out, "state", rule_state_phase(alert) == RULE_FIRING ? "firing" : "pending");
    put_number(out, "since_ms", (double)alert->ms[RULE_ACTIVE]);
    put_slice(out, "summary", promql_labels_get(alert->annotations, slice_from_text("summary")));
    bytes_put_text(out, is_silent ? ",\"silent\":true}" : ",\"silent\":false}");
    bytes_fini(&labels);
}

/* Firing alerts come first, in case not all are listed. */
static void put_alarm(struct bytes *out, const struct rule *rule, const struct rule_run *run,
                      uint32_t alerts_max)
{
    struct rule_alert alert;
    uint32_t count = 0;

    put_text(out, "state", run->known_ms != 0 ? state_of(run) : "unknown");
    if (run->error[0] != '\0')
        put_text(out, "error", run->error);
    if (run->no_data != NULL)
        put_text(out, "no_data", run->no_data);
    if (run->warnings != NULL)
        put_text(out, "warning", run->warnings);
    bytes_put_text(out, ",\"alerts\":[");
    for (enum rule_phase phase = RULE_FIRING; phase != RULE_INACTIVE; phase--) {
        struct slice state = bytes_slice(&run->state);

        while (count < alerts_max && rule_state_next(&state, &alert)) {
            if (rule_state_phase(&alert) == phase) {
                put_alarm_alert(out, rule, &alert);
                count++;
            }
        }
    }
    bytes_put_text(out, count < run->firing + run->pending ? "],\"more_alerts\":true" : "]");
}

/* In a storm, the later alarms list no alerts, so that all of them still have their state. */
static enum err list_alarms(const struct rule_table *table, struct bytes *out)
{
    const struct rule_set *set = table->set;
    struct bytes members = {0};

    bytes_put_u8(out, (uint8_t)(table->alertmanagers + (set != NULL ? set->webhook_count : 0)));
    for (uint32_t i = 0; set != NULL && i < set->rule_count; i++) {
        const struct rule *rule = &set->rules[i];
        struct slice name = set->groups[rule->group].file;

        if (!rule_set_is_alarm(rule) || !alarm_document_is_name(name))
            continue;
        bytes_clear(&members);
        put_alarm(&members, rule, &table->rules[i],
                  out->size < RULE_JSON_BYTES_MAX / 16 ? RULE_JSON_ALARM_ALERTS_MAX : 0);
        out->failed |= members.failed;
        bytes_put_slice(out, name);
        bytes_put_slice(out, slice_from_text(rule_set_database(set, rule->group)));
        bytes_put_slice(out, bytes_text(&members));
    }
    bytes_fini(&members);
    return out->failed ? err_set(ERR_NO_MEMORY, "no memory for the response") : ERR_OK;
}

/* ---- The Prometheus API -------------------------------------------------------------------- */

void rule_json_put_request(const struct rule_json_request *request, struct bytes *out)
{
    bytes_put_u8(out, request->flags);
    bytes_put_string(out, request->database.data, request->database.size);
    for (int i = 0; i < RULE_JSON_FILTERS; i++)
        bytes_put_string(out, request->filters[i].data, request->filters[i].size);
}

static bool passes(struct slice filter, struct slice name)
{
    for (size_t at = 0, size; at < filter.size; at += size + 1) {
        size = strnlen(filter.data + at, filter.size - at);
        if (slice_equal((struct slice){filter.data + at, size}, name))
            return true;
    }
    return filter.size == 0;
}

static bool is_shown(const struct rule_set *set, uint32_t group,
                     const struct rule_json_request *request)
{
    return slice_is(request->database, rule_set_database(set, group));
}

static void put_alerts(struct bytes *out, const struct rule_run *run)
{
    struct slice state = bytes_slice(&run->state);
    struct rule_alert alert;

    while (out->size <= RULE_JSON_BYTES_MAX && rule_state_next(&state, &alert)) {
        if (rule_state_phase(&alert) == RULE_INACTIVE)
            continue;
        open_object(out);
        put_labels(out, "labels", alert.labels);
        put_labels(out, "annotations", alert.annotations);
        put_text(out, "state", rule_state_phase(&alert) == RULE_FIRING ? "firing" : "pending");
        put_time(out, "activeAt", alert.ms[RULE_ACTIVE]);
        if (alert.ms[RULE_MISSING] != 0)
            put_time(out, "keepFiringSince", alert.ms[RULE_MISSING]);
        bytes_put_text(out, ",\"value\":\"");
        template_value_print_exponent(out, alert.value);
        bytes_put_text(out, "\"}");
    }
}

static void put_templates(struct bytes *out, const char *key, struct slice templates)
{
    struct tag each;

    put_key(out, key);
    bytes_put_u8(out, '{');
    while (promql_labels_next(&templates, &each)) {
        put_comma(out);
        quoted_text_json(out, each.name);
        bytes_put_u8(out, ':');
        quoted_text_json(out, slice_equal(each.value, RULE_EMPTY_VALUE) ? slice_from_text("")
                                                                        : each.value);
    }
    bytes_put_u8(out, '}');
}

static void put_warnings(struct bytes *out, const char *warnings)
{
    put_key(out, "warnings");
    bytes_put_u8(out, '[');
    for (; *warnings != '\0'; warnings += strlen(warnings) + 1) {
        put_comma(out);
        quoted_text_json(out, slice_from_text(warnings));
    }
    bytes_put_u8(out, ']');
}

/* When a stored file was made, or 0 if the history does not tell. */
static int64_t file_added_ms(const struct documents *stored, struct slice file)
{
    for (uint32_t i = stored->history_count; i-- > 0;) {
        if (stored->history[i].before == NULL && slice_is(file, stored->history[i].name))
            return stored->history[i].time_ns / NS_PER_MS;
    }
    return 0;
}

/* A removed alarm may have had the same labels, so only the alerts since its file was made are an
 * alarm's own. Once that time is forgotten, the last edit of what it watches is the earliest one
 * that is certain. */
static void put_rule(struct bytes *out, const struct rule *rule, const struct rule_run *run,
                     uint8_t flags, int64_t added_ms)
{
    open_object(out);
    put_text(out, "type", rule->is_alert ? "alerting" : "recording");
    put_slice(out, "name", rule->name);
    put_slice(out, "query", rule->expression);
    if (rule_set_is_alarm(rule)) {
        bytes_put_text(out, ",\"alarm\":true");
        put_number(out, "addedMs", (double)(added_ms > 0 ? added_ms : rule->alarm.created_ms));
    }
    put_templates(out, "labels", rule->labels);
    if (rule->is_alert) {
        put_text(out, "state", state_of(run));
        put_number(out, "duration", (double)rule->for_ms / 1000);
        put_number(out, "keepFiringFor", (double)rule->keep_firing_ms / 1000);
        put_templates(out, "annotations", rule->annotations);
        bytes_put_text(out, ",\"alerts\":[");
        if (!(flags & RULE_JSON_EXCLUDE_ALERTS))
            put_alerts(out, run);
        bytes_put_u8(out, ']');
    }
    put_text(out, "health",
             run->error[0] != '\0'    ? "err"
             : run->attempted_ms != 0 ? "ok"
                                      : "unknown");
    if (run->error[0] != '\0')
        put_text(out, "lastError", run->error);
    /* Clients know only three values of `health`, and the evaluation has not failed. */
    if (run->no_data != NULL)
        put_text(out, "noData", run->no_data);
    if (run->warnings != NULL)
        put_warnings(out, run->warnings);
    put_number(out, "evaluationTime", (double)run->duration_ns / 1e9);
    put_time(out, "lastEvaluation", run->attempted_ms);
    bytes_put_u8(out, '}');
}

/* A group of which no rule passes the filters is left out. */
static void put_group(struct bytes *out, const struct rule_table *table, uint32_t at,
                      const struct documents *stored, const struct rule_json_request *request)
{
    const struct rule_group *group = &table->set->groups[at];
    size_t start = out->size, rules_start;
    int64_t added_ms;

    if (!is_shown(table->set, at, request) ||
        !passes(request->filters[RULE_JSON_GROUPS], group->name) ||
        !passes(request->filters[RULE_JSON_FILES], group->file))
        return;
    open_object(out);
    put_slice(out, "name", group->name);
    put_slice(out, "file", group->file);
    put_slice(out, "database", request->database);
    put_number(out, "interval", (double)group->interval_ms / 1000);
    put_number(out, "limit", group->limit);
    put_number(out, "evaluationTime", (double)table->groups[at].duration_ns / 1e9);
    put_time(out, "lastEvaluation", table->groups[at].slot_ms);
    bytes_put_text(out, ",\"rules\":[");
    rules_start = out->size;
    added_ms = file_added_ms(stored, group->file);
    for (uint32_t i = group->first;
         i < group->first + group->count && out->size <= RULE_JSON_BYTES_MAX; i++) {
        const struct rule *rule = &table->set->rules[i];

        if (!(request->flags & (rule->is_alert ? RULE_JSON_NO_ALERTING : RULE_JSON_NO_RECORDING)) &&
            passes(request->filters[RULE_JSON_NAMES], rule->name))
            put_rule(out, rule, &table->rules[i], request->flags, added_ms);
    }
    if (out->size == rules_start)
        out->size = start;
    else
        bytes_put_text(out, "]}");
}

enum err rule_json_describe(const struct rule_table *table, const struct documents *stored,
                            struct slice request, struct bytes *out)
{
    struct reader reader = reader_on(request.data, request.size);
    struct rule_json_request read = {.flags = reader_u8(&reader)};
    const struct rule_set *set = table->set;
    bool is_alerts = (read.flags & RULE_JSON_ALERTS) != 0;

    read.database = reader_slice(&reader, NAME_SIZE_MAX);
    for (int i = 0; i < RULE_JSON_FILTERS; i++)
        read.filters[i] = reader_slice(&reader, RULE_JSON_FILTER_MAX);
    if (!reader_done(&reader))
        return err_set(ERR_INVALID, "malformed request for rules, or a filter over %d bytes",
                       RULE_JSON_FILTER_MAX);
    if (read.flags & RULE_JSON_ALARMS)
        return list_alarms(table, out);
    template_value_put(out, PROMQL_JSON_START "{\"%s\":[", is_alerts ? "alerts" : "groups");
    for (uint32_t i = 0; set != NULL && is_alerts && i < set->rule_count; i++) {
        if (set->rules[i].is_alert && is_shown(set, set->rules[i].group, &read))
            put_alerts(out, &table->rules[i]);
    }
    for (uint32_t i = 0; set != NULL && !is_alerts && i < set->group_count; i++)
        put_group(out, table, i, stored, &read);
    bytes_put_text(out, "]}}");
    if (out->size > RULE_JSON_BYTES_MAX)
        return err_set(ERR_LIMIT,
                       "the response exceeds %d MiB: request /api/v1/rules with exclude_alerts, "
                       "rule_group[] or rule_name[]",
                       RULE_JSON_BYTES_MAX >> 20);
    return out->failed ? err_set(ERR_NO_MEMORY, "no memory for the response") : ERR_OK;
}

/* ---- Alertmanager -------------------------------------------------------------------------- */

void rule_json_link(const struct rule_set *set, const struct rule *rule, struct bytes *generator)
{
    const char *url = set->options.external_url;

    if (url[0] == '\0')
        return;
    bytes_put(generator, url, strlen(url) - (url[strlen(url) - 1] == '/'));
    bytes_put_text(generator,
                   rule_set_is_alarm(rule) ? "/#language=influxql&db=" : "/#language=promql&db=");
    template_function_escape(generator, slice_from_text(rule_set_database(set, rule->group)));
    bytes_put_text(generator, "&q=");
    template_function_escape(generator, rule->expression);
    if (generator->size > URL_BYTES_MAX)
        generator->size = 0;
}

void rule_json_add_external(const struct rule_set *set, struct slice labels,
                            struct slice annotations, struct bytes *all)
{
    struct slice database = promql_labels_get(annotations, RULE_DATABASE_LABEL);
    struct slice external = set->external_labels;
    struct tag label;

    bytes_put(all, labels.data, labels.size);
    if (database.size > 0)
        rule_set_label(all, RULE_DATABASE_LABEL, database);
    while (promql_labels_next(&external, &label)) {
        if (promql_labels_get(labels, label.name).size == 0)
            rule_set_label(all, label.name, label.value);
    }
}

/* A name that cannot be escaped stays, and is rejected. */
static void put_names(struct bytes *out, const char *key, struct slice labels, bool escapes)
{
    char own[NAME_SIZE_MAX + 1], escaped[METRIC_NAME_ESCAPED_SIZE];
    struct bytes sent = {0};

    for (struct tag each; promql_labels_next(&labels, &each);) {
        if (escapes && !metric_name_is_classic(each.name, false) && each.name.size < sizeof own &&
            encoding_valid(each.name) == each.name.size) {
            (void)snprintf(own, sizeof own, "%.*s", (int)each.name.size, each.name.data);
            metric_name_escape(own, escaped);
            for (char *colon = escaped; (colon = strchr(colon, ':')) != NULL;)
                *colon = '_';
            each.name = slice_from_text(escaped);
        }
        promql_labels_put(&sent, each.name, each.value);
    }
    out->failed |= sent.failed;
    if (!sent.failed)
        put_labels(out, key, bytes_text(&sent));
    bytes_fini(&sent);
}

static void put_with_external(struct bytes *out, const struct rule_set *set, bool escapes,
                              const struct rule_alert *alert)
{
    struct bytes all = {0};

    rule_json_add_external(set, alert->labels, alert->annotations, &all);
    out->failed |= all.failed;
    if (!all.failed)
        put_names(out, "labels", bytes_slice(&all), escapes);
    bytes_fini(&all);
}

/* The alerts that have not been resolved end at `ends_ms`, or now if that is 0. */
static void put_span(struct bytes *out, const struct rule_run *run, const struct rule_alert *alert,
                     const struct rule_json_receiver *receiver, int64_t ends_ms)
{
    static const struct alarm_hold none;
    const struct alarm_hold *hold = run->holds != NULL ? &run->holds[receiver->position] : &none;
    int64_t fired_ms = alert->ms[RULE_FIRED];
    bool is_owed = (alert->owed >> receiver->position & 1) != 0, is_dropped = ends_ms == 0;
    uint64_t until_ms = is_owed ? alarm_hold_until(hold, fired_ms, receiver->steady_ms) : 0;

    if (is_dropped && is_owed && fired_ms > alarm_hold_released(hold, UINT64_MAX))
        return;
    if (is_dropped || alert->ms[RULE_RESOLVED] != 0)
        ends_ms = alert->ms[RULE_RESOLVED] != 0
                      ? min_i64(alert->ms[RULE_RESOLVED], receiver->now_ms)
                      : receiver->now_ms;
    if (until_ms != 0 && !is_dropped)
        ends_ms = max_i64(ends_ms, receiver->now_ms + (int64_t)(until_ms - receiver->steady_ms));
    /* It may have fired before the clock was set back. */
    fired_ms = min_i64(fired_ms, min_i64(receiver->now_ms, ends_ms));
    put_time(out, "startsAt", max_i64(fired_ms + receiver->shift_ms, 1));
    put_time(out, "endsAt", max_i64(ends_ms + receiver->shift_ms, 1));
}

static uint32_t put_notifications(const struct rule_table *table, uint32_t rule,
                                  const struct rule_json_receiver *receiver, int64_t ends_ms,
                                  struct bytes *resume, struct bytes *out)
{
    const struct rule_set *set = table->set;
    struct slice state = bytes_slice(&table->rules[rule].state);
    struct bytes generator = {0}, first = *resume;
    struct rule_alert alert;
    uint32_t count = 0;

    *resume = (struct bytes){0};
    rule_json_link(set, &set->rules[rule], &generator);
    while (rule_state_next(&state, &alert)) {
        if (alert.ms[RULE_FIRED] == 0 || slice_compare(alert.labels, bytes_slice(&first)) < 0)
            continue;
        if (out->size >= RULE_JSON_BATCH_BYTES) {
            bytes_put(resume, alert.labels.data, alert.labels.size);
            out->failed |= resume->failed;
            break;
        }
        open_object(out);
        put_with_external(out, set, receiver->escapes, &alert);
        put_names(out, "annotations", alert.annotations, receiver->escapes);
        put_span(out, &table->rules[rule], &alert, receiver, ends_ms);
        if (generator.size > 0 && !generator.failed)
            put_slice(out, "generatorURL", bytes_slice(&generator));
        bytes_put_u8(out, '}');
        count++;
    }
    bytes_fini(&first);
    bytes_fini(&generator);
    return count;
}

uint32_t rule_json_notify(const struct rule_table *table, uint32_t rule,
                          const struct rule_json_receiver *receiver, struct bytes *resume,
                          struct bytes *out)
{
    const struct rule *own = &table->set->rules[rule];
    const struct rule_run *run = &table->rules[rule];
    int64_t valid_ms =
        VALID_FOR_RESENDS * max_i64(table->set->groups[own->group].interval_ms, table->resend_ms);
    /* The alerts of an alarm stay valid while its evaluations fail. */
    int64_t from_ms = max_i64(run->known_ms, rule_set_is_alarm(own) ? run->attempted_ms : 0);

    return put_notifications(table, rule, receiver, from_ms + valid_ms, resume, out);
}

uint32_t rule_json_resolve(const struct rule_table *table, uint32_t rule,
                           const struct rule_json_receiver *receiver, struct bytes *out)
{
    struct bytes resume = {0};
    uint32_t count = put_notifications(table, rule, receiver, 0, &resume, out);

    bytes_fini(&resume);
    return count;
}
