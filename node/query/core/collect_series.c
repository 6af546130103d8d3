#include "node/query/core/collect_series.h"

#include "node/query/core/collect_history.h"
#include "storage/base/check.h"

enum { ROW_WORK = 8, CALL_WORK = 64 }; /* Their costs, in values. */

static const char WHAT[] = "the points of a function";

/* Each database gets a walk. */
struct collect_series {
    struct collect_series_task task;
    struct series_walk_lookback lookbacks[2]; /* Before the range, and after it. */
    struct series_walk_counter counter;
    uint32_t database_at, group;
    bool has_rows;            /* The current series has some in the range, which are in `group`. */
    struct series_walk *walk; /* Owned. NULL between two walks. */
    bool has_walked;          /* All walks have ended. */
    struct collect_history *history; /* Owned. NULL unless it is for a rollup. */
    struct summary_line lines[];     /* Those of the current series. */
};

static bool is_counter(const struct collect_series *series)
{
    return series->task.plan->calls->function == SUMMARY_INCREASE;
}

static bool follows_changes(const struct collect_series *series)
{
    return series->history != NULL && series->task.rule->rollup->take_other != NULL;
}

static bool reads_after(const struct collect_series *series)
{
    return is_counter(series) && (!series->task.only_first || follows_changes(series));
}

static enum err begin_walk(struct collect_series *series, struct job_env *env)
{
    struct series_walk_read read = series->task.read;
    struct query query = *read.query;

    if (read.databases != NULL)
        query.database = read.databases[series->database_at];
    series->lookbacks[0] = series->lookbacks[1] =
        (struct series_walk_lookback){.field = read.fields[0],
                                      .type = series->task.plan->calls->type,
                                      .is_counter = true,
                                      .oldest_ns = INT64_MIN};
    series->lookbacks[1].is_after = true;
    read.query = &query;
    read.databases = NULL;
    read.lookbacks = series->lookbacks;
    read.lookback_count = (uint32_t)is_counter(series) + reads_after(series);
    read.only_first = series->task.only_first;
    return series_walk_new(env, &read, &series->walk);
}

/* Returns whether another walk follows. */
static bool end_walk(struct collect_series *series, struct job_env *env)
{
    const char *const *databases = series->task.read.databases;

    series_walk_free(series->walk, env);
    series->walk = NULL;
    return databases != NULL && databases[++series->database_at] != NULL;
}

/* The rows in the range decide the readings that are held before it, and some that follow it. */
static void report_others(const struct collect_series *series)
{
    const struct series_walk_counter *counter = &series->counter;
    struct collect_rollup *rollup = series->task.rule->rollup;

    for (uint32_t i = 0; i < counter->state.held_count && counter_may_revise(&counter->state); i++)
        rollup->take_other(rollup, counter->state.held[i].time_ns);
    for (uint32_t i = 0; i < counter->after.level_count; i++)
        rollup->take_other(rollup, counter->after.levels[i].first_ns);
}

static bool has_reading(const struct collect_series *series)
{
    return series->counter.state.latest.count > 0;
}

static enum err begin_series(struct collect_series *series)
{
    uint32_t group = 0;
    enum err err;

    memset(series->lines, 0, series->task.plan->call_count * sizeof *series->lines);
    if (!is_counter(series))
        return ERR_OK;
    series->lines->counter = &series->counter.state;
    series_walk_begin_counter(series->walk, 0, series->task.plan->calls, &series->counter);
    if (reads_after(series))
        series->counter.after = series_walk_starts(series->walk)[1];
    if (follows_changes(series))
        report_others(series);
    if (series->history == NULL || !has_reading(series))
        return ERR_OK;
    err = summary_group(series->task.summary, series_walk_group(series->walk), &group);
    return err == ERR_OK ? collect_history_add_start(series->history, group) : err;
}

static enum err end_series(struct collect_series *series)
{
    struct series_walk_counter *counter = &series->counter;
    bool has_rows = series->has_rows;

    series->has_rows = false;
    if (!has_rows || !is_counter(series))
        return ERR_OK;
    if (series->task.only_first) /* The shards have begun at the first reading. */
        return counter_is_plain(&counter->state) ? ERR_OK : ERR_END;
    return summary_end_counter(series->task.summary, series->group, 0, &counter->state,
                               counter->after.levels, counter->after.level_count);
}

static enum err add_run(struct collect_series *series, const struct row_run *run)
{
    struct summary *summary = series->task.summary;
    struct summary_rows rows = {.count = run->count,
                                .times_ns = run->times_ns,
                                .fields = run->columns,
                                .lines = series->lines};
    enum err err = summary_group(summary, series_walk_group(series->walk), &rows.group);

    series->has_rows = true;
    series->group = rows.group;
    /* Rows are added one by one until the series has its first reading, which has no step. */
    for (; series->history != NULL && !has_reading(series) && rows.start < run->count &&
           err == ERR_OK;
         rows.start++) {
        rows.count = 1;
        err = summary_add(summary, &rows);
        if (err == ERR_OK && has_reading(series))
            err = collect_history_add_first(series->history, rows.group, run->times_ns[rows.start]);
    }
    rows.count = run->count - rows.start;
    return err == ERR_OK ? summary_add(summary, &rows) : err;
}

enum err collect_series_step(struct collect_series *series, struct job_env *env, uint64_t *work,
                             enum job_next *ret_next)
{
    enum series_walk_next next = WALK_MORE;
    struct row_run run = {0};
    enum err err;

    *ret_next = JOB_MORE;
    if (series->has_walked) {
        *work += CALL_WORK;
        return collect_history_step(series->history, env, ret_next);
    }
    if (series->walk == NULL)
        return begin_walk(series, env);
    err = series_walk_next(series->walk, env, &next, &run);
    *work += CALL_WORK + (uint64_t)run.count * (ROW_WORK + series->task.read.column_count);
    if (err == ERR_OK && (next == WALK_SERIES || next == WALK_END))
        err = end_series(series);
    if (err != ERR_OK || next == WALK_ROWS)
        return err == ERR_OK ? add_run(series, &run) : err;
    if (next == WALK_REQUEST)
        *ret_next = JOB_REQUEST;
    series->has_walked = next == WALK_END && !end_walk(series, env);
    if (series->has_walked && series->history == NULL)
        *ret_next = JOB_DONE;
    return next == WALK_SERIES ? begin_series(series) : ERR_OK;
}

enum err collect_series_new(struct job_env *env, const struct collect_series_task *task,
                            struct collect_series **ret_series)
{
    struct collect_series *series = job_memory_take(
        &env->memory, 1, sizeof *series + task->plan->call_count * sizeof *series->lines, WHAT);

    if (series == NULL)
        return env->memory.refused;
    series->task = *task;
    CHECK(task->read.lookback_count == 0);
    CHECK(is_counter(series) ? task->plan->call_count == 1
                             : !task->only_first && task->rule->rollup == NULL);
    if (task->rule->rollup != NULL) {
        enum err err =
            collect_history_new(env, task->read.query, task->rule, task->summary, &series->history);

        if (err != ERR_OK) {
            collect_series_free(series, env);
            return err;
        }
    }
    *ret_series = series;
    return ERR_OK;
}

void collect_series_free(struct collect_series *series, struct job_env *env)
{
    if (series == NULL)
        return;
    collect_history_free(series->history, env);
    series_walk_free(series->walk, env);
    job_memory_free(&env->memory, series);
}
