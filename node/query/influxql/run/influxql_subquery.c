#include "node/query/influxql/run/influxql_subquery.h"

#include <stdlib.h>

#include "node/query/core/held_rows.h"
#include "node/query/influxql/plan/influxql_call.h"
#include "node/query/influxql/plan/influxql_periods.h"
#include "node/query/influxql/plan/influxql_pushdown.h"
#include "node/query/influxql/run/influxql_run.h"
#include "storage/base/check.h"
#include "storage/codec/column_string.h"

enum {
    PREVIEW_STEPS_MAX = 64,
    /* Groups with several series mostly show in a short list, which saves listing all series. */
    SHORT_LIST = 4096,
    BRIEF_CELLS = 4096, /* A brief step compresses or scans at most so many. */
    SERIES_CELLS = 32,  /* A series counts as so many. */
};

static const char WHAT[] = "a subquery";

enum way {
    UNDECIDED,  /* The first inner SELECT is being planned. */
    LISTING,    /* Its series have been requested, to decide about a pushdown. */
    PUSHING,    /* Shards compute the outer requests. */
    MAY_STREAM, /* The rows are kept until they are many. */
    STREAMING,
    KEEPING,
};

struct influxql_subquery {
    /* It comes first, so that the form can cast it to this struct. */
    struct influxql_response response;
    struct influxql_keys *keys;
    struct influxql_plan *plan; /* The outer plan. Its arena holds the names and tables. */
    struct influxql_job with;   /* The context of the inner SELECTs. */
    enum way way;
    struct held_rows *rows; /* Owned. NULL until the inner SELECTs run. */
    uint64_t cells;         /* How many it has been given. */
    struct err_note error;  /* The first error in a callback of the form. */

    /* All tables have the same fields. A type is 0 until there is a value. */
    struct job_field fields[HELD_ROWS_FIELDS_MAX];
    uint32_t field_count;
    /* A column has changed to a wider type. The rest of this pass only looks at the types. */
    bool widened;
    struct job_table *tables; /* Owned. Several subqueries may yield the same name. */
    uint32_t table_count;
    bool has_raw_rows; /* One of the inner SELECTs has written rows without aggregates. */
    bool is_shown;     /* The outer plan has the tables, so a further pass adds none. */

    const struct influxql_source *next;
    struct influxql_clauses clauses;
    struct job *inner;       /* Owned. NULL between two subqueries. */
    uint32_t *field_of;      /* The field of each of its columns. NULL before its first series. */
    bool repeats_name;       /* Two of its columns are the same field. */
    const uint32_t *origins; /* Borrowed: the series of the rows that it writes. It may be NULL. */

    struct job_request *requests; /* Borrowed: the outer job's requests. */
    uint32_t requests_left;       /* Those of them that remain to be served. */
    bool is_rerunning;            /* The next of them waits for another pass. */
    struct job_request request;   /* The subquery's own request to the shards. */
    bool is_forwarded;            /* That request stands for the next of the outer job. */
    struct bytes program;         /* Its computed columns. */
};

bool influxql_subquery_has_several_tables(const struct influxql_source *source)
{
    while (source->next == NULL && source->subquery != NULL)
        source = source->subquery->sources;
    return source->next != NULL || source->table->kind != INFLUXQL_NAME;
}

/* Whether these fields of a SELECT have only functions to which the order of rows with equal
 * timestamps makes no difference. A name outside a function would show which row was selected. */
static bool takes_any_order(const struct influxql_expr *expr, bool is_argument)
{
    static const char *const ordered[] = {"distinct", "mode", "sample", "top", "bottom"};

    for (; expr != NULL; expr = expr->next) {
        bool is_call = expr->kind == INFLUXQL_CALL && influxql_call_arith(expr) == ARITH_OP_END;
        bool is_innermost =
            is_call && (expr->first->kind != INFLUXQL_CALL || strcmp(expr->text, "count") == 0);

        if (!is_argument && (expr->kind == INFLUXQL_NAME || influxql_check_is_wild(expr)))
            return false;
        for (size_t i = 0; is_call && !is_argument && i < sizeof ordered / sizeof *ordered; i++) {
            if (strcmp(expr->text, ordered[i]) == 0)
                return false;
        }
        if (!takes_any_order(expr->first, is_argument || is_innermost))
            return false;
    }
    return true;
}

