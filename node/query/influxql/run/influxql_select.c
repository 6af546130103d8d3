/*
 * influxql_select.c - the job of a SELECT, which builds the plan and then runs a job that executes
 * it.
 *
 *     check --> tables --> their tags, if needed --> groups, columns --> influxql_rows.c
 *                                                                   '--> influxql_groups.c
 *
 * Thread   The job's.
 */
#include "node/query/influxql/run/influxql_run.h"

#include "node/query/influxql/plan/influxql_columns.h"
#include "node/query/influxql/plan/influxql_from.h"
#include "node/query/influxql/plan/influxql_tables.h"
#include "node/query/influxql/plan/influxql_unknown.h"
#include "node/query/influxql/run/influxql_subquery.h"
#include "storage/base/check.h"

struct select {
    struct job job;
    struct influxql_plan plan;
    void *query_memory;
    struct influxql_from from;
    struct influxql_keys keys;
    bool lists_tags;      /* The plan depends on which tags the tables have. */
    uint32_t tables_left; /* The tables whose tags remain to be listed. */
    bool has_searched;    /* `request` is for the tables that have matching series. */
    struct job_request request;
    struct influxql_subquery *subquery; /* Owned. NULL if the sources are tables. */
    struct job *work; /* Owned: the job that executes the plan. NULL during planning. */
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
    if (plan->to_ns == INT64_MAX && plan->windows.every_ns > 0 && !has_end(&plan->where))
        plan->to_ns = plan->with->env->now_ns + 1;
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
    plan->tables = select->from.tables;
    plan->table_count = plan->from_ns < plan->to_ns ? select->from.count : 0;
    err = influxql_keys_add_fields(&select->keys);
    select->lists_tags = influxql_keys_want_tags(&select->keys);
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
static bool is_export(const struct select *select)
{
    const struct influxql_plan *plan = &select->plan;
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

    plan->has_places = plan->with->has_places && is_export(select) && influxql_place_suffices(plan);
    if (place == NULL)
        announce_shape(plan);
    else if (!plan->has_places || place->shape != influxql_place_shape(plan))
        return err_set(
            ERR_INVALID,
            "the response was interrupted, and cannot be resumed because its columns have "
            "changed meanwhile: run the statement again, and name the columns instead of *");
    return ERR_OK;
}

static enum err end_plan(struct select *select)
{
    struct influxql_plan *plan = &select->plan;
    enum err err = influxql_keys_group(&select->keys);

    if (err == ERR_OK)
        err = influxql_columns_plan(&select->keys);
    if (err == ERR_OK && select->subquery == NULL)
        influxql_unknown_warn_of_fields(&select->keys);
    if (err == ERR_OK && select->lists_tags && is_export(select))
        err = influxql_keys_keep_tags(&select->keys);
    influxql_keys_fini(&select->keys);
    if (err == ERR_OK && select->has_searched && select->request.outcome.code == ERR_OK)
        err = influxql_tables_keep(plan, &select->request);
    job_request_clear(plan->with->env, &select->request);
    if (err == ERR_OK)
        err = influxql_plan_merge_tables(plan);
    if (err == ERR_OK)
        err = begin_response(select);
    if (err != ERR_OK || plan->term_count == 0 || plan->table_count == 0)
        return err;
    if (is_export(select))
        job_end_snapshot(plan->with->env);
    return plan->raw ? influxql_rows_new(plan, &select->work)
                     : influxql_groups_new(plan, &select->work);
}

static enum err step_subquery(struct select *select, enum job_next *ret_next)
{
    enum err err;

    if (select->work != NULL)
        return influxql_subquery_serve(select->subquery, select->work, ret_next);
    err = influxql_subquery_step(select->subquery, ret_next);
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

static enum err step(struct job *job, struct job_env *env, enum job_next *ret_next)
{
    struct select *select = (struct select *)job;
    enum err err;

    if (select->subquery != NULL)
        return step_subquery(select, ret_next);
    if (select->work != NULL)
        return select->work->step(select->work, env, ret_next);
    err = select->request.query.about == QUERY_LABELS ? take_tags(select, env) : ERR_OK;
    if (err == ERR_OK && !select->has_searched && next_query(select)) {
        env->requests = &select->request;
        env->request_count = 1;
        *ret_next = JOB_REQUEST;
        return ERR_OK;
    }
    if (err == ERR_OK)
        err = end_plan(select);
    *ret_next = select->work != NULL ? JOB_MORE : JOB_DONE;
    return err;
}

static bool is_brief(const struct job *job)
{
    const struct select *select = (const struct select *)job;

    if (select->subquery != NULL)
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

    if (select->work != NULL)
        select->work->free(select->work, env);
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
