/*
 * influxql_select.c - the job of a SELECT, which builds the plan and then runs a job that executes
 * it.
 *
 *     check --> tables --> siblings and tags, if needed --> groups, columns --> influxql_rows.c
 *                                                                          +--> influxql_groups.c
 *                                                                          '-->
 *                                                                          influxql_by_period.c
 *
 * If wildcards match too many fields, further requests may precede the columns (influxql_wide.h).
 * With INTO, several plans may run one after another (influxql_parts.h).
 *
 * Thread   The job's.
 */
#include "node/query/influxql/run/influxql_run.h"

#include "node/query/influxql/plan/influxql_columns.h"
#include "node/query/influxql/plan/influxql_from.h"
#include "node/query/influxql/plan/influxql_join.h"
#include "node/query/influxql/plan/influxql_parts.h"
#include "node/query/influxql/plan/influxql_siblings.h"
#include "node/query/influxql/plan/influxql_tables.h"
#include "node/query/influxql/plan/influxql_types.h"
#include "node/query/influxql/plan/influxql_unknown.h"
#include "node/query/influxql/plan/influxql_wide.h"
#include "node/query/influxql/run/influxql_into_check.h"
#include "node/query/influxql/run/influxql_subquery.h"
#include "storage/base/check.h"

struct select {
    struct job job;
    struct influxql_plan plan;
    void *query_memory;
    struct influxql_from from;
    struct influxql_keys keys;
    struct influxql_siblings siblings;
    struct err_note failure;
    bool lists_tags;        /* The plan depends on which tags the tables have. */
    uint32_t tables_left;   /* The tables whose tags remain to be listed. */
    bool has_searched;      /* `request` is for the tables that have matching series. */
    uint32_t joins_checked; /* The tables whose tags have been checked for a join. */
    bool checks_join;       /* `request` is for the tags of the next of those. */
    struct job_request request;
    struct influxql_subquery *subquery; /* Owned. NULL if the sources are tables. */
    struct influxql_wide wide;
    struct influxql_parts parts; /* Its keys are NULL unless the SELECT runs in parts. */
    struct influxql_plan part;   /* The plan of the current part. */
    struct job *work;            /* Owned: the job that executes the plan. NULL during planning. */
};

static enum err load_zone(struct influxql_plan *plan, const char *name)
{
    if (name == NULL && plan->outer != NULL)
        plan->windows.zone = plan->outer->windows.zone;
    return influxql_plan_zone(name, &plan->arena, &plan->windows.zone);
}

static bool has_end(const struct influxql_where *where)
{
    return where != NULL && (where->has_end || has_end(where->outer));
}

/* Set the plan's time range. A subquery stays within what the outer SELECT reads. With windows, an
 * open end means now. */
static void set_times(struct influxql_plan *plan)
{
    const struct influxql_plan *outer = plan->outer;

    if (outer == NULL && plan->with->pin != NULL) {
        plan->where.from_ns = plan->with->pin->from_ns;
        plan->where.to_ns = plan->with->pin->to_ns;
    }
    plan->from_ns = plan->where.from_ns;
    plan->to_ns = plan->where.to_ns;
    if (outer != NULL) {
        int64_t from_ns = outer->from_ns, to_ns = outer->to_ns;

        plan->where.outer = &outer->where;
        if (outer->clauses->descending)
            to_ns = windows_move(&outer->windows, to_ns, outer->windows_before);
        else
            from_ns = windows_move(&outer->windows, from_ns, -outer->windows_before);
        plan->from_ns = from_ns > plan->from_ns ? from_ns : plan->from_ns;
        plan->to_ns = to_ns < plan->to_ns ? to_ns : plan->to_ns;
    }
    plan->has_end = has_end(&plan->where);
    if (plan->to_ns == INT64_MAX && plan->windows.every_ns > 0 && !plan->has_end)
        plan->to_ns = plan->with->env->now_ns + 1;
}

/* Set the plan's tables, and gather their fields. A continuous query may compute only some of them,
 * which must not change the types of its results. */
static enum err set_tables(struct select *select)
{
    struct influxql_plan *plan = &select->plan;
    const struct influxql_pin *pin = plan->with->pin;
    const struct job_table **tables = select->from.tables;
    uint32_t count = plan->from_ns < plan->to_ns ? select->from.count : 0;
    enum err err;