/* Whether these fields of a SELECT have a function that compares the rows of each series. */
static bool follows_series(const struct influxql_expr *expr, bool is_raw)
{
    for (; expr != NULL; expr = expr->next) {
        bool is_call = expr->kind == INFLUXQL_CALL && influxql_call_arith(expr) == ARITH_OP_END;

        if (is_call && is_raw && strcmp(expr->text, "row") != 0 && strcmp(expr->text, "stale") != 0)
            return true;
        if (is_call && (strcmp(expr->text, "integral") == 0 || strcmp(expr->text, "increase") == 0))
            return true;
        if (follows_series(expr->first, is_raw))
            return true;
    }
    return false;
}

bool influxql_subquery_keeps_series(const struct influxql_plan *inner)
{
    for (; inner->raw && inner->outer != NULL; inner = inner->outer) {
        if (follows_series(inner->outer->clauses->fields, inner->outer->raw))
            return true;
    }
    return false;
}

/* ---- Previews ------------------------------------------------------------------------------- */

/* The query that a request of the outer SELECT stands for. The first inner window may begin before
 * the requested range, and still counts. */
static struct query query_of(const struct influxql_plan *plan, const struct job_request *request)
{
    struct query query = request->query;

    if (query.from_ns <= plan->from_ns)
        query.from_ns =
            plan->windows.every_ns > 0 ? windows_start(&plan->windows, query.from_ns) : INT64_MIN;
    return query;
}

typedef enum err (*request_cb)(struct influxql_subquery *sub, struct query *query);

/* Run a plan as if its table had no rows, so that it writes nothing. */
static enum err visit_requests(struct influxql_subquery *sub, const struct influxql_plan *plan,
                               request_cb visit)
{
    struct job_env *env = sub->with.env;
    struct job_request *requests = env->requests;
    uint32_t request_count = env->request_count;
    enum job_next next = JOB_MORE;
    struct job *job = NULL;
    enum err err = influxql_groups_new(plan, &job);

    for (uint32_t steps = 0; err == ERR_OK && next != JOB_DONE; steps++) {
        err = steps < PREVIEW_STEPS_MAX ? job->step(job, env, &next) : ERR_END;
        for (uint32_t i = 0; err == ERR_OK && next == JOB_REQUEST && i < env->request_count; i++) {
            struct query query = query_of(plan, &env->requests[i]);

            err = query.agg == QUERY_RAW ? ERR_END : visit(sub, &query);
        }
    }
    if (job != NULL)
        job->free(job, env);
    env->requests = requests;
    env->request_count = request_count;
    return err;
}

/* Sort fields for a plan. A field without values counts as a float. */
static void settle_fields(struct job_field *fields, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        if (fields[i].type == 0)
            fields[i].type = FIELD_FLOAT;
    }
    qsort(fields, count, sizeof *fields, job_field_compare);
}

/* Plan the outer SELECT for the only table as it is so far, and visit each request. Returns whether
 * all are aggregates that `visit` accepts. An error is left for the real plan to report. */
static bool preview(struct influxql_subquery *sub, request_cb visit)
{
    struct influxql_plan plan = *sub->plan;
    struct influxql_keys keys = {.plan = &plan};
    struct job_table table = sub->tables[0];
    const struct job_table *tables = &table;
    struct job_field *fields;
    void *query_memory = NULL;
    enum err err = ERR_OK;

    plan.arena = (struct arena){.memory = plan.arena.memory, .what = WHAT};
    plan.query_memory = &query_memory;
    plan.tables = &tables;
    plan.table_count = 1;
    table.field_count = sub->field_count;
    table.fields = fields = arena_take(&plan.arena, sub->field_count, sizeof *fields);
    if (fields == NULL)
        return false;
    settle_fields(memcpy(fields, sub->fields, sub->field_count * sizeof *fields), sub->field_count);
    for (uint32_t i = 0; i < sub->keys->count && err == ERR_OK; i++)
        err = influxql_keys_add_tag(&keys, slice_from_text(sub->keys->keys[i].name));
    if (err == ERR_OK)
        err = influxql_keys_add_fields(&keys);
    if (err == ERR_OK)
        err = influxql_keys_group(&keys);
    if (err == ERR_OK)
        err = influxql_columns_plan(&keys);
    if (err == ERR_OK)
        err = influxql_plan_merge_tables(&plan);
    if (err == ERR_OK)
        err = plan.term_count > 0 ? visit_requests(sub, &plan, visit) : ERR_END;
    influxql_keys_fini(&keys);
    job_memory_free(plan.arena.memory, query_memory);
    arena_fini(&plan.arena);
    return err == ERR_OK;
}

