#include "node/query/promql/promql_query.h"

#include <stdlib.h>

#include "node/query/promql/eval/promql_eval.h"
#include "node/query/promql/promql_items.h"
#include "node/query/promql/promql_json.h"
#include "storage/base/check.h"
#include "storage/base/clk.h"
#include "storage/text/quoted_text.h"

enum { BRIEF_TEXT_BYTES = 512 }; /* The longest text that a brief step parses. */

enum state { PARSING, EVALUATING, PAUSING, WRITING };

struct query_job {
    struct job job;
    struct promql_query query;
    enum state state;
    struct promql_tree tree;
    struct promql_eval *eval; /* Owned. */

    uint32_t series_count; /* The number of series in the response. */
    uint32_t series, step; /* The position at which writing continues. */
    bool has_sample;       /* A sample of the current series has been written. */
    struct promql_items items;
    char text[];
};

/* ---- Writing ------------------------------------------------------------------------------- */

static void begin_response(struct query_job *self, struct bytes *out)
{
    const struct promql_result *result = promql_eval_result(self->eval);
    const struct promql_set *set = &result->set;
    uint64_t limit = self->query.limit;

    bytes_put_text(out, PROMQL_JSON_START "{\"resultType\":\"");
    if (result->type == PROMQL_SCALAR) {
        bytes_put_text(out, "scalar\",\"result\":");
        promql_json_sample(out, false, set->grid.start_ms, set->series->values[0], false);
    } else if (result->type == PROMQL_STRING) {
        bytes_put_text(out, "string\",\"result\":[");
        promql_json_time(out, set->grid.start_ms);
        bytes_put_u8(out, ',');
        quoted_text_json(out, result->text);
    } else {
        bytes_put_text(out, result->type == PROMQL_VECTOR ? "vector" : "matrix");
        bytes_put_text(out, "\",\"result\":[");
        self->series_count = limit > 0 && limit < set->count ? (uint32_t)limit : set->count;
    }
    self->state = WRITING;
}

/* Write the current series, or as much of it as fits into this piece. */
static void write_series(struct query_job *self, struct job_env *env)
{
    const struct promql_result *result = promql_eval_result(self->eval);
    const struct promql_series *series = &result->set.series[self->series];
    bool is_matrix = result->type == PROMQL_MATRIX;

    if (self->step == 0) {
        bytes_put_text(&env->out, self->series > 0 ? ",{\"metric\":" : "{\"metric\":");
        promql_json_labels(&env->out, series->labels);
        bytes_put_text(&env->out, is_matrix ? ",\"values\":[" : ",\"value\":");
        self->has_sample = false;
    }
    do {
        if (promql_is_absent(series->values[self->step]))
            continue;
        promql_json_sample(&env->out, self->has_sample,
                           promql_set_time(&result->set, series, self->step),
                           series->values[self->step], true);
        self->has_sample = true;
    } while (++self->step < series->count && !job_is_full(env));
    if (self->step < series->count)
        return;
    DCHECK(self->has_sample);
    bytes_put_text(&env->out, is_matrix ? "]}" : "}");
    self->series++;
    self->step = 0;
}

static enum job_next write_response(struct query_job *self, struct job_env *env)
{
    const struct promql_result *result = promql_eval_result(self->eval);

    while (self->series < self->series_count && !job_is_full(env))
        write_series(self, env);
    if (self->series < self->series_count)
        return JOB_MORE;
    bytes_put_text(&env->out, result->type == PROMQL_SCALAR ? "}" : "]}");
    promql_json_end(&env->out,
                    &(struct promql_json_end){.warnings = &result->warnings,
                                              .infos = &result->infos,
                                              .truncated = self->series_count > 0 &&
                                                           self->series_count < result->set.count,
                                              .stale_ms = env->stale_ms});
    return JOB_DONE;
}

/* ---- The job ------------------------------------------------------------------------------- */

