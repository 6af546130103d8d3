/*
 * influxql_into.c - SELECT INTO: the response of a SELECT becomes rows of the site.
 *
 *     SELECT --series, rows--> env->write.rows --JOB_WRITE--> stored --> result: how many
 *
 * The tags of GROUP BY stay tags, as do those that top() and bottom() list. Other columns become
 * fields. Nulls and floats that are not finite are left out.
 *
 * Errors   Rejected rows do not stop the statement. It stores the others, and then fails.
 * Memory   That of the SELECT, which pauses while one batch of rows is being stored.
 * Thread   The job's.
 */
#include "node/query/influxql/run/influxql_run.h"

#include <inttypes.h>
#include <math.h>

struct into {
    struct job job;
    const struct influxql_job *with;
    struct influxql_job inner_with;
    struct influxql_response response; /* The response of the SELECT. */
    struct job *select;                /* Owned. NULL once it has finished. */
    struct policy_storage target;
    const char *const *columns; /* The current series' columns, which belong to the plan. */
    size_t head_size;           /* The size of its head, without the tags of top() and bottom(). */
    bool is_writing;
    uint64_t stored, rejected;
    struct err_note rejection; /* The first rejection. */
};

/* ---- The response of the SELECT ------------------------------------------------------------ */

static void take_series(struct influxql_response *response, const struct influxql_series *series)
{
    struct into *into = CONTAINER_OF(response, struct into, response);
    const struct influxql_expr *table = into->with->statement->clauses.into->table;
    struct job_rows *rows = &into->with->env->write.rows;

    job_rows_series(rows, table != NULL ? slice_from_text(table->text) : series->name, series->tags,
                    series->tag_count);
    into->columns = series->columns;
    into->head_size = rows->head.size;
}

/* Whether a column is one of the names in top(field, names, count) or bottom(). */
static bool is_listed_by_top(const struct influxql_expr *field, const char *column)
{
    for (; field != NULL; field = field->next) {
        if (field->kind != INFLUXQL_CALL || field->count <= 2)
            continue;
        for (const struct influxql_expr *at = field->first->next; at->next != NULL; at = at->next) {
            if (strcmp(at->text, column) == 0)
                return true;
        }
    }
    return false;
}

static void take_row(struct influxql_response *response, const struct influxql_cell *cells)
{
    struct into *into = CONTAINER_OF(response, struct into, response);
    const struct influxql_expr *fields = into->with->statement->clauses.fields;
    struct job_rows *rows = &into->with->env->write.rows;

    job_rows_untag(rows, into->head_size);
    for (uint32_t i = 1; i < response->column_count; i++) {
        if (cells[i].type == FIELD_STRING && is_listed_by_top(fields, into->columns[i]))
            job_rows_tag(rows, (struct tag){slice_from_text(into->columns[i]), cells[i].text});
    }
    job_rows_row(rows, (int64_t)cells[0].bits);
    for (uint32_t i = 1, count = 0; i < response->column_count; i++) {
        const struct influxql_cell *cell = &cells[i];
        struct line_field value = {.name = slice_from_text(into->columns[i]),
                                   .type = (enum field_type)cell->type};

        if (cell->type == INFLUXQL_CELL_NULL ||
            (cell->type == FIELD_FLOAT && !isfinite(float_from_bits(cell->bits))) ||
            is_listed_by_top(fields, into->columns[i]))
            continue;
        if (cell->type == FIELD_STRING)
            value.text = cell->text;
        else
            value.bits = cell->bits;
        job_rows_value(rows, &value);
        /* A write limits the fields of a row, but merges rows of the same series and time. */
        if (++count % LINE_FIELDS_MAX == 0)
            job_rows_row(rows, (int64_t)cells[0].bits);
    }
}

static const struct influxql_form form = {.series = take_series, .row = take_row};

/* ---- The job ------------------------------------------------------------------------------- */

static enum err finish(struct into *into)
{
    static const char *const columns[] = {"time", "written", NULL};
    struct influxql_response *response = into->with->response;

    if (into->with->pin != NULL)
        return ERR_OK;
    if (into->rejected > 0)
        return err_set(into->rejection.code, "partial write: %.180s dropped=%" PRIu64,
                       into->rejection.detail, into->rejected);
    for (uint32_t i = 0; i < into->response.warning_count; i++)
        influxql_response_warn(response, "%s", into->response.warnings[i]);
    influxql_response_series(
        response, &(struct influxql_series){.name = slice_from_text("result"), .columns = columns});
    influxql_response_row(response,
                          (struct influxql_cell[]){{.type = INFLUXQL_CELL_TIME},
                                                   {.type = FIELD_INT, .bits = into->stored}});
    return ERR_OK;
}

static void end_select(struct into *into, struct job_env *env)
{
    if (into->select != NULL)
        into->select->free(into->select, env);
    into->select = NULL;
}

static enum err step(struct job *job, struct job_env *env, enum job_next *ret_next)
{
    struct into *into = (struct into *)job;

    if (into->is_writing) {
        if (into->rejected == 0)
            into->rejection = env->write.rejection;
        into->stored += env->write.stored;
        into->rejected += env->write.rejected;
        into->is_writing = false;
    }
    *ret_next = JOB_MORE;
    if (into->select != NULL && !job_has_enough_rows(env)) {
        enum err err = into->select->step(into->select, env, ret_next);

        if (err != ERR_OK || (*ret_next != JOB_MORE && *ret_next != JOB_DONE))
            return err;
        if (*ret_next == JOB_DONE)
            end_select(into, env);
    }
    if (job_has_enough_rows(env) || (into->select == NULL && env->write.rows.bytes.size > 0)) {
        env->write.database = into->target.text;
        into->is_writing = true;
        *ret_next = JOB_WRITE;
        return ERR_OK;
    }
    *ret_next = into->select != NULL ? JOB_MORE : JOB_DONE;
    return into->select != NULL ? ERR_OK : finish(into);
}

static void free_job(struct job *job, struct job_env *env)
{
    end_select((struct into *)job, env);
    job_rows_fini(&env->write.rows);
    job_memory_free(&env->memory, job);
}

enum err influxql_into_new(const struct influxql_job *with, struct job **ret_job)
{
    const struct job_database *target;
    struct into *into;
    enum err err = influxql_from_target(with, &target);

    if (err != ERR_OK)
        return err;
    into = job_memory_take(&with->env->memory, 1, sizeof *into, "the plan");
    if (into == NULL)
        return with->env->memory.refused;
    into->job = (struct job){.step = step, .free = free_job};
    into->with = with;
    memcpy(into->target.text, target->info.name.data, target->info.name.size);
    into->response.style = (struct influxql_style){.form = &form, .epoch_ns = 1};
    into->response.out = with->response->out;
    into->inner_with = *with;
    into->inner_with.response = &into->response;
    err = influxql_select_new(&into->inner_with, &into->select);
    if (err != ERR_OK) {
        free_job(&into->job, with->env);
        return err;
    }
    *ret_job = &into->job;
    return ERR_OK;
}