static enum err expect_request(struct influxql_subquery *sub, struct query *query)
{
    return held_rows_expect(sub->rows, query);
}

/* The requests for calendar windows depend on the results, so a preview cannot tell them. */
static void try_streaming(struct influxql_subquery *sub)
{
    bool streams =
        sub->plan->windows.months == 0 && !sub->repeats_name && preview(sub, expect_request);

    held_rows_stream(sub->rows, streams);
    sub->way = streams ? STREAMING : KEEPING;
}

/* ---- The inner response ---------------------------------------------------------------------- */

static enum err find_field(struct influxql_subquery *sub, const char *name, uint32_t *at)
{
    struct arena *arena = &sub->plan->arena;

    for (*at = 0; *at < sub->field_count; ++*at) {
        if (strcmp(sub->fields[*at].name, name) == 0)
            return ERR_OK;
    }
    if (sub->field_count == HELD_ROWS_FIELDS_MAX)
        return err_set(ERR_LIMIT,
                       "the subqueries exceed the limit of %d columns: name the fields, or "
                       "select fewer series or less time in WHERE",
                       HELD_ROWS_FIELDS_MAX);
    sub->fields[sub->field_count++].name = arena_copy(arena, (struct slice){name, strlen(name)});
    return sub->fields[*at].name == NULL ? arena->memory->refused : ERR_OK;
}

/* All series of a SELECT have the same columns and tags. */
static enum err add_names(struct influxql_subquery *sub, const struct influxql_series *series,
                          uint32_t column_count)
{
    struct arena *arena = &sub->plan->arena;
    bool is_taken[HELD_ROWS_FIELDS_MAX] = {false};
    enum err err = ERR_OK;

    sub->field_of = arena_take(arena, column_count, sizeof *sub->field_of);
    if (sub->field_of == NULL)
        return arena->memory->refused;
    sub->repeats_name = false;
    for (uint32_t i = 1; i < column_count; i++) {
        err = find_field(sub, series->columns[i], &sub->field_of[i]);
        if (err != ERR_OK)
            return err;
        sub->repeats_name |= is_taken[sub->field_of[i]];
        is_taken[sub->field_of[i]] = true;
    }
    for (uint32_t i = 0; i < series->tag_count && err == ERR_OK; i++)
        err = influxql_keys_add_tag(sub->keys, series->tags[i].name);
    if (err == ERR_OK && sub->keys->count > QUERY_TAGS_MAX)
        return err_set(
            ERR_LIMIT,
            "the subqueries exceed the limit of %d tags: list the ones you need in GROUP BY",
            QUERY_TAGS_MAX);
    return err;
}

static enum err add_table(struct influxql_subquery *sub, struct slice name)
{
    const char *last = sub->table_count > 0 ? sub->tables[sub->table_count - 1].name : "";
    struct arena *arena = &sub->plan->arena;
    struct job_table *table;

    if (sub->is_shown || slice_equal(name, (struct slice){last, strlen(last)}))
        return ERR_OK;
    table =
        job_memory_resize(arena->memory, sub->tables, sub->table_count + 1, sizeof *table, WHAT);
    if (table == NULL)
        return arena->memory->refused;
    sub->tables = table;
    table += sub->table_count++;
    *table = (struct job_table){HELD_ROWS_DATABASE, arena_copy(arena, name), sub->fields, 0};
    return table->name == NULL ? arena->memory->refused : ERR_OK;
}

