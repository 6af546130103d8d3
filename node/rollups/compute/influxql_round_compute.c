/*
 * influxql_round_compute.c - computes the pending windows of the queries that are due.
 *
 *     NEXT --> LOOKUP --> SELECTING --rows--> CONFIRMING --> WRITING --.
 *       ^                  |  ^ ^----------------------------------------'
 *       '-- time is up ----'  '-- the next step
 *
 * Each query gets a turn of about a second, which consists of steps. A step is a SELECT INTO over
 * adjacent pending windows. Steps widen while they are quick, so that a long backlog or an empty
 * stretch takes few of them. A step that is too large or too slow is abandoned and retried with
 * fewer windows. What it has written by then is correct, and is simply written again.
 *
 * With increase(), a change also affects the windows of each series' neighboring readings. The
 * SELECT finds those, and further steps compute them before the changed ones stop being pending.
 *
 * If a limit of the target rejects rows, their step stays pending, because the limit may be raised.
 * The turn continues with the other windows, and the query reports the error at its end. The same
 * holds for a table that cannot be computed even for one window (rollup_tables.h).
 *
 * Such steps would use up every turn once there are enough of them, and older windows would never
 * be computed. So that turn gets another second, which begins at a random older window.
 */
#include "node/rollups/compute/influxql_round_internal.h"

#include "node/query/influxql/plan/influxql_needs.h"
#include "node/query/influxql/run/influxql_run.h"
#include "storage/base/check.h"
#include "storage/base/clk.h"
#include "storage/base/fault.h"
#include "storage/base/metric.h"

enum { TURN_MS = 1000, QUICK_MS = 250, SLOW_MS = 5000, WIDENS = 4, NARROWS = 8 };

#define FIRST_STEP_NS (INT64_C(3600) * 1000000000)
#define WIDTH_MAX     (UINT64_MAX / WIDENS)

static struct round_query *current(struct round *round)
{
    return &round->queries[round->compute.query_at];
}

static uint64_t ms_since(uint64_t then_ns)
{
    return (clk_now_ns() - then_ns) / NS_PER_MS;
}

/* ---- One step ------------------------------------------------------------------------------ */

static void end_step(struct round_compute *compute, struct job_env *env)
{
    if (compute->into != NULL)
        compute->into->free(compute->into, env);
    compute->into = NULL;
    influxql_statement_fini(&compute->statement);
}

static bool has_table(const struct influxql_pin *pin, const char *table)
{
    return rollup_tables_has(&CONTAINER_OF(pin, const struct round_compute, pin)->chosen, table);
}

static void add_following(struct collect_rollup *rollup, int64_t time_ns)
{
    struct round *round = CONTAINER_OF(rollup, struct round, compute.rollup);
    const struct round_query *query = current(round);
    struct rollup_range window = rollup_windows_around(&query->parsed.windows, time_ns, time_ns);

    if (time_ns >= round->compute.pending.to_ns ||
        (time_ns < round->compute.pending.from_ns && window.from_ns >= query->progress.horizon_ns))
        rollup_windows_add(&round->compute.following, window);
}

static void lose_window(struct collect_rollup *rollup, int64_t time_ns)
{
    struct round_query *query = current(CONTAINER_OF(rollup, struct round, compute.rollup));

    rollup_windows_add(&query->lost,
                       rollup_windows_around(&query->parsed.windows, time_ns, time_ns));
}

/* Begin a step, or the next attempt of one that has covered only some of its tables. */
static enum err begin_step(struct round *round, struct job_env *env)
{
    struct round_compute *compute = &round->compute;
    const struct round_query *query = current(round);
    const struct rollup *stored = &query->parsed.stored;
    const struct influxql_expr *named = query->parsed.statement.clauses.into->table;
    bool has_removed = query->progress.horizon_ns != INT64_MIN || round->frozen.size > 0;
    struct token token = token_first(stored->text);
    enum err err = influxql_statement_read(&token, NULL, &compute->statement);

