#include "node/rules/evaluate/rule_job.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "client/common/monitoring/monitoring_document.h"
#include "node/rules/evaluate/rule_queries.h"
#include "node/rules/evaluate/rule_rows.h"
#include "storage/base/check.h"
#include "storage/base/clk.h"
#include "storage/base/integers.h"

/* A step is limited by the clock, because one template can take as long as a thousand others. */
enum { STEP_MS = 2 };
enum { WIDENING = 32 }; /* Each further search for checkpoints covers so many times as much. */
enum { ALARM_STORE_MS = 60 * 1000 }; /* How often an alarm stores alerts that have not changed. */
/* The steps of an alarm are brief while its state and all that it has read are within these. */
enum { BRIEF_STATE_BYTES = 4096, BRIEF_ROWS = 256 };
enum phase {
    STARTING,
    RESTORING,
    EVALUATING,
    LABELING,
    QUERYING, /* For a template. */
    RESUMING, /* Queries that the rule can do without were stopped, and it gets new time. */
    RESOLVING,
    WRITING,
    REPORTING
};

struct rule_job {
    struct job job;
    struct rule_request request;
    const struct rule *rule;
    const struct rule_group *group;
    enum phase phase;
    int64_t extra_ms; /* How much further back than usual the checkpoints are searched. */
    struct metric_scope scope;
    struct promql_tree tree;
    struct promql_eval *eval;      /* Owned. */
    uint32_t labeled;              /* Series of its result. */
    struct alarm_restore *restore; /* Owned. An alarm has these two in place of `eval`. */
    struct alarm_scan *scan;
    uint64_t rows;                     /* How many the shards have sent before the last step. */
    const struct job_request *awaited; /* Borrowed from `scan`: the requests of the last step. */
    uint32_t awaited_count;
    struct rule_queries queries;
    struct rule_labeling labeling;
    struct promql_notes warnings;
    struct bytes state, result;
    struct slice unwritten; /* The rest of the new state. */
    struct policy_storage storage;
    struct rule_outcome outcome;
};

bool rule_job_is_transient(enum err err)
{
    return err == ERR_BUSY || err == ERR_UNAVAILABLE || err == ERR_NOT_LEADER ||
           err == ERR_CANCELED || err == ERR_SEQUENCE || err == ERR_NO_MEMORY;
}

bool rule_job_is_lasting(enum err err)
{
    return err == ERR_DISK_FULL || err == ERR_LIMIT || err == ERR_NOT_FOUND ||
           err == ERR_TYPE_CONFLICT || err == ERR_TOO_OLD;
}

static struct rule_timing timing_of(const struct rule_job *self)
{
    return (struct rule_timing){.now_ms = self->outcome.now_ms,
                                .interval_ms = self->group->interval_ms,
                                .keep_firing_ms = self->rule->keep_firing_ms,
                                .for_ms = self->rule->is_alert ? self->rule->for_ms : INT64_MAX};
}

static enum err check_size(const struct rule_job *self, const struct bytes *state)
{
    if (state->failed)
        return err_set(ERR_NO_MEMORY, "no memory for the result of a rule");
    if (state->size <= self->request.state_bytes_max)
        return ERR_OK;
    return err_set(ERR_LIMIT,
                   "the result exceeds the %zu bytes that other rules leave of their share of "
                   "memory.limit: select fewer series, or raise that limit",
                   self->request.state_bytes_max);
}

static enum err replace_state(struct rule_job *self, struct bytes next)
{
    bytes_fini(&self->state);
    bytes_fini(&self->result);
    self->state = next;
    return next.failed ? check_size(self, &next) : ERR_OK;
}

/* ---- Queries ------------------------------------------------------------------------------- */

static struct promql_request request_at(const struct rule_job *self, int64_t time_ms)
{
    return (struct promql_request){.scope = &self->scope,
                                   .start_ms = time_ms,
                                   .lookback_ms = self->request.lookback_ms,
                                   .subquery_step_ms = self->request.set->options.interval_ms};
}