static void take_series(struct influxql_response *response, const struct influxql_series *series)
{
    struct influxql_subquery *sub = (struct influxql_subquery *)response;
    enum err err;

    if (sub->error.code != ERR_OK)
        return;
    sub->cells += SERIES_CELLS;
    sub->has_raw_rows |= influxql_select_plan(sub->inner)->raw;
    err = sub->field_of == NULL ? add_names(sub, series, response->column_count) : ERR_OK;
    if (err == ERR_OK)
        err = add_table(sub, series->name);
    if (err == ERR_OK)
        err = held_rows_series(sub->rows, series->name, series->tags, series->tag_count);
    if (err != ERR_OK)
        err_save(&sub->error, err);
}

/* The type of a numeric column that holds its earlier values and one of `other` type. */
static unsigned wider_type(unsigned type, unsigned other, uint64_t bits)
{
    if (type == FIELD_FLOAT || other == FIELD_FLOAT)
        return FIELD_FLOAT;
    if (other == type || bits <= INT64_MAX)
        return type;
    return type == FIELD_UINT ? FIELD_INT : FIELD_FLOAT;
}

/* Cast a value to the type of its field, or widen that type. */
static enum err cast_value(struct influxql_subquery *sub, struct job_field *field, unsigned type,
                           uint64_t *bits)
{
    unsigned to = field->type != 0 ? field->type : type;

    if (field_type_is_number(to) && field_type_is_number(type))
        to = wider_type(to, type, *bits);
    else if (type != to)
        return err_set(ERR_INVALID,
                       "the column %.100s of a subquery is both %s and %s: cast it, or rename one",
                       field->name, field_type_name(to), field_type_name(type));
    if (type != to && sub->with.into != NULL &&
        points_cast(to, type, points_cast(type, to, *bits)) != *bits)
        return err_set(
            ERR_INVALID,
            "a value in the column %.100s of a subquery would be rounded, because others "
            "have the type %s: copy each source alone",
            field->name, field_type_name(to));
    sub->widened |= field->type != 0 && field->type != to;
    field->type = to;
    *bits = points_cast(type, to, *bits);
    return ERR_OK;
}

/* Add `count` values from row `first` on. Only a run of unsigned numbers can mix types. */
static enum err add_column(struct influxql_subquery *sub, struct job_field *field,
                           const struct points *values, uint32_t first, uint32_t count)
{
    uint64_t bits[HELD_ROWS_RUN_MAX];
    uint8_t present[HELD_ROWS_RUN_MAX], codes = 0;
    struct points column = {values->type, bits, present, values->text};
    enum err err = ERR_OK;

    for (uint32_t row = 0; row < count; row++) {
        codes |= values->present[first + row];
        present[row] = values->present[first + row] != 0;
    }
    if (codes == 0)
        return ERR_OK;
    memcpy(bits, values->bits + first, count * sizeof *bits);
    points_clear_nulls(&column, count);
    if (codes > 1 || field->type != values->type) {
        for (uint32_t row = 0; row < count && err == ERR_OK; row++) {
            if (present[row])
                err =
                    cast_value(sub, field, points_type(values->type, values->present[first + row]),
                               &bits[row]);
        }
        column.type = field->type;
    }
    return err != ERR_OK || sub->widened ? err : held_rows_column(sub->rows, field->name, &column);
}

/* How many rows from `first` on make up a run within the limits of held_rows.h. */
static uint32_t count_rows(const struct influxql_subquery *sub, const struct influxql_run *run,
                           uint32_t first)
{
    uint32_t columns = sub->response.column_count, count = run->count - first;
    uint32_t most = sub->repeats_name ? 1 : HELD_ROWS_RUN_CELLS / columns;
    uint64_t text_size;

    most = most > HELD_ROWS_RUN_MAX ? HELD_ROWS_RUN_MAX : most > 0 ? most : 1;
    for (count = count < most ? count : most; count > 1; count /= 2) {
        text_size = 0;
        for (uint32_t i = 1; i < columns; i++) {
            const struct points *values = &run->values[run->terms[i - 1]];

            for (uint32_t row = first; values->type == FIELD_STRING && row < first + count; row++)
                text_size += values->present[row] ? column_string_size(values->bits[row]) : 0;
        }
        if (text_size <= HELD_ROWS_RUN_TEXT)
            break;
    }
    return count;
}