    if (err != ERR_OK)
        return err;
    compute->statement.kind = INFLUXQL_SELECT;
    compute->loss.code = ERR_OK;
    compute->range =
        rollup_windows_step(compute->is_following ? &compute->following : &query->progress.pending,
                            &query->parsed.windows, compute->width);
    if (!compute->is_following)
        compute->pending = compute->range;
    DCHECK(query->report.ran);
    DCHECK(compute->range.from_ns >= query->progress.horizon_ns);
    compute->rollup =
        (struct collect_rollup){.database = stored->target.data,
                                .table = named != NULL ? named->text : NULL,
                                .take_other = compute->is_following ? NULL : add_following,
                                .take_lost = has_removed ? lose_window : NULL};
    compute->pin = (struct influxql_pin){.source = stored->source,
                                         .target = stored->target,
                                         .from_ns = compute->range.from_ns,
                                         .to_ns = compute->range.to_ns,
                                         .has_table = has_table,
                                         .loss = &compute->loss,
                                         .rollup = &compute->rollup};
    rollup_tables_choose(&compute->chosen, &query->parsed, env->schema);
    compute->site = (struct influxql_site){.databases = env->schema->databases,
                                           .count = env->schema->database_count};
    compute->response.out = &env->out;
    compute->with = (struct influxql_job){.statement = &compute->statement,
                                          .policy = "",
                                          .site = &compute->site,
                                          .response = &compute->response,
                                          .env = env,
                                          .pin = &compute->pin};
    compute->step_ns = clk_now_ns();
    compute->state = COMPUTE_SELECTING;
    return influxql_into_new(&compute->with, &compute->into);
}

static uint64_t step_windows(struct round *round)
{
    return rollup_windows_count(&current(round)->parsed.windows, round->compute.range);
}

/* Abandon the current step, and continue with at most `width` windows. The schema lookup that
 * follows restarts the task's time limit. */
static void start_over(struct round *round, struct job_env *env, uint64_t width)
{
    end_step(&round->compute, env);
    rollup_tables_rewind(&round->compute.chosen);
    round->compute.met_limit = round->compute.is_following = false;
    round->compute.following.count = 0;
    round->compute.width = width > 0 ? width : 1;
    round->compute.state = COMPUTE_NEXT;
}

static void next_query(struct round *round, struct job_env *env)
{
    struct rollup_windows *limited = &round->compute.limited;

    while (limited->count > 0)
        rollup_windows_add(&current(round)->progress.pending, limited->ranges[--limited->count]);
    rollup_tables_end(&round->compute.chosen, &current(round)->report.error);
    start_over(round, env, 0);
    round->compute.width = 0;
    round->compute.is_extended = false;
    round->compute.query_at++;
}

/* Whether the turn goes on after a step. */
static bool has_time(struct round *round)
{
    struct round_compute *compute = &round->compute;
    struct round_query *query = current(round);

    if (ms_since(compute->turn_ns) < TURN_MS && !FAULT("rollup.turn"))
        return true;
    if (compute->limited.count == 0 || compute->is_extended)
        return false;
    compute->is_extended = true;
    compute->turn_ns = clk_now_ns();
    rollup_windows_skip(&query->progress.pending, &query->parsed.windows,
                        key_hash(&compute->turn_ns, sizeof compute->turn_ns), &compute->limited);
    return true;
}

/* Remove the step's windows from the pending ones, now that their rows are acknowledged. The time
 * of a turn is checked only after a step has succeeded, so every round makes progress. */
static enum err finish_step(struct round *round, struct job_env *env)
{
    struct round_compute *compute = &round->compute;
    struct round_query *query = current(round);
    uint64_t windows = step_windows(round);

    end_step(compute, env);
    if (compute->loss.code != ERR_OK) { /* How many rows that affects is not known. */
        query->report.rejected++;
        query->report.rejection = compute->loss;
    }
    if (rollup_tables_advance(&compute->chosen)) {
        compute->state = COMPUTE_NEXT;
        return ERR_OK;
    }
    query->report.windows += windows;
    metric_add(METRIC_ROLLUP_WINDOWS, windows);
    if (compute->is_following)
        rollup_windows_done(&compute->following, compute->range);
    compute->is_following = compute->following.count > 0;
    if (compute->is_following)
        return begin_step(round, env);
    rollup_windows_done(&query->progress.pending, compute->pending);
    if (compute->met_limit || compute->chosen.left_out_count > 0)
        rollup_windows_add(&compute->limited, compute->pending);
    compute->met_limit = false;
    windows = rollup_windows_count(&query->parsed.windows, compute->pending);
    if (windows >= compute->width / 2 && ms_since(compute->step_ns) < QUICK_MS &&
        compute->width <= WIDTH_MAX)
        compute->width *= WIDENS;
    if (query->progress.pending.count > 0 && has_time(round))
        return begin_step(round, env);
    next_query(round, env);
    return ERR_OK;
}