static void end_query(struct rule_job *self, struct job_env *env)
{
    alarm_state_restore_free(self->restore, env);
    alarm_scan_free(self->scan, env);
    self->restore = NULL;
    self->scan = NULL;
    self->awaited_count = 0;
    rule_queries_fini(&self->queries, env);
    promql_eval_free(self->eval, env);
    self->eval = NULL;
    promql_tree_fini(&self->tree);
    self->tree = (struct promql_tree){0};
}

static enum err begin_query(struct rule_job *self, struct job_env *env, struct slice text,
                            int64_t time_ms)
{
    struct promql_request request = request_at(self, time_ms);
    enum err err;

    end_query(self, env);
    err = promql_tree_parse(&self->tree, &env->memory, text);
    request.root = self->tree.root;
    request.explains = self->phase == EVALUATING &&
                       !monitoring_document_is_own_rule(self->group->name, self->rule->name);
    return err == ERR_OK ? promql_eval_new(env, &request, &self->eval) : err;
}

static enum err begin_scan(struct rule_job *self, struct job_env *env)
{
    struct alarm_task task =
        alarm_state_task(self->request.set, self->rule, bytes_slice(&self->state),
                         self->outcome.now_ms, self->request.searches, self->request.resolved_ms);

    task.site = self->request.site;
    task.returned_ms = self->request.returned_ms;
    /* The evaluation time can be up to an interval before the site has returned. */
    if (self->request.follows_outage)
        task.resumed_ms = max_i64(self->outcome.now_ms, env->now_ns / NS_PER_MS);
    end_query(self, env);
    bytes_fini(&self->result);
    return alarm_scan_new(env, &task, &self->scan);
}

static enum err begin_expression(struct rule_job *self, struct job_env *env)
{
    self->phase = EVALUATING;
    if (rule_set_is_alarm(self->rule))
        return begin_scan(self, env);
    return begin_query(self, env, self->rule->expression,
                       self->outcome.now_ms - self->group->offset_ms);
}

/* Start with the query for the stored state if that has to be restored, and otherwise with the
 * rule's expression. */
static enum err begin(struct rule_job *self, struct job_env *env)
{
    struct bytes text = {0};
    int64_t time_ms = 0;
    enum err err;

    self->phase = RESTORING;
    if (self->request.restores && rule_set_is_alarm(self->rule))
        return alarm_state_restore_new(env, self->request.set, self->rule, self->request.site,
                                       self->request.known_ms, &self->restore);
    if (self->request.restores)
        time_ms = rule_rows_query(self->request.set, self->rule, self->request.site,
                                  self->outcome.now_ms, self->extra_ms, &text);
    err = text.failed      ? check_size(self, &text)
          : text.size == 0 ? begin_expression(self, env)
                           : begin_query(self, env, bytes_slice(&text), time_ms);
    bytes_fini(&text);
    return err;
}

/* The length of an outage is not known, and a search of all checkpoints could read years of them.
 * So the search widens in steps, until it finds the rule's last evaluation that has rows. Returns
 * false if webhooks cannot have missed anything older. */
static bool widen(struct rule_job *self)
{
    const struct rule_request *request = &self->request;
    int64_t span_ms = RULE_OUTAGE_MS + self->extra_ms;
    int64_t most_ms = self->outcome.now_ms - (request->known_ms > request->queued_since_ms
                                                  ? request->known_ms
                                                  : request->queued_since_ms);

    if (!self->rule->is_alert || request->queued_since_ms == 0 || span_ms >= most_ms)
        return false;
    self->extra_ms = (span_ms * WIDENING < most_ms ? span_ms * WIDENING : most_ms) - RULE_OUTAGE_MS;
    return true;
}

/* Return whether any restored alert has just fired. After a long outage, keep only those. */
static bool sift(struct rule_job *self)
{
    struct slice rest = bytes_slice(&self->result);
    struct bytes kept = {0};
    struct rule_alert alert;
    bool has_fired = false;

    while (rule_state_next(&rest, &alert)) {
        has_fired |= rule_state_has_just_fired(&alert);
        if (self->extra_ms > 0 && rule_state_has_just_fired(&alert))
            rule_state_put(&kept, &alert);
    }
    if (self->extra_ms > 0) {
        bytes_fini(&self->result);
        self->result = kept;
    }
    return has_fired;
}