    plan->tables = tables;
    plan->table_count = pin == NULL ? count : 0;
    for (uint32_t i = plan->table_count; i < count; i++) {
        const struct job_table *table = tables[i];

        if (pin->has_table(pin, table->name)) {
            tables[i] = tables[plan->table_count];
            tables[plan->table_count++] = table;
        }
    }
    err = influxql_keys_add_fields(&select->keys);
    for (uint32_t i = plan->table_count; i < count && err == ERR_OK; i++)
        influxql_keys_add_types(&select->keys, tables[i]);
    select->keys.has_parts = plan->clauses->into != NULL && plan->clauses->into->table == NULL &&
                             influxql_keys_have_mixed_types(&select->keys);
    return err;
}

static enum err begin_plan(struct select *select)
{
    struct influxql_plan *plan = &select->plan;
    enum err err = load_zone(plan, plan->clauses->zone);

    if (err == ERR_OK)
        err = influxql_where_split(plan->with, plan->clauses->where, plan->windows.zone,
                                   &plan->where);
    if (err == ERR_OK)
        err = influxql_check(plan);
    if (err == ERR_OK)
        err = influxql_from_find(plan->with, plan->clauses->sources, &select->from);
    if (err != ERR_OK)
        return err;
    set_times(plan);
    if (plan->clauses->sources->subquery != NULL)
        return influxql_subquery_new(&select->keys, &select->subquery);
    err = set_tables(select);
    if (err == ERR_OK)
        err = influxql_siblings_init(&select->siblings, &select->keys);
    select->lists_tags = plan->with->into != NULL || influxql_keys_want_tags(&select->keys);
    select->tables_left = select->lists_tags ? plan->table_count : 0;
    return err;
}

static void announce_shape(const struct influxql_plan *plan)
{
    struct influxql_response *response = plan->with->response;
    uint8_t types[INFLUXQL_COLUMNS_MAX + 1] = {INFLUXQL_CELL_TIME};

    if (response->style.form->shape == NULL || plan->term_count == 0)
        return;
    CHECK(plan->term_count <= INFLUXQL_COLUMNS_MAX);
    for (uint32_t i = 0; i < plan->term_count; i++) {
        const struct formula_term *term = &plan->formula.terms[plan->terms[i]];
        bool is_tag = term->kind == FORMULA_INPUT && plan->inputs[term->left].is_tag &&
                      term->type == FIELD_STRING;

        types[i + 1] = (uint8_t)(is_tag                        ? INFLUXQL_COLUMN_TAG
                                 : term->type < FIELD_TYPE_END ? term->type
                                                               : 0);
    }
    response->style.form->shape(
        response,
        &(struct influxql_shape){influxql_subquery_has_several_tables(plan->clauses->sources),
                                 plan->groups, plan->columns, types});
}

/* Whether the SELECT is an *export*, which combines no rows and so needs no snapshot. It then pins
 * nothing on the shards however long it runs, and survives the loss of a node (row_reader.h). It
 * may meet series with tags that the plan lacks, and skips them. A limit would count their rows, so
 * a statement with a limit keeps the snapshot in which the tags were listed. */
static bool is_export(const struct select *select, const struct influxql_plan *plan)
{
    const struct influxql_clauses *clauses = plan->clauses;

    if (plan->with->shares_snapshot)
        return false;
    if (select->lists_tags &&
        (clauses->limit > 0 || clauses->series_limit > 0 || clauses->series_offset > 0))
        return false;
    return plan->outer == NULL && select->subquery == NULL && plan->raw &&
           (plan->input_count == 0 || plan->inputs[0].transform_count == 0);
}

/* A response that is resumed has its shape already, and must keep it. */
static enum err begin_response(struct select *select)
{
    struct influxql_plan *plan = &select->plan;
    const struct influxql_place *place = plan->with->place;

    plan->has_places =
        plan->with->has_places && is_export(select, plan) && influxql_place_suffices(plan);
    if (place == NULL)
        announce_shape(plan);
    else if (!plan->has_places || place->shape != influxql_place_shape(plan))
        return err_set(
            ERR_INVALID,
            "the response was interrupted, and cannot be resumed because its columns have "
            "changed meanwhile: run the statement again, and name the columns instead of *");
    return ERR_OK;
}