static uint32_t take_run(struct influxql_response *response, const struct influxql_run *run,
                         uint32_t first)
{
    struct influxql_subquery *sub = (struct influxql_subquery *)response;
    uint32_t count = count_rows(sub, run, first);
    enum err err = ERR_OK;

    if (sub->error.code != ERR_OK)
        return run->count;
    sub->cells += (uint64_t)count * response->column_count;
    if (sub->way == MAY_STREAM && !sub->widened && held_rows_are_many(sub->rows))
        try_streaming(sub);
    if (!sub->widened)
        err = held_rows_run(sub->rows, run->times_ns + first,
                            sub->origins != NULL ? sub->origins + first : NULL, count);
    for (uint32_t i = 1; i < response->column_count && err == ERR_OK; i++)
        err = add_column(sub, &sub->fields[sub->field_of[i]], &run->values[run->terms[i - 1]],
                         first, count);
    if (err != ERR_OK)
        err_save(&sub->error, err);
    return first + count;
}

void influxql_subquery_set_origins(const struct influxql_plan *inner, const uint32_t *origins)
{
    CHECK(inner->outer != NULL);
    ((struct influxql_subquery *)inner->with->response)->origins = origins;
}

/* A SELECT writes only runs, and never ends its result or the response. */
static const struct influxql_form form = {.series = take_series, .run = take_run};

/* ---- Inner SELECTs ------------------------------------------------------------------------- */

static enum err begin_inner(struct influxql_subquery *sub)
{
    const struct influxql_clauses *outer = sub->plan->clauses;
    struct influxql_clauses *inner = &sub->clauses;
    enum err err;

    *inner = *sub->next->subquery;
    sub->next = sub->next->next;
    sub->origins = NULL;
    sub->field_of = NULL;
    if (inner->has_order && inner->descending != outer->descending)
        return err_set(ERR_INVALID,
                       "subqueries must be ordered in the same direction as the query itself");
    inner->descending = outer->descending;
    for (const struct influxql_expr *at = outer->groups; at != NULL; at = at->next) {
        struct influxql_expr *copy;

        if (at->kind != INFLUXQL_NAME || influxql_periods_have_column(inner, at->text))
            continue;
        copy = arena_take(&sub->plan->arena, 1, sizeof *copy);
        if (copy == NULL)
            return sub->plan->arena.memory->refused;
        *copy = *at;
        copy->next = inner->groups;
        inner->groups = copy;
    }
    err = influxql_select_new_inner(&sub->with, inner, sub->plan, &sub->inner);
    /* Empty windows must not become rows. This is set only now, because the check refuses
     * fill(none) without a function. */
    if (inner->fill == INFLUXQL_FILL_NULL)
        inner->fill = INFLUXQL_FILL_NONE;
    return err;
}

static void end_inner(struct influxql_subquery *sub)
{
    if (sub->inner != NULL)
        sub->inner->free(sub->inner, sub->with.env);
    sub->inner = NULL;
}

/* Run the subqueries from the start, since rows cannot change their types or come back from an
 * aggregate. A column goes from unsigned to integer to float and never back, and KEEPING is final,
 * so this ends. */
static void restart(struct influxql_subquery *sub, enum way way)
{
    end_inner(sub);
    held_rows_free(sub->rows);
    sub->rows = NULL;
    sub->way = way;
    sub->widened = false;
    sub->error.code = ERR_OK;
    sub->table_count = sub->is_shown ? sub->table_count : 0;
    sub->next = sub->plan->clauses->sources;
}

/* Try again in a plainer way, if that can overcome an error. While rows stream, their aggregates
 * may be too large, or expect another type. Rows that come by series keep a key for each. */
static enum err fall_back(struct influxql_subquery *sub, enum err err)
{
    if (sub->way == STREAMING && (err == ERR_LIMIT || err == ERR_INVALID)) {
        restart(sub, KEEPING);
        return ERR_OK;
    }
    if (err != ERR_LIMIT || !sub->plan->takes_any_order || !sub->has_raw_rows)
        return err;
    sub->plan->takes_any_order = false;
    restart(sub, sub->way);
    return ERR_OK;
}