/* The state is reported with its own time, since the present one has not been evaluated. */
static void end_restored(struct rule_job *self, struct job_env *env)
{
    struct slice rest = bytes_slice(&self->state);
    struct rule_alert alert;

    end_query(self, env);
    self->outcome.now_ms = self->request.known_ms;
    while (rule_state_next(&rest, &alert)) {
        if (alert.ms[RULE_EVALUATED] > self->outcome.now_ms)
            self->outcome.now_ms = alert.ms[RULE_EVALUATED];
    }
    self->outcome.is_decided = self->outcome.only_restored = true;
    self->phase = REPORTING;
}

/* Continue with the stored state, which is in `result`. */
static enum err adopt_stored(struct rule_job *self, struct job_env *env)
{
    struct bytes merged = {0};
    bool has_fired = sift(self);
    struct rule_timing timing;
    enum err err;

    if (self->result.failed)
        return check_size(self, &self->result);
    timing = timing_of(self);
    rule_state_merge(bytes_slice(&self->state), self->request.known_ms, bytes_slice(&self->result),
                     &timing, &merged);
    err = replace_state(self, merged);
    if (err != ERR_OK)
        return err;
    if (!has_fired || self->request.queued_since_ms == 0 ||
        self->state.size > self->request.state_bytes_max)
        return begin_expression(self, env);
    end_restored(self, env);
    return ERR_OK;
}

static enum err restore(struct rule_job *self, struct job_env *env)
{
    enum err err = rule_rows_restore(self->request.set, self->rule, self->request.site,
                                     &promql_eval_result(self->eval)->set, &self->outcome.now_ms,
                                     &self->result);

    if (err != ERR_OK)
        return err;
    return self->result.size == 0 && widen(self) ? begin(self, env) : adopt_stored(self, env);
}

/* ---- Deciding ------------------------------------------------------------------------------ */

static enum err check_limit(const struct rule_job *self, uint32_t count)
{
    if (self->group->limit == 0 || count <= self->group->limit)
        return ERR_OK;
    return err_set(ERR_LIMIT, "exceeded the group's limit of %" PRIu32 " with %" PRIu32 " %s",
                   self->group->limit, count, self->rule->is_alert ? "alerts" : "series");
}

/* Take over the new state. With `stores`, its rows are written next. */
static enum err conclude(struct rule_job *self, struct job_env *env, struct bytes after,
                         bool stores, enum job_next *next)
{
    enum err err = check_size(self, &after);

    if (err != ERR_OK) {
        bytes_fini(&after);
        return err;
    }
    if ((err = replace_state(self, after)) != ERR_OK)
        return err;
    self->unwritten = bytes_slice(&self->state);
    self->outcome.is_decided = true;
    self->phase = stores ? RESOLVING : REPORTING;
    if (stores && self->request.dry.code != ERR_OK)
        return err_wrap(err_restore(&self->request.dry), "the result is not stored");
    env->lookup = (struct job_lookup){.database = NULL};
    *next = stores ? JOB_LOOKUP : JOB_MORE;
    return ERR_OK;
}

/* Advance the state by the labeled result. */
static enum err decide(struct rule_job *self, struct job_env *env, enum job_next *next)
{
    struct rule_timing timing = timing_of(self);
    struct bytes after = {0};
    enum err err = rule_state_sort(&self->result);

    end_query(self, env);
    if (err != ERR_OK)
        return err;
    self->outcome.has_transition =
        rule_state_advance(bytes_slice(&self->state), bytes_slice(&self->result), &timing, &after);
    return conclude(self, env, after, after.size > 0, next);
}