/* Drop the tables that the search has ruled out, if there was one. */
static enum err take_search(struct select *select)
{
    enum err err = ERR_OK;

    if (select->has_searched && select->request.outcome.code == ERR_OK)
        err = influxql_tables_keep(&select->plan, &select->request);
    select->has_searched = false;
    job_request_clear(select->plan.with->env, &select->request);
    return err;
}

/* Refuse a complete plan that would give a wrong result, and settle how it reads its tables. */
static enum err check_plan(struct influxql_plan *plan)
{
    enum err err = influxql_plan_refuse(plan, influxql_types_check(plan));

    if (err == ERR_OK)
        err = influxql_siblings_route(plan);
    if (err == ERR_OK)
        err = influxql_plan_refuse(plan, influxql_join_plan(plan));
    if (err == ERR_OK && plan->outer != NULL)
        err =
            influxql_join_note_origins(plan, &CONTAINER_OF(plan->outer, struct select, plan)->plan);
    return err;
}

/* Create the job that executes a complete plan. */
static enum err begin_work(struct select *select, struct influxql_plan *plan)
{
    struct influxql_keys keys = select->keys;
    enum err err = check_plan(plan);

    keys.plan = plan;
    if (err == ERR_OK && select->lists_tags && is_export(select, plan))
        err = influxql_keys_keep_tags(&keys);
    if (err == ERR_OK && plan == &select->plan)
        err = begin_response(select);
    if (err == ERR_OK && is_export(select, plan))
        job_end_snapshot(plan->with->env);
    if (err != ERR_OK || plan->term_count == 0 || plan->table_count == 0)
        return err;
    if (plan->with->into != NULL &&
        (err = influxql_into_check_plan(plan->with->into, &keys)) != ERR_OK)
        return err;
    if (plan->period_key != NULL)
        return influxql_by_period_new(plan, &select->work);
    return plan->raw ? influxql_rows_new(plan, &select->work)
                     : influxql_groups_new(plan, &select->work);
}

/* Complete a plan that has its groups and begin its work, unless it has to run in parts. */
static enum err end_plan(struct select *select)
{
    const struct influxql_wide *wide = &select->wide;
    const struct influxql_key *matched = wide->keys != NULL ? wide->matched : select->keys.keys;
    uint32_t count = wide->keys != NULL ? wide->count : select->keys.count;
    enum err err = influxql_plan_refuse(&select->plan, influxql_types_check_groups(&select->keys));

    if (err != ERR_OK)
        return err;
    if (wide->part_size > 0 || select->keys.has_parts)
        select->parts =
            (struct influxql_parts){.keys = &select->keys,
                                    .matched = matched,
                                    .count = count,
                                    .size = wide->part_size > 0 ? wide->part_size : count};
    else
        err = influxql_columns_plan_some(&select->keys, matched, count, true);
    if (err == ERR_OK && wide->keys == NULL)
        influxql_unknown_warn_of_fields(&select->keys);
    if (err == ERR_OK)
        err = take_search(select);
    if (err == ERR_OK)
        err = influxql_plan_merge_tables(&select->plan);
    if (err != ERR_OK || select->parts.keys != NULL)
        return err;
    err = begin_work(select, &select->plan);
    influxql_keys_fini(&select->keys);
    return err;
}

/* ---- Parts and wide SELECTs ------------------------------------------------------------------ */

static void end_work(struct select *select, struct job_env *env)
{
    if (select->work != NULL)
        select->work->free(select->work, env);
    select->work = NULL;
    if (select->part.arena.memory != NULL)
        arena_fini(&select->part.arena);
}

static enum err begin_part(struct select *select, struct job_env *env)
{
    struct influxql_plan *part = &select->part;
    enum err err;

    *part = select->plan;
    part->arena = (struct arena){.memory = &env->memory, .what = select->plan.arena.what};
    err = influxql_parts_plan(&select->parts, part);
    return err == ERR_OK && part->term_count > 0 ? begin_work(select, part) : err;
}

static enum err step_parts(struct select *select, struct job_env *env, enum job_next *ret_next)
{
    enum err err;