/* Step the inner SELECTs. With JOB_DONE, sub->rows can be queried. */
static enum err run_inner(struct influxql_subquery *sub, enum job_next *ret_next)
{
    enum err err = ERR_OK;

    *ret_next = JOB_MORE;
    if (sub->rows == NULL)
        err = held_rows_new(sub->plan->arena.memory, sub->plan->clauses->descending, &sub->rows);
    if (err != ERR_OK || sub->inner == NULL)
        return err == ERR_OK ? begin_inner(sub) : err;
    err = sub->inner->step(sub->inner, sub->with.env, ret_next);
    if (sub->error.code != ERR_OK) {
        err = err_restore(&sub->error);
    } else if (err == ERR_OK) {
        if (*ret_next != JOB_DONE)
            return ERR_OK;
        end_inner(sub);
        if (sub->next == NULL && !sub->widened)
            err = held_rows_end(sub->rows);
    }
    if (err == ERR_OK && sub->next == NULL && !sub->widened)
        return ERR_OK;
    *ret_next = JOB_MORE;
    if (err != ERR_OK)
        return fall_back(sub, err);
    if (sub->next == NULL)
        restart(sub, sub->way == STREAMING ? MAY_STREAM : sub->way);
    return ERR_OK;
}

/* ---- Pushdown ------------------------------------------------------------------------------- */

static bool has_wildcard(const struct influxql_expr *expr)
{
    for (; expr != NULL; expr = expr->next) {
        if (influxql_check_is_wild(expr) || has_wildcard(expr->first))
            return true;
    }
    return false;
}

/* A column without values counts as a float, and a pushdown cannot know which have none. That shows
 * if a wildcard chooses columns by their types, or if a number fills a column beside others. */
static bool depends_on_values(const struct influxql_plan *outer, const struct influxql_plan *inner)
{
    bool fills = outer->clauses->fill == INFLUXQL_FILL_NUMBER && inner->term_count > 1;

    for (uint32_t i = 0; i < inner->term_count; i++) {
        unsigned type = inner->formula.terms[inner->terms[i]].type;

        if (field_type_is_number(type) ? type != FIELD_FLOAT && fills
                                       : type != 0 && has_wildcard(outer->clauses->fields))
            return true;
    }
    return false;
}

/* Take the table, the tags and the fields from the inner plan instead of its rows. */
static enum err add_planned(struct influxql_subquery *sub, const struct influxql_plan *inner)
{
    struct tag tags[QUERY_TAGS_MAX];
    struct influxql_series series = {slice_from_text(inner->tables[0]->name), tags,
                                     inner->group_count, inner->columns};
    enum err err;

    for (uint32_t i = 0; i < inner->group_count; i++)
        tags[i] = (struct tag){.name = slice_from_text(inner->groups[i])};
    err = add_names(sub, &series, inner->term_count + 1);
    for (uint32_t i = 0; i < inner->term_count && err == ERR_OK; i++)
        sub->fields[sub->field_of[i + 1]].type = inner->formula.terms[inner->terms[i]].type;
    return err == ERR_OK ? add_table(sub, series.name) : err;
}

static void forget_planned(struct influxql_subquery *sub)
{
    memset(sub->fields, 0, sub->field_count * sizeof *sub->fields);
    sub->field_count = sub->table_count = 0;
    sub->field_of = NULL;
    influxql_keys_fini(sub->keys);
    sub->way = MAY_STREAM;
}

static enum err push_down(struct influxql_subquery *sub, struct query *query)
{
    return influxql_pushdown_query(influxql_select_plan(sub->inner), &sub->program, query);
}

static enum job_next send_request(struct influxql_subquery *sub)
{
    sub->request.outcome.code = ERR_OK;
    sub->with.env->requests = &sub->request;
    sub->with.env->request_count = 1;
    return JOB_REQUEST;
}

/* Choose the way, once the inner SELECT is planned. */
static enum err try_pushdown(struct influxql_subquery *sub, const struct influxql_plan *inner,
                             enum job_next *ret_next)
{
    struct query *query = &sub->request.query;
    enum err err;