/* As in Prometheus, the queries of templates ignore the group's query_offset. */
static void begin_labeling(struct rule_job *self, struct job_env *env)
{
    struct promql_request request = request_at(self, self->outcome.now_ms);
    const struct promql_result *result = promql_eval_result(self->eval);

    self->phase = LABELING;
    memcpy(self->outcome.no_data, result->why_absent, sizeof self->outcome.no_data);
    self->warnings.count = 0;
    for (uint32_t i = 0; i < result->warnings.count; i++) {
        if (strcmp(result->warnings.texts[i], result->why_absent) != 0)
            promql_notes_add(&self->warnings, "%s", result->warnings.texts[i]);
    }
    rule_queries_init(&self->queries, env, &request, &self->warnings);
    self->labeling = (struct rule_labeling){.query = rule_queries_find,
                                            .query_arg = &self->queries,
                                            .warnings = &self->warnings,
                                            .previous = bytes_slice(&self->state)};
}

/* A rule that has reached the short time limit is retried with the long one. */
static bool is_retried(const struct rule_job *self, enum err err)
{
    return rule_job_is_transient(err) || (err == ERR_TIMEOUT && self->request.timeout_ms != 0);
}

static enum err label_next(struct rule_job *self, const struct promql_series *series)
{
    enum err err = rule_rows_label(self->request.set, self->rule, series->labels, series->values[0],
                                   &self->labeling, &self->result);

    if (err == ERR_END) {
        self->phase = QUERYING;
        return ERR_OK;
    }
    if (is_retried(self, err))
        return err;
    if (err != ERR_OK && self->outcome.error.code == ERR_OK)
        err_save(&self->outcome.error,
                 err_wrap(ERR_INVALID, "a label has no value, so alerts may be routed wrongly"));
    self->labeled++;
    rule_queries_end_alert(&self->queries);
    return check_size(self, &self->result);
}

static enum err label(struct rule_job *self, struct job_env *env, enum job_next *next)
{
    const struct promql_set *set = &promql_eval_result(self->eval)->set;
    uint64_t until_ns = clk_now_ns() + STEP_MS * NS_PER_MS;
    enum err err = check_limit(self, set->count);

    if (err != ERR_OK)
        return err;
    DCHECK(self->labeled <= set->count);
    if (self->labeled == set->count)
        return decide(self, env, next);
    do {
        err = label_next(self, &set->series[self->labeled]);
    } while (err == ERR_OK && self->phase == LABELING && self->labeled < set->count &&
             clk_now_ns() < until_ns);
    return err;
}

static enum err query(struct rule_job *self, struct job_env *env, enum job_next *next)
{
    enum err err = rule_queries_step(&self->queries, env, next);

    if (err == ERR_OK && *next == JOB_DONE) {
        self->phase = LABELING;
        *next = JOB_MORE;
    }
    return err;
}

/* Deal with an error that only affects a template's query or a widened search, or return false if
 * it fails the whole rule. If the time is up or the site is unavailable, no further
 * query is started. */
static bool survives(struct rule_job *self, struct job_env *env, enum err err)
{
    struct rule_queries *queries = &self->queries;
    bool stops = err == ERR_TIMEOUT || rule_job_is_transient(err);

    if (self->phase == RESUMING) /* The task may see the old deadline once more. */
        return err == ERR_TIMEOUT;
    if (self->phase == RESTORING && self->extra_ms > 0 && !is_retried(self, err)) {
        err_save(&self->outcome.error,
                 err_wrap(err, "webhooks may miss an earlier alert; see ALERTS"));
        end_query(self, env);
        self->request.restores = false;
        self->phase = RESUMING;
        return true;
    }
    if (self->phase == QUERYING)
        rule_queries_fail(queries, env, err);
    else if (self->phase != LABELING || err != ERR_TIMEOUT || !queries->has_run ||
             queries->stopped.code != ERR_OK)
        return false;
    if (stops)
        err_save(&queries->stopped, err);
    self->phase = stops ? RESUMING : LABELING;
    return true;
}

/* ---- Alarms -------------------------------------------------------------------------------- */

/* Whether an alarm stores its active alerts although they have not changed. ALERTS needs a sample
 * within each lookback, and a rule that cannot write must keep failing. */
static bool is_store_due(const struct rule_job *self)
{
    const struct rule_request *request = &self->request;
    int64_t period_ms = min_i64(ALARM_STORE_MS, request->lookback_ms / 2 + 1);

    return !request->is_settled || request->dry.code != ERR_OK ||
           self->outcome.now_ms / period_ms != request->known_ms / period_ms;
}

