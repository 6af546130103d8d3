/*
 * alarm_rig.h - a site that evaluates one alarm with the real job against real stores.
 */
#ifndef TESTS_UNIT_NODE_RULES_EVALUATE_ALARM_RIG_H
#define TESTS_UNIT_NODE_RULES_EVALUATE_ALARM_RIG_H

#include <criterion/criterion.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "node/api/http/alarm_json.h"
#include "node/query/promql/series/promql_labels.h"
#include "node/rules/evaluate/alarm_state.h"
#include "node/rules/evaluate/rule_job.h"
#include "storage/base/clk.h"
#include "storage/query/marker.h"
#include "tests/support/query_rig.h"

#define START  INT64_C(1767000000000)
#define SECOND INT64_C(1000)
#define MINUTE (60 * SECOND)
#define DAY    (1440 * MINUTE)
#define HOT    "\"field\":\"temp\",\"condition\":\"above\",\"limit\":250"
#define SILENT "\"field\":\"temp\",\"condition\":\"silent\",\"duration_ms\":60000"

/* All times of the tests are relative to START, when the alarm was created. */
static struct site {
    struct query_rig *rig;
    char json[512];
    struct alarm_document document;
    struct bytes state;
    int64_t known_ms;
    uint64_t name;       /* The hash of cluster.id, which a restore changes. */
    int64_t resolved_ms; /* The last resolution that webhooks have queued. */
    struct rule_outcome outcome;
    uint32_t requests, writes;
    bool was_brief; /* The last evaluation could have run on the worker up to its last request. */
    int64_t oldest_ns; /* The earliest time that the last evaluation has read. */
    bool is_settled, restores, searches, fails_writes, is_full, was_off;
    int64_t returned_ms;
    struct alarm_receivers receivers;
} site;

static inline void set_up(void)
{
    site = (struct site){.rig = query_rig_new(2), .name = 7};
    query_rig_write(site.rig, "plant", slice_from_text("other v=1 1"));
}

static inline void tear_down(void)
{
    alarm_document_fini(&site.document);
    bytes_fini(&site.state);
    query_rig_free(site.rig);
}

static inline void PRINTF_LIKE(1, 2) store_alarm(const char *format, ...)
{
    struct alarm_json form = {.document.alarm.created_ms = START};
    struct bytes text = {0};
    char members[400];
    va_list arguments;

    va_start(arguments, format);
    (void)vsnprintf(members, sizeof members, format, arguments);
    va_end(arguments);
    (void)snprintf(site.json, sizeof site.json,
                   "{\"name\":\"A {{ 1 }}\",\"database\":\"plant\",\"table\":\"oven\",%s}",
                   members);
    alarm_document_fini(&site.document);
    cr_assert(alarm_json_read(&form, slice_from_text(site.json), ALARM_MS_MAX) == ERR_OK &&
                  alarm_document_put("rules/a.alarm", &form.document, &text) == ERR_OK &&
                  alarm_document_read("rules/a.alarm", bytes_text(&text), &site.document) == ERR_OK,
              "%s", err_detail());
    site.is_settled = false;
    alarm_json_fini(&form);
    bytes_fini(&text);
}

static inline void write_ns(const char *id, int64_t time_ns, const char *fields)
{
    char line[200];

    (void)snprintf(line, sizeof line, "oven,id=%s %s %" PRId64, id, fields,
                   START * NS_PER_MS + time_ns);
    query_rig_write(site.rig, "plant", slice_from_text(line));
}

static inline void write_at(const char *id, int64_t time_ms, const char *fields)
{
    write_ns(id, time_ms * NS_PER_MS, fields);
}

/* Line protocol has no markers, so a job writes them. */
struct marker_job {
    struct job job;
    const char *id, *field;
    int64_t time_ms;
    bool has_written;
};

static inline enum err step_marker(struct job *job, struct job_env *env, enum job_next *ret_next)
{
    struct marker_job *self = (struct marker_job *)job;

    *ret_next = self->has_written ? JOB_DONE : JOB_WRITE;
    if (self->has_written)
        return ERR_OK;
    self->has_written = true;
    env->write.database = "plant";
    job_rows_series(&env->write.rows, slice_from_text("oven"),
                    &(struct tag){slice_from_text("id"), slice_from_text(self->id)}, 1);
    job_rows_row(&env->write.rows, (START + self->time_ms) * NS_PER_MS);
    job_rows_value(&env->write.rows, &(struct line_field){.name = slice_from_text(self->field),
                                                          .type = FIELD_FLOAT,
                                                          .bits = MARKER_BITS});
    return ERR_OK;
}