static enum err select_on(struct round *round, struct job_env *env, enum job_next *next)
{
    struct round_compute *compute = &round->compute;
    enum job_next action;
    enum err err;

    if (ms_since(compute->step_ns) > SLOW_MS && step_windows(round) > 1) {
        start_over(round, env, step_windows(round) / NARROWS);
        return ERR_OK;
    }
    err = compute->into->step(compute->into, env, &action);
    if (err != ERR_OK)
        return err;
    if (action == JOB_DONE)
        return finish_step(round, env);
    if (action == JOB_WRITE) {
        compute->confirmed = 0;
        compute->state = COMPUTE_CONFIRMING;
    } else {
        *next = action;
    }
    return ERR_OK;
}

/* ---- Writing ------------------------------------------------------------------------------- */

/* Check one shard's mark before the selected rows are written. They were read before this response,
 * so they are complete if the cutoff still lies before their windows. A mark with another version
 * means that the source was dropped or that another leader has taken over. New pruning may have
 * frozen the windows, so it ends the query's turn, and the next round handles it. */
static enum err take_confirmation(struct round *round, struct job_env *env, uint32_t shard)
{
    struct round_query *query = current(round);
    struct mark_response response;
    struct mark mark;
    enum err err = influxql_round_receive(env, &response, &mark);

    if (err == ERR_OK && mark.version != round->shards[shard].version)
        err = err_set(ERR_SEQUENCE, "the source was dropped, or another node has taken over");
    if (err == ERR_OK && influxql_round_misses_pruning(&mark, &round->shards[shard])) {
        round->more_deletes = true;
        next_query(round, env);
        return ERR_OK;
    }
    if (err != ERR_OK || response.cutoff_ns <= round->compute.range.from_ns)
        return err;
    DCHECK(response.cutoff_ns > query->progress.horizon_ns);
    query->progress.horizon_ns = response.cutoff_ns;
    influxql_round_expire(round, query);
    start_over(round, env, round->compute.width);
    return ERR_OK;
}

struct writable {
    struct round *round;
    /* Points into the header of the series that `frozen` describes, and so identifies that
     * series. */
    struct slice table;
    struct rollup_windows frozen;
};

/* Filter out the result rows of frozen windows, and count those windows as lost. */
static bool is_writable(void *ctx, struct slice table, struct slice tags, int64_t time_ns)
{
    struct writable *series = ctx;
    struct round_query *query = current(series->round);

    if (table.data != series->table.data) {
        series->table = table;
        series->frozen.count = 0;
        influxql_round_frozen(series->round, query, table, tags, &series->frozen);
    }
    for (uint32_t i = 0; i < series->frozen.count; i++) {
        if (series->frozen.ranges[i].from_ns <= time_ns &&
            time_ns < series->frozen.ranges[i].to_ns) {
            rollup_windows_add(&query->lost,
                               rollup_windows_around(&query->parsed.windows, time_ns, time_ns));
            return false;
        }
    }
    return true;
}

static enum err write_rows(struct round *round, struct job_env *env, enum job_next *next)
{
    CHECK(!round->in_effect);
    if (round->frozen.size > 0)
        job_rows_filter(&env->write.rows, is_writable, &(struct writable){.round = round});
    if (env->write.rows.bytes.failed)
        return err_set(ERR_NO_MEMORY, "no memory for the rows to write");
    round->compute.state = COMPUTE_WRITING;
    env->write.stored = env->write.rejected = 0;
    if (env->write.rows.bytes.size > 0) {
        round->in_effect = true;
        *next = JOB_WRITE;
    }
    return ERR_OK;
}

/* Read the mark of each shard in turn, and write the selected rows if none of them objects. */
static enum err confirm(struct round *round, struct job_env *env, enum job_next *next)
{
    struct round_compute *compute = &round->compute;
    enum err err =
        compute->confirmed > 0 ? take_confirmation(round, env, compute->confirmed - 1) : ERR_OK;
    struct mark_request request;