static enum err decide_alarm(struct rule_job *self, struct job_env *env, enum job_next *next)
{
    const struct alarm_result *result = alarm_scan_result(self->scan);
    struct alarm_changes changes = alarm_state_advance(
        self->request.set, self->rule, result, self->outcome.now_ms, &self->request.receivers,
        self->request.dry.code == ERR_OK, &self->result);
    struct bytes after;
    enum err err;

    memcpy(self->outcome.no_data, result->no_data, sizeof self->outcome.no_data);
    alarm_state_warn(self->rule, result, self->outcome.now_ms, &self->warnings);
    end_query(self, env);
    if ((err = check_limit(self, changes.active)) != ERR_OK ||
        (err = rule_state_sort(&self->result)) != ERR_OK)
        return err;
    self->outcome.has_transition = changes.has_transition;
    after = self->result;
    self->result = (struct bytes){0};
    return conclude(self, env, after,
                    changes.must_store || (changes.active > 0 && is_store_due(self)), next);
}

static uint64_t count_rows(const struct rule_job *self)
{
    uint64_t rows = self->rows;

    for (uint32_t i = 0; i < self->awaited_count; i++)
        rows += self->awaited[i].columns.rows;
    return rows;
}

/* Most alarms watch a few series, and switching threads would take longer than their steps. */
static bool is_brief(const struct job *job)
{
    const struct rule_job *self = (const struct rule_job *)job;

    return rule_set_is_alarm(self->rule) && !self->request.restores &&
           self->state.size + self->rule->alarm.dismissed.size <= BRIEF_STATE_BYTES &&
           count_rows(self) <= BRIEF_ROWS;
}

static enum err step_alarm(struct rule_job *self, struct job_env *env, enum job_next *next)
{
    enum err err;

    self->rows = count_rows(self);
    err = self->phase == EVALUATING
              ? alarm_scan_step(self->scan, env, next)
              : alarm_state_restore_step(self->restore, env, &self->outcome.now_ms, &self->result,
                                         next);
    self->awaited = env->requests;
    self->awaited_count = err == ERR_OK && *next == JOB_REQUEST ? env->request_count : 0;
    if (err == ERR_OK)
        err = check_size(self, &self->result);
    if (err != ERR_OK || *next != JOB_DONE)
        return err;
    *next = JOB_MORE;
    if (self->phase == EVALUATING)
        return decide_alarm(self, env, next);
    err = rule_state_sort(&self->result);
    return err == ERR_OK ? adopt_stored(self, env) : err;
}

/* ---- Writing ------------------------------------------------------------------------------- */

static enum err resolve(struct rule_job *self, struct job_env *env)
{
    struct policy_list list =
        job_schema_policies(env->schema->databases, env->schema->database_count);

    self->phase = WRITING;
    env->write.database = self->storage.text;
    return policy_resolve(list, slice_from_text(self->scope.database), &self->storage);
}

static enum job_next write_rows(struct rule_job *self, struct job_env *env)
{
    struct rule_alert alert;

    DCHECK(self->outcome.is_decided);
    DCHECK(self->request.dry.code == ERR_OK);
    if (env->write.rejected > 0)
        err_save(&self->outcome.error,
                 err_wrap(err_restore(&env->write.rejection), "%" PRIu64 " rows were rejected",
                          env->write.rejected));
    while (!job_has_enough_rows(env) && rule_state_next(&self->unwritten, &alert)) {
        if (rule_state_has_rows(&alert))
            rule_rows_put(self->request.set, self->rule, self->request.site, &alert,
                          self->outcome.now_ms, &env->write.rows);
    }
    if (env->write.rows.bytes.size > 0)
        return JOB_WRITE;
    self->phase = REPORTING;
    return JOB_MORE;
}

/* ---- The job ------------------------------------------------------------------------------- */

static void report(struct rule_job *self, struct bytes *out)
{
    size_t used = 0;

    for (uint32_t i = 0; i < self->warnings.count; i++) {
        size_t size = strlen(self->warnings.texts[i]) + 1;

        if (used + size >= sizeof self->outcome.warnings)
            break;
        memcpy(self->outcome.warnings + used, self->warnings.texts[i], size);
        used += size;
    }
    bytes_put(out, &self->outcome, sizeof self->outcome);
    bytes_put(out, self->state.data, self->outcome.is_decided ? self->state.size : 0);
}