    if (!influxql_pushdown_applies(inner) || depends_on_values(sub->plan, inner) ||
        add_planned(sub, inner) != ERR_OK || !preview(sub, push_down)) {
        forget_planned(sub);
        return ERR_OK;
    }
    sub->way = influxql_pushdown_needs_series(inner) ? LISTING : PUSHING;
    if (sub->way == PUSHING)
        return ERR_OK;
    err = influxql_plan_query(inner, 0, query);
    query->about = QUERY_SERIES;
    query->group_count = 0;
    query->skip_nan = false;
    query->limit = SHORT_LIST;
    query->filter = (struct slice){NULL, 0};
    sub->request.yields = true;
    *ret_next = send_request(sub);
    return err;
}

/* Returns whether the whole list has to be requested. */
static bool take_list(struct influxql_subquery *sub)
{
    struct job_request *list = &sub->request;
    bool are_apart = false, is_cut = list->query.limit > 0 && list->columns.rows >= SHORT_LIST;

    if (list->outcome.code != ERR_OK ||
        influxql_pushdown_check_series(influxql_select_plan(sub->inner), &list->columns,
                                       &are_apart) != ERR_OK ||
        !are_apart)
        forget_planned(sub);
    else if (!is_cut)
        sub->way = PUSHING;
    job_request_clear(sub->with.env, list);
    list->query.limit = 0;
    return sub->way == LISTING;
}

/* ---- The tables ----------------------------------------------------------------------------- */

static int compare_tables(const void *a, const void *b)
{
    return strcmp(((const struct job_table *)a)->name, ((const struct job_table *)b)->name);
}

/* Present the result to the outer plan as sorted tables, which all have the same fields. */
static enum err show_tables(struct influxql_subquery *sub)
{
    struct influxql_plan *plan = sub->plan;

    if (sub->table_count == 0)
        return ERR_OK;
    plan->tables = arena_take(&plan->arena, sub->table_count, sizeof(void *));
    if (plan->tables == NULL)
        return plan->arena.memory->refused;
    settle_fields(sub->fields, sub->field_count);
    qsort(sub->tables, sub->table_count, sizeof *sub->tables, compare_tables);
    for (uint32_t i = 0; i < sub->table_count; i++) {
        sub->tables[i].field_count = sub->field_count;
        if (i == 0 || compare_tables(&sub->tables[i - 1], &sub->tables[i]) != 0)
            plan->tables[plan->table_count++] = &sub->tables[i];
    }
    return influxql_keys_add_fields(sub->keys);
}

enum err influxql_subquery_step(struct influxql_subquery *sub, enum job_next *ret_next)
{
    const struct influxql_plan *inner =
        sub->way == UNDECIDED && sub->inner != NULL ? influxql_select_plan(sub->inner) : NULL;
    enum err err;

    *ret_next = JOB_MORE;
    if (inner != NULL)
        return try_pushdown(sub, inner, ret_next);
    if (sub->way == LISTING && take_list(sub)) {
        *ret_next = send_request(sub);
        return ERR_OK;
    }
    if (sub->way == PUSHING) {
        held_rows_free(sub->rows);
        sub->rows = NULL;
        *ret_next = JOB_DONE;
    } else {
        err = run_inner(sub, ret_next);
        if (err != ERR_OK || *ret_next != JOB_DONE)
            return err;
    }
    for (uint32_t i = 0; i < sub->response.warning_count; i++)
        influxql_response_warn(sub->plan->with->response, "%s", sub->response.warnings[i]);
    sub->is_shown = true;
    return sub->plan->from_ns < sub->plan->to_ns ? show_tables(sub) : ERR_OK;
}

/* ---- The outer SELECT ---------------------------------------------------------------------- */

/* Serve the current request and all later ones from the rows of another pass. */
static enum err rerun(struct influxql_subquery *sub)
{
    job_request_clear(sub->with.env, &sub->request);
    restart(sub, KEEPING);
    sub->is_rerunning = true;
    return ERR_OK;
}

/* Send a request on to the shards or, in the step after that, hand over its result. */
static enum err forward(struct influxql_subquery *sub, struct job_request *request,
                        enum job_next *ret_next)
{
    struct job_request *own = &sub->request;