    if (err != ERR_OK || compute->state != COMPUTE_CONFIRMING)
        return err;
    if (compute->confirmed == env->shards)
        return write_rows(round, env, next);
    request = influxql_round_request_for(round, compute->confirmed++, MARK_GET);
    *next = JOB_COMMAND;
    return influxql_round_send(&request, &round->message, env);
}

static void count_rows(struct round *round, const struct job_write *write)
{
    struct influxql_round_report *report = &current(round)->report;

    report->rows += write->stored;
    metric_add(METRIC_ROLLUP_ROWS, write->stored);
    if (write->rejected > 0 && write->rejection.code == ERR_LIMIT) {
        err_save(&report->error, err_wrap(err_restore(&write->rejection), "writing the result"));
        round->compute.met_limit = true;
    } else if (write->rejected > 0) {
        report->rejected += write->rejected;
        report->rejection = write->rejection;
        metric_add(METRIC_ROLLUP_REJECTED, write->rejected);
    }
    round->in_effect = false;
    round->compute.state = COMPUTE_SELECTING;
}

/* ---- The phase ----------------------------------------------------------------------------- */

static enum err lookup_tables(struct round *round, struct job_env *env, enum job_next *next)
{
    struct round_compute *compute = &round->compute;
    const struct round_query *query = current(round);
    enum err err;

    if (!query->report.ran || query->progress.pending.count == 0) {
        next_query(round, env);
        return ERR_OK;
    }
    if (compute->width == 0) {
        compute->width = (uint64_t)(FIRST_STEP_NS / query->parsed.windows.every_ns) + 1;
        compute->turn_ns = clk_now_ns();
    }
    env->lookup = (struct job_lookup){.fresh = true};
    err = influxql_needs_tables(&query->parsed.statement, &compute->tables, &env->lookup);
    env->lookup.database = round->source;
    compute->state = COMPUTE_LOOKUP;
    *next = JOB_LOOKUP;
    return err;
}

enum err influxql_round_compute(struct round *round, struct job_env *env, enum job_next *ret_next)
{
    struct round_compute *compute = &round->compute;
    enum err err = ERR_OK;

    while (err == ERR_OK && *ret_next == JOB_DONE && compute->query_at < round->query_count) {
        switch (compute->state) {
        case COMPUTE_NEXT:
            err = lookup_tables(round, env, ret_next);
            break;
        case COMPUTE_LOOKUP:
            err = rollup_tables_check(&compute->chosen, &current(round)->parsed, env->schema);
            if (err == ERR_OK)
                err = begin_step(round, env);
            break;
        case COMPUTE_SELECTING:
            err = select_on(round, env, ret_next);
            break;
        case COMPUTE_CONFIRMING:
            err = confirm(round, env, ret_next);
            break;
        case COMPUTE_WRITING:
            count_rows(round, &env->write);
            break;
        }
    }
    return err;
}

enum err influxql_round_compute_fail(struct round *round, struct job_env *env, enum err err)
{
    struct round_compute *compute = &round->compute;
    struct err_note failure;

    if (err == ERR_UNAVAILABLE || err == ERR_CANCELED || compute->state == COMPUTE_CONFIRMING ||
        compute->query_at == round->query_count)
        return err;
    if ((err == ERR_LIMIT || err == ERR_TIMEOUT) && compute->state == COMPUTE_SELECTING &&
        step_windows(round) > 1) {
        start_over(round, env, step_windows(round) / NARROWS);
        return ERR_OK;
    }
    /* The width and the pending windows stay, so the next attempt has the same windows. */
    if ((err == ERR_LIMIT || err == ERR_INVALID) && compute->state == COMPUTE_SELECTING &&
        rollup_tables_fail(&compute->chosen, err)) {
        end_step(compute, env);
        /* The failed attempts must not use up the time of the other tables. */
        compute->turn_ns = clk_now_ns();
        compute->state = COMPUTE_NEXT;
        return ERR_OK;
    }
    /* This error has stopped all tables, so it must not be hidden by that of a single one. */
    err_save(&failure, err);
    next_query(round, env);
    round->queries[compute->query_at - 1].report.error = failure;
    return ERR_OK;
}

void influxql_round_compute_fini(struct round *round, struct job_env *env)
{
    end_step(&round->compute, env);
    bytes_fini(&round->compute.tables);
}