static enum err fail(struct job *job, struct job_env *env, enum err err)
{
    struct rule_job *self = (struct rule_job *)job;

    if (self->phase == REPORTING)
        return err;
    if (self->phase == RESTORING && err == ERR_NOT_FOUND) /* The first write may create it. */
        err = begin_expression(self, env);
    if (err == ERR_OK || survives(self, env, err))
        return ERR_OK;
    err_save(&self->outcome.error,
             self->phase == RESTORING ? err_wrap(err, "reading the rule's stored state") : err);
    end_query(self, env);
    self->outcome.write_failed = self->phase == WRITING;
    /* Any other error may mean that a successor has taken over. */
    self->outcome.is_decided &= rule_job_is_lasting(err);
    if (rule_set_is_alarm(self->rule) && self->phase == EVALUATING && self->request.restores &&
        !is_retried(self, err) && !self->state.failed &&
        self->state.size <= self->request.state_bytes_max)
        end_restored(self, env);
    self->phase = REPORTING;
    return ERR_OK;
}

static enum err step(struct job *job, struct job_env *env, enum job_next *ret_next)
{
    struct rule_job *self = (struct rule_job *)job;
    enum job_next next = JOB_MORE;
    enum err err = ERR_OK;

    if (self->phase == STARTING) {
        err = begin(self, env);
    } else if (self->restore != NULL || self->scan != NULL) {
        err = step_alarm(self, env, &next);
    } else if (self->phase == RESTORING || self->phase == EVALUATING) {
        err = promql_eval_step(self->eval, env, &next);
        if (err == ERR_OK && next == JOB_DONE && self->phase == EVALUATING)
            begin_labeling(self, env);
        else if (err == ERR_OK && next == JOB_DONE)
            err = restore(self, env);
        next = next == JOB_DONE ? JOB_MORE : next;
    } else if (self->phase == LABELING) {
        err = label(self, env, &next);
    } else if (self->phase == QUERYING) {
        err = query(self, env, &next);
    } else if (self->phase == RESUMING) {
        self->phase = self->eval != NULL ? LABELING : STARTING;
        env->lookup = (struct job_lookup){.database = NULL};
        next = JOB_LOOKUP;
    } else if (self->phase == RESOLVING) {
        err = resolve(self, env);
    } else if (self->phase == WRITING) {
        next = write_rows(self, env);
    } else {
        report(self, &env->out);
        next = JOB_DONE;
    }
    *ret_next = err == ERR_OK ? next : JOB_MORE;
    return err == ERR_OK ? ERR_OK : fail(job, env, err);
}

static void free_job(struct job *job, struct job_env *env)
{
    struct rule_job *self = (struct rule_job *)job;

    end_query(self, env);
    bytes_fini(&self->state);
    bytes_fini(&self->result);
    rule_set_unref(self->request.set);
    free(self);
}

enum err rule_job_new(const struct rule_request *request, struct job **ret_job)
{
    struct rule_job *self = calloc(1, sizeof *self);
    struct rule_set *set = request->set;

    if (self != NULL)
        bytes_put(&self->state, request->state.data, request->state.size);
    if (self == NULL || self->state.failed) {
        free(self);
        return err_set(ERR_NO_MEMORY, "no memory to evaluate a rule");
    }
    self->job = (struct job){.step = step, .free = free_job, .fail = fail, .is_brief = is_brief};
    self->request = *request;
    self->request.set = rule_set_ref(set);
    self->rule = &set->rules[request->rule];
    self->group = &set->groups[self->rule->group];
    (void)snprintf(self->scope.database, sizeof self->scope.database, "%s",
                   rule_set_database(set, self->rule->group));
    self->scope.plain_tables = request->plain_tables;
    self->outcome.now_ms =
        request->now_ms > request->known_ms ? request->now_ms : request->known_ms;
    *ret_job = &self->job;
    return ERR_OK;
}
