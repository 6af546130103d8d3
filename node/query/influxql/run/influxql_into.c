/*
 * influxql_into.c - SELECT INTO: the response of a SELECT becomes rows of the site.
 *
 *     SELECT --series, rows--> env->write.rows --JOB_WRITE--> stored --> result: how many
 *
 * The tags of GROUP BY stay tags, as do those that top() and bottom() list. Other columns become
 * fields. Nulls and floats that are not finite are left out.
 *
 * A statement cannot take back what it has stored, so it writes only once its whole result has
 * passed influxql_into_check.h. A result that fits into one batch is then written. A larger one is
 * discarded batch by batch, and the SELECT runs a second time:
 *
 *     STARTING --> LISTING --> HOLDING --a full batch--> DISCARDING --the SELECT ends--> STORING
 *                                 '------------------ the SELECT ends ---------------------^
 *
 * LISTING gets the tags of the target, if the check needs them.
 *
 * The second run is checked too, since the source may have changed. A continuous query begins with
 * STORING, and reports a refused value as a loss.
 *
 * INVARIANT  A statement that changes a field from which it computes has at most one write. Any
 *            other statement can be repeated.
 * Errors     Each says how many rows were written. Rows that the target rejects all the same, as
 *            for a limit, do not stop the statement. It stores the others, and then fails.
 * Memory     That of the SELECT, which pauses while one batch of rows is being stored.
 * Thread     The job's.
 */
#include "node/query/influxql/run/influxql_run.h"

#include <inttypes.h>
#include <math.h>

#include "node/query/influxql/run/influxql_into_check.h"
#include "storage/base/check.h"
#include "storage/base/clk.h"
#include "storage/text/quote.h"

enum into_phase { STARTING, LISTING, HOLDING, DISCARDING, STORING };

struct into {
    struct job job;
    const struct influxql_job *with;
    struct influxql_job inner_with;
    struct influxql_response response; /* The response of the SELECT. */
    struct job *select;                /* Owned. NULL once it has finished. */
    struct policy_storage target;
    struct job_request tags;
    const char *const *columns; /* The current series' columns, which belong to the plan. */
    size_t head_size;           /* The size of its head, without the tags of top() and bottom(). */
    uint64_t head_hash;         /* The hash of those bytes. */
    enum into_phase phase;
    bool is_writing;
    uint64_t began_ns;
    int64_t batch_oldest_ns; /* The oldest time in the current batch. */
    uint64_t stored, rejected;
    struct err_note rejection; /* The first rejection. */
    struct err_note failure;   /* The error that ends the statement at its next step. */
    struct influxql_into_check check;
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
    if (!influxql_into_check_has_work(&into->check))
        return;
    into->head_hash = key_hash(rows->head.data, rows->head.size);
    influxql_into_check_series(&into->check, series);
}

static bool accepts_value(struct into *into, int64_t time_ns, uint32_t column,
                          const struct line_field *value)
{
    const struct bytes *head = &into->with->env->write.rows.head;
    const struct influxql_pin *pin = into->with->pin;
    uint64_t hash =
        head->size == into->head_size ? into->head_hash : key_hash(head->data, head->size);
    enum err err;

    if (into->failure.code != ERR_OK)
        return false;
    err = influxql_into_check_value(&into->check, hash, time_ns, column, value);
    if (err != ERR_OK)
        err_save(pin != NULL && err == ERR_INVALID ? pin->loss : &into->failure, err);
    if (time_ns < into->batch_oldest_ns)
        into->batch_oldest_ns = time_ns;
    return err == ERR_OK;
}