static enum err begin(struct query_job *self, struct job_env *env)
{
    const struct promql_query *query = &self->query;
    struct promql_request request = {.scope = &query->scope,
                                     .start_ms = query->at_now ? env->now_ns / (int64_t)NS_PER_MS
                                                               : query->start_ms,
                                     .end_ms = query->end_ms,
                                     .step_ms = query->step_ms,
                                     .lookback_ms = query->lookback_ms,
                                     .explains = true};
    enum err err = promql_tree_parse(&self->tree, &env->memory, query->text);

    if (err == ERR_INVALID || err == ERR_LIMIT)
        return query->as_items ? ERR_INVALID : err_wrap(ERR_INVALID, "invalid parameter \"query\"");
    request.root = self->tree.root;
    if (err == ERR_OK)
        err = promql_eval_new(env, &request, &self->eval);
    if (err == ERR_OK)
        self->state = EVALUATING;
    return err;
}

static void reset(struct query_job *self, struct job_env *env)
{
    promql_eval_free(self->eval, env);
    self->eval = NULL;
    promql_tree_fini(&self->tree);
    self->tree = (struct promql_tree){0};
}

/* Restart the query if the error allows that and nothing has been written. The HTTP API
 * distinguishes a bad request from one that cannot be executed, so ERR_INVALID after parsing
 * becomes ERR_LIMIT. */
static enum err fail(struct job *job, struct job_env *env, enum err err)
{
    struct query_job *self = (struct query_job *)job;

    if (self->state == WRITING || !job_restarts(env, err))
        return err == ERR_INVALID && self->state != PARSING && !self->query.as_items ? ERR_LIMIT
                                                                                     : err;
    reset(self, env);
    self->state = PAUSING;
    return ERR_OK;
}

static enum err step(struct job *job, struct job_env *env, enum job_next *ret_next)
{
    struct query_job *self = (struct query_job *)job;
    enum job_next next = JOB_MORE;
    enum err err = ERR_OK;

    if (self->state == PAUSING) {
        self->state = PARSING;
        next = JOB_PAUSE;
    } else if (self->state == PARSING) {
        err = begin(self, env); /* This is a step of its own, since is_brief() needs the tree. */
    } else if (self->state == EVALUATING) {
        err = promql_eval_step(self->eval, env, &next);
        if (err == ERR_OK && next == JOB_DONE && self->query.as_items)
            self->state = WRITING;
        else if (err == ERR_OK && next == JOB_DONE)
            begin_response(self, &env->out);
    }
    if (self->state == WRITING && self->query.as_items)
        err = promql_items_step(&self->items, promql_eval_result(self->eval), env, &next);
    else if (self->state == WRITING)
        next = write_response(self, env);
    *ret_next = err == ERR_OK ? next : JOB_MORE;
    return err == ERR_OK ? ERR_OK : fail(job, env, err);
}

static bool is_brief(const struct job *job)
{
    const struct query_job *self = (const struct query_job *)job;

    if (self->eval != NULL)
        return promql_eval_is_brief(self->eval);
    return self->query.text.size <= BRIEF_TEXT_BYTES && selector_patterns_are_trivial(self->text);
}

static void free_job(struct job *job, struct job_env *env)
{
    reset((struct query_job *)job, env);
    free(job);
}

enum err promql_query_new(const struct promql_query *query, uint64_t *ret_bytes,
                          struct job **ret_job)
{
    struct query_job *self = calloc(1, sizeof *self + query->text.size + 1);

    if (self == NULL)
        return err_set(ERR_NO_MEMORY, "no memory for a query");
    self->job = (struct job){.step = step, .free = free_job, .fail = fail, .is_brief = is_brief};
    self->query = *query;
    self->query.text.data = memcpy(self->text, query->text.data, query->text.size);
    *ret_bytes = sizeof *self + query->text.size;
    *ret_job = &self->job;
    return ERR_OK;
}