    job_request_clear(sub->with.env, request);
    if (!sub->is_forwarded) {
        enum err err;

        own->query = query_of(sub->plan, request);
        own->yields = request->yields;
        own->outcome.code = ERR_OK;
        err = push_down(sub, &own->query);
        if (err == ERR_INVALID) /* The preview has not seen the conditions that cut a request. */
            return rerun(sub);
        sub->is_forwarded = err == ERR_OK && own->query.from_ns < own->query.to_ns;
        if (sub->is_forwarded)
            *ret_next = send_request(sub);
        if (sub->is_forwarded || err != ERR_OK)
            return err;
    }
    /* The windows of a single series may be too many for a shard, and still fit here. */
    if (own->outcome.code != ERR_OK && !influxql_select_plan(sub->inner)->raw)
        return rerun(sub);
    request->outcome = own->outcome;
    request->next = own->next;
    request->columns = own->columns;
    request->charged = own->charged;
    own->columns = (struct columns){0};
    own->charged = 0;
    sub->is_forwarded = false;
    sub->requests_left--;
    return ERR_OK;
}

static enum err serve_from_rows(struct influxql_subquery *sub, struct job_request *request,
                                enum job_next *ret_next)
{
    struct job_env *env = sub->with.env;
    struct query query = query_of(sub->plan, request);
    enum err err = held_rows_query(sub->rows, env, &query, request);

    sub->requests_left -= err == ERR_OK;
    sub->is_rerunning = false;
    if (err == ERR_END)
        return rerun(sub);
    if (err != ERR_BUSY || env->taken == 0)
        return err;
    /* Once a part of the response has been sent, the statement cannot restart, so it waits for
     * memory. */
    *ret_next = JOB_PAUSE;
    return ERR_OK;
}

enum err influxql_subquery_serve(struct influxql_subquery *sub, struct job *outer,
                                 enum job_next *ret_next)
{
    struct job_env *env = sub->with.env;
    struct job_request *request;
    enum err err;

    if (sub->is_rerunning) {
        err = run_inner(sub, ret_next);
        if (err != ERR_OK || *ret_next != JOB_DONE)
            return err;
    } else if (sub->requests_left == 0) {
        err = outer->step(outer, env, ret_next);
        if (err != ERR_OK || *ret_next != JOB_REQUEST)
            return err;
        sub->requests = env->requests;
        sub->requests_left = env->request_count;
    }
    *ret_next = JOB_MORE;
    request = &sub->requests[sub->requests_left - 1];
    return sub->way == PUSHING ? forward(sub, request, ret_next)
                               : serve_from_rows(sub, request, ret_next);
}

bool influxql_subquery_is_brief(const struct influxql_subquery *sub)
{
    return sub->with.is_simple && sub->cells <= BRIEF_CELLS &&
           sub->request.charged <= JOB_BRIEF_BYTES &&
           (sub->inner == NULL || job_is_brief(sub->inner));
}

/* ---- The lifetime of a subquery -------------------------------------------------------------- */

enum err influxql_subquery_new(struct influxql_keys *keys, struct influxql_subquery **ret_subquery)
{
    struct influxql_plan *plan = keys->plan;
    struct influxql_subquery *sub = arena_take(&plan->arena, 1, sizeof *sub);

    if (sub == NULL)
        return plan->arena.memory->refused;
    sub->response.style = (struct influxql_style){.form = &form, .epoch_ns = 1};
    sub->response.out = plan->with->response->out;
    sub->keys = keys;
    sub->plan = plan;
    sub->with = *plan->with;
    sub->with.response = &sub->response;
    sub->next = plan->clauses->sources;
    sub->way =
        plan->raw || plan->from_ns >= plan->to_ns || influxql_subquery_has_several_tables(sub->next)
            ? KEEPING
            : UNDECIDED;
    plan->takes_any_order = !plan->raw && takes_any_order(plan->clauses->fields, false);
    *ret_subquery = sub;
    return ERR_OK;
}

void influxql_subquery_free(struct influxql_subquery *sub)
{
    if (sub == NULL)
        return;
    end_inner(sub);
    held_rows_free(sub->rows);
    job_request_clear(sub->with.env, &sub->request);
    bytes_fini(&sub->program);
    job_memory_free(sub->plan->arena.memory, sub->tables);
}