static void take_row(struct influxql_response *response, const struct influxql_cell *cells)
{
    struct into *into = CONTAINER_OF(response, struct into, response);
    const struct influxql_expr *fields = into->with->statement->clauses.fields;
    struct job_rows *rows = &into->with->env->write.rows;

    job_rows_untag(rows, into->head_size);
    for (uint32_t i = 1; i < response->column_count; i++) {
        if (cells[i].type == FIELD_STRING &&
            influxql_into_check_is_listed(fields, into->columns[i]))
            job_rows_tag(rows, (struct tag){slice_from_text(into->columns[i]), cells[i].text});
    }
    job_rows_row(rows, (int64_t)cells[0].bits);
    for (uint32_t i = 1, count = 0; i < response->column_count; i++) {
        const struct influxql_cell *cell = &cells[i];
        struct line_field value = {.name = slice_from_text(into->columns[i]),
                                   .type = (enum field_type)cell->type};

        if (cell->type == INFLUXQL_CELL_NULL ||
            (cell->type == FIELD_FLOAT && !isfinite(float_from_bits(cell->bits))) ||
            influxql_into_check_is_listed(fields, into->columns[i]))
            continue;
        if (cell->type == FIELD_STRING)
            value.text = cell->text;
        else
            value.bits = cell->bits;
        if (influxql_into_check_has_work(&into->check) &&
            !accepts_value(into, (int64_t)cells[0].bits, i, &value))
            continue;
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
        return err_set(into->rejection.code,
                       "partial write: %.180s written=%" PRIu64 " dropped=%" PRIu64,
                       into->rejection.detail, into->stored, into->rejected);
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

/* Put in front of the current error what the statement has left in the target. */
static enum err tell_progress(const struct into *into, enum err err)
{
    bool is_unsure = into->is_writing && into->phase == STORING;

    if (err == ERR_DENIED)
        return err;
    if (is_unsure && into->check.rewritten[0] != '\0')
        return err_wrap(err, "some series may have been changed, so check each before a retry");
    if (is_unsure || into->stored > 0)
        return err_wrap(err, "stopped after %s%" PRIu64 " written rows",
                        is_unsure ? "at least " : "", into->stored);
    return err_wrap(err, "nothing was written");
}

/* Whether the retention has passed rows of the batch since they were checked. They would have
 * expired by now even if they had been stored. */
static bool has_expired_since(const struct into *into)
{
    int64_t passed_ns = (int64_t)(clk_now_ns() - into->began_ns + NS_PER_S);

    return into->check.oldest_ns != INT64_MIN &&
           into->batch_oldest_ns < into->check.oldest_ns + passed_ns;
}

static void end_write(struct into *into, const struct job_write *write)
{
    into->stored += write->stored;
    if (write->rejection.code != ERR_TOO_OLD || !has_expired_since(into)) {
        if (into->rejected == 0)
            into->rejection = write->rejection;
        into->rejected += write->rejected;
    }
    into->is_writing = false;
    into->batch_oldest_ns = INT64_MAX;
}

/* Check that the result may take several writes. */
static enum err check_repeatable(const struct into *into)
{
    if (into->check.rewritten[0] == '\0')
        return ERR_OK;
    return err_set(
        ERR_INVALID,
        "field \"%s\" has too many values to change at once, and a failure would leave it "
        "half changed: write the results to a new field with AS, and then delete the old one",
        quote(slice_from_text(into->check.rewritten)).text);
}

/* An empty batch is still written, because each write restarts limits.query_time. */
static enum err discard_batch(struct into *into, struct job_env *env)
{
    if (env->write.rows.bytes.failed)
        return err_set(ERR_NO_MEMORY, "no memory for the rows to write");
    job_rows_clear(&env->write.rows);
    into->phase = DISCARDING;
    return check_repeatable(into);
}

/* The whole result has passed its checks, or has been stored. */
static enum err end_run(struct into *into, struct job_env *env)
{
    bool was_discarded = into->phase == DISCARDING;
    enum err err = was_discarded ? check_repeatable(into) : ERR_OK; /* A late part may differ. */

    end_select(into, env);
    influxql_into_check_clear(&into->check);
    into->phase = STORING;
    if (err != ERR_OK || !was_discarded)
        return err;
    job_rows_clear(&env->write.rows);
    return influxql_select_new(&into->inner_with, &into->select);
}

static enum err list_tags(struct into *into, struct job_env *env, enum job_next *next)
{
    enum err err = err_restore(&into->tags.outcome);

    if (into->phase == STARTING && influxql_into_check_query(&into->check, &into->tags.query)) {
        env->requests = &into->tags;
        env->request_count = 1;
        into->phase = LISTING;
        *next = JOB_REQUEST;
        return ERR_OK;
    }
    if (err == ERR_OK)
        err = influxql_into_check_take_tags(&into->check, &into->tags.columns);
    job_request_clear(env, &into->tags);
    into->phase = HOLDING;
    return err;
}

static enum err advance(struct into *into, struct job_env *env, enum job_next *next)
{
    enum err err = ERR_OK;

    if (into->select != NULL && !job_has_enough_rows(env)) {
        err = into->select->step(into->select, env, next);
        if (err == ERR_OK)
            err = err_restore(&into->failure);
        if (err == ERR_OK && *next == JOB_DONE)
            err = end_run(into, env);
        if (err != ERR_OK || (*next != JOB_MORE && *next != JOB_DONE))
            return err;
    }
    if (!job_has_enough_rows(env) && (into->select != NULL || env->write.rows.bytes.size == 0)) {
        *next = into->select != NULL ? JOB_MORE : JOB_DONE;
        return ERR_OK;
    }
    if (into->phase != STORING)
        err = discard_batch(into, env);
    env->write.database = into->target.text;
    into->is_writing = err == ERR_OK;
    *next = JOB_WRITE;
    return err;
}

static enum err step(struct job *job, struct job_env *env, enum job_next *ret_next)
{
    struct into *into = (struct into *)job;
    enum err err = err_restore(&into->failure);

    *ret_next = JOB_MORE;
    if (into->phase < HOLDING)
        return list_tags(into, env, ret_next);
    if (err == ERR_OK && into->is_writing)
        end_write(into, &env->write);
    if (err == ERR_OK)
        err = advance(into, env, ret_next);
    if (err != ERR_OK || *ret_next != JOB_DONE)
        return err;
    CHECK(into->phase == STORING);
    into->job.fail = NULL; /* A partial write has its own numbers. */
    return finish(into);
}

/* Clients repeat a request that fails as unavailable or busy, which would change a field twice. The
 * next step therefore fails with a code that stays the statement's own. */
static enum err fail(struct job *job, struct job_env *env, enum err err)
{
    struct into *into = (struct into *)job;

    (void)env;
    if (into->is_writing && into->check.rewritten[0] != '\0' &&
        (err == ERR_UNAVAILABLE || err == ERR_BUSY || err == ERR_NO_MEMORY)) {
        err_save(&into->failure, ERR_TIMEOUT);
        return ERR_OK;
    }
    return tell_progress(into, err);
}

static void free_job(struct job *job, struct job_env *env)
{
    struct into *into = (struct into *)job;

    end_select(into, env);
    job_request_clear(env, &into->tags);
    influxql_into_check_fini(&into->check);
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
    into->job = (struct job){.step = step, .free = free_job, .fail = fail};
    into->with = with;
    memcpy(into->target.text, target->info.name.data, target->info.name.size);
    into->phase = with->pin != NULL ? STORING : STARTING;
    into->began_ns = clk_now_ns();
    into->batch_oldest_ns = INT64_MAX;
    influxql_into_check_init(&into->check, with, target);
    into->response.style = (struct influxql_style){.form = &form, .epoch_ns = 1};
    into->response.out = with->response->out;
    into->inner_with = *with;
    into->inner_with.response = &into->response;
    into->inner_with.into = with->pin == NULL ? &into->check : NULL;
    into->inner_with.loss = with->pin != NULL ? with->pin->loss : &into->failure;
    err = influxql_select_new(&into->inner_with, &into->select);
    if (err != ERR_OK) {
        free_job(&into->job, with->env);
        return err;
    }
    *ret_job = &into->job;
    return ERR_OK;
}