    if (select->work == NULL) {
        *ret_next = influxql_parts_are_left(&select->parts) ? JOB_MORE : JOB_DONE;
        end_work(select, env);
        return *ret_next == JOB_MORE ? begin_part(select, env) : ERR_OK;
    }
    err = select->work->step(select->work, env, ret_next);
    if (err == ERR_OK && *ret_next == JOB_DONE) {
        end_work(select, env);
        *ret_next = JOB_MORE;
    }
    return err;
}

static enum err send_request(struct select *select, struct job_env *env, enum job_next *ret_next)
{
    env->requests = &select->request;
    env->request_count = 1;
    *ret_next = JOB_REQUEST;
    return ERR_OK;
}

static enum err step_narrowing(struct select *select, struct job_env *env, enum job_next *ret_next)
{
    enum err err = err_restore(&select->request.outcome);

    if (err != ERR_OK)
        return err;
    influxql_wide_take(&select->wide, &select->request.columns);
    job_request_clear(env, &select->request);
    err = influxql_wide_query(&select->wide, &select->request.query);
    if (err == ERR_OK)
        return send_request(select, env, ret_next);
    if (err != ERR_END)
        return err;
    influxql_wide_narrow(&select->wide);
    err = end_plan(select);
    *ret_next = select->work != NULL || select->parts.keys != NULL ? JOB_MORE : JOB_DONE;
    return err;
}

/* Plan a SELECT whose tags are known, unless it turns out to be wide. */
static enum err plan_tables(struct select *select)
{
    enum err err = influxql_keys_group(&select->keys);

    if (err == ERR_OK)
        err = influxql_wide_init(&select->wide, &select->keys);
    if (err != ERR_OK || select->wide.keys == NULL)
        return err == ERR_OK ? end_plan(select) : err;
    influxql_unknown_warn_of_fields(&select->keys);
    err = take_search(select);
    select->request.outcome.code = ERR_OK;
    return err == ERR_OK && select->wide.part_size > 0 ? end_plan(select) : err;
}

/* ---- The job --------------------------------------------------------------------------------- */

static enum err step_subquery(struct select *select, enum job_next *ret_next)
{
    enum err err;

    if (select->work != NULL)
        return influxql_subquery_serve(select->subquery, select->work, ret_next);
    err = influxql_subquery_step(select->subquery, ret_next);
    if (err == ERR_OK && *ret_next == JOB_DONE)
        err = influxql_keys_group(&select->keys);
    if (err == ERR_OK && *ret_next == JOB_DONE)
        err = end_plan(select);
    if (select->work != NULL)
        *ret_next = JOB_MORE;
    return err;
}

/* Take the tags that were listed. If those of all tables are too many, list them table by table. */
static enum err take_tags(struct select *select, struct job_env *env)
{
    struct job_request *request = &select->request;
    enum err err = ERR_OK;

    if (request->query.table[0] != '\0') {
        err = err_restore(&request->outcome);
        if (err == ERR_OK)
            err = influxql_keys_add_tags(&select->keys, &request->columns);
    } else if (request->outcome.code == ERR_OK) {
        err = influxql_tables_add_tags(&select->keys, &request->columns);
        select->tables_left = 0;
    }
    job_request_clear(env, request);
    return err;
}

/* Make the next query that the plan needs: for tags, and then for the tables that have matching
 * series. Returns false if there is none. */
static bool next_query(struct select *select)
{
    struct query *query = &select->request.query;
    const struct job_table *table;
    bool of_all;

    if (select->tables_left == 0) {
        select->has_searched = influxql_tables_search(&select->plan, query);
        return select->has_searched;
    }
    of_all = query->about != QUERY_LABELS && influxql_tables_are_many(&select->plan);
    table = select->plan.tables[of_all ? 0 : --select->tables_left];
    *query = (struct query){.database = table->database,
                            .table = of_all ? "" : table->name,
                            .from_ns = INT64_MIN,
                            .to_ns = INT64_MAX,
                            .about = QUERY_LABELS};
    return true;
}

static enum err step_siblings(struct select *select, struct job_env *env, enum job_next *ret_next)
{
    enum err err = influxql_siblings_step(&select->siblings, &select->request);

    *ret_next = JOB_MORE;
    return err == ERR_OK && select->siblings.count > 0 ? send_request(select, env, ret_next) : err;
}

/* Check the tags of one more table of a join, before its work begins. */
static enum err step_join(struct select *select, struct job_env *env, enum job_next *ret_next)
{
    struct job_request *request = &select->request;
    enum err err = select->checks_join ? err_restore(&request->outcome) : ERR_OK;