static inline void free_marker(struct job *job, struct job_env *env)
{
    (void)job;
    (void)env;
}

static inline void write_marker(const char *id, int64_t time_ms, const char *field)
{
    struct marker_job job = {{.step = step_marker, .free = free_marker}, id, field, time_ms, false};
    struct bytes out = {0};

    cr_assert_eq(query_rig_run(site.rig, &job.job, START * NS_PER_MS, &out), ERR_OK);
    bytes_fini(&out);
}

static inline enum err watch(void *ctx, struct job_env *env, enum job_next request)
{
    site.was_brief &= job_is_brief(ctx);
    site.requests += request == JOB_REQUEST ? env->request_count : 0;
    if (request == JOB_REQUEST && !env->requests[0].query.changes.on &&
        env->requests[0].query.from_ns < site.oldest_ns)
        site.oldest_ns = env->requests[0].query.from_ns;
    site.writes += request == JOB_WRITE;
    return request == JOB_WRITE && site.fails_writes ? err_set(ERR_NOT_LEADER, "fenced") : ERR_OK;
}

static inline void fail_over(void)
{
    bytes_fini(&site.state);
    site.known_ms = 0;
    site.is_settled = false;
}

static inline void evaluate(int64_t time_ms)
{
    struct rule_request request = {.set = site.document.set,
                                   .site = site.name,
                                   .resolved_ms = site.is_settled ? 0 : site.resolved_ms,
                                   .now_ms = START + time_ms,
                                   .state = bytes_slice(&site.state),
                                   .known_ms = site.known_ms,
                                   .restores = site.known_ms == 0 || site.restores,
                                   .is_settled = site.is_settled,
                                   .follows_outage = site.was_off,
                                   .returned_ms = site.returned_ms,
                                   .receivers = site.receivers,
                                   .searches = !site.is_settled || site.searches,
                                   .state_bytes_max = 1 << 20,
                                   .plain_tables = "",
                                   .lookback_ms = 5 * MINUTE};
    struct bytes out = {0};
    struct job *job;

    if (site.is_full)
        err_save(&request.dry, err_set(ERR_DISK_FULL, "the disk is full"));
    site.oldest_ns = INT64_MAX;
    site.was_brief = true;
    cr_assert_eq(rule_job_new(&request, &job), ERR_OK);
    cr_assert_eq(query_rig_run_with(site.rig, job, request.now_ms * NS_PER_MS, watch, job, &out),
                 ERR_OK);
    memcpy(&site.outcome, out.data, sizeof site.outcome);
    if (site.outcome.is_decided) {
        bytes_clear(&site.state);
        bytes_put(&site.state, out.data + sizeof site.outcome, out.size - sizeof site.outcome);
        site.known_ms = site.outcome.now_ms;
        site.is_settled = !site.outcome.only_restored;
    }
    site.was_off = false;
    bytes_fini(&out);
}

static inline void cut_power(void)
{
    fail_over();
    site.was_off = true;
}

static inline struct rule_alert find_alert(const char *id, bool is_late)
{
    struct slice rest = bytes_slice(&site.state);
    struct rule_alert alert;

    while (rule_state_next(&rest, &alert)) {
        if (slice_is(promql_labels_get(alert.labels, slice_from_text("id")), id) &&
            alarm_is_late(alert.labels) == is_late)
            return alert;
    }
    return (struct rule_alert){.value = 0};
}

static inline struct rule_alert alert_of(const char *id)
{
    return find_alert(id, false);
}

/* Evaluate, and return the phase of the series "a". */
static inline enum rule_phase phase_at(int64_t time_ms)
{
    struct rule_alert alert;

    evaluate(time_ms);
    cr_assert_eq(site.outcome.error.code, ERR_OK, "%s", site.outcome.error.detail);
    alert = alert_of("a");
    return rule_state_phase(&alert);
}

static inline const char *annotation(const char *name)
{
    struct slice value = promql_labels_get(alert_of("a").annotations, slice_from_text(name));
    static char text[512];

    (void)snprintf(text, sizeof text, "%.*s", (int)value.size, value.size > 0 ? value.data : "");
    return text;
}

/* Evaluate, and return the summary of the late alert of "a" if it has just fired, or else "". */
static inline const char *late_news_at(int64_t time_ms)
{
    static char text[512];
    struct rule_alert alert;
    struct slice summary;

    (void)phase_at(time_ms);
    alert = find_alert("a", true);
    summary = promql_labels_get(alert.annotations, slice_from_text("summary"));
    if (!rule_state_has_just_fired(&alert))
        return "";
    (void)snprintf(text, sizeof text, "%.*s", (int)summary.size, summary.data);
    return text;
}

#endif