    *ret_next = JOB_MORE;
    if (select->checks_join && err == ERR_OK)
        err = influxql_join_check_tags(&select->plan, select->joins_checked, &request->columns);
    job_request_clear(env, request);
    select->checks_join =
        !select->checks_join &&
        influxql_join_lists_tags(&select->plan, select->joins_checked, &request->query);
    select->joins_checked += !select->checks_join;
    return select->checks_join ? send_request(select, env, ret_next) : err;
}

static enum err advance(struct select *select, struct job_env *env, enum job_next *ret_next)
{
    enum err err;

    if (select->siblings.count > 0)
        return step_siblings(select, env, ret_next);
    if (select->subquery != NULL)
        return step_subquery(select, ret_next);
    if (select->parts.keys != NULL)
        return step_parts(select, env, ret_next);
    if (select->plan.joined_name != NULL && select->joins_checked < select->plan.table_count)
        return step_join(select, env, ret_next);
    if (select->work != NULL)
        return select->work->step(select->work, env, ret_next);
    if (select->wide.keys != NULL)
        return step_narrowing(select, env, ret_next);
    err = select->request.query.about == QUERY_LABELS ? take_tags(select, env) : ERR_OK;
    if (err == ERR_OK && !select->has_searched && next_query(select))
        return send_request(select, env, ret_next);
    if (err == ERR_OK)
        err = plan_tables(select);
    *ret_next = select->work != NULL || select->wide.keys != NULL || select->parts.keys != NULL
                    ? JOB_MORE
                    : JOB_DONE;
    return err;
}

static enum err step(struct job *job, struct job_env *env, enum job_next *ret_next)
{
    struct select *select = (struct select *)job;
    enum err err = advance(select, env, ret_next);

    return err == ERR_OK ? err_restore(&select->failure) : err;
}

static bool is_brief(const struct job *job)
{
    const struct select *select = (const struct select *)job;

    if (select->subquery != NULL && !influxql_subquery_is_brief(select->subquery))
        return false;
    if (select->work != NULL)
        return job_is_brief(select->work);
    return select->plan.with->is_simple && select->request.columns.rows <= JOB_BRIEF_NAMES;
}

static bool owns_snapshot(const struct influxql_plan *plan)
{
    return plan->outer == NULL && !plan->with->shares_snapshot;
}

static void free_job(struct job *job, struct job_env *env)
{
    struct select *select = (struct select *)job;

    end_work(select, env);
    if (owns_snapshot(&select->plan))
        job_end_snapshot(env);
    influxql_subquery_free(select->subquery);
    job_request_clear(env, &select->request);
    influxql_keys_fini(&select->keys);
    influxql_from_fini(&select->from, env);
    job_memory_free(&env->memory, select->query_memory);
    arena_fini(&select->plan.arena);
    job_memory_free(&env->memory, select);
}

enum err influxql_select_new_inner(const struct influxql_job *with,
                                   const struct influxql_clauses *clauses,
                                   const struct influxql_plan *outer, struct job **ret_job)
{
    struct job_memory *memory = &with->env->memory;
    struct select *select = job_memory_take(memory, 1, sizeof *select, "the plan");
    enum err err;

    if (select == NULL)
        return memory->refused;
    select->job = (struct job){.step = step, .free = free_job, .is_brief = is_brief};
    select->plan = (struct influxql_plan){.with = with,
                                          .clauses = clauses,
                                          .outer = outer,
                                          .failure = &select->failure,
                                          .query_memory = &select->query_memory,
                                          .arena = {.memory = memory, .what = "the plan"}};
    select->keys.plan = &select->plan;
    if (owns_snapshot(&select->plan))
        job_begin_snapshot(with->env);
    err = begin_plan(select);
    if (err != ERR_OK) {
        free_job(&select->job, with->env);
        return err;
    }
    *ret_job = &select->job;
    return ERR_OK;
}

const struct influxql_plan *influxql_select_plan(const struct job *job)
{
    const struct select *select = (const struct select *)job;

    return select->work != NULL ? &select->plan : NULL;
}

enum err influxql_select_new(const struct influxql_job *with, struct job **ret_job)
{
    return influxql_select_new_inner(with, &with->statement->clauses, NULL, ret_job);
}
