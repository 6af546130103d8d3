#include "node/query/core/period_scan.h"

#include "node/query/core/period_finder.h"
#include "storage/aggregate/summary.h"
#include "storage/base/check.h"

enum { ROW_WORK = 8, STEP_WORK = 64 }; /* Their costs, in values. */

static const char WHAT[] = "the periods of run()";

struct period_scan {
    struct period_task task;
    const char *database; /* Borrowed: that of the task's query. */
    struct arena arena;   /* Owns the arrays. */

    /* The walk's columns are the value and the marker of each key, and then those of the calls. Its
     * lookbacks are the keys, and then two for each increase. */
    struct series_walk_read read;
    const char **fields;
    struct row_column *columns;
    struct series_walk_lookback *lookbacks;
    struct series_walk *walk; /* Owned. */

    struct job_field *keys;
    uint32_t key_count;
    struct period_finder *finder; /* Owned. */

    struct summary_plan plan;
    uint32_t *column_of; /* The task's column for each call. */
    struct summary_line *lines;
    struct series_walk_counter *counters; /* Those of the increases. */
    uint32_t counter_count;
    bool has_integral;
    struct summary_memory memory;
    struct summary *summary; /* Owned. NULL if there is no call. */

    bool in_series;
    enum series_walk_next due; /* What the walk has returned, until the last series has ended. */
    struct slice group;        /* That of the current series, in `key_buffer`. */

    /* While results are taken: */
    struct period_rows *rows;
    uint32_t period, row; /* The latest period with a result, and the row that it has or would. */
    uint64_t maximum;     /* The first half of a spread. */

    char key_buffer[ORDER_KEY_MAX];
};

/* ---- The plan ------------------------------------------------------------------------------ */

/* Append a column of the walk, and return its position. `field` may be NULL. */
static uint32_t add_column(struct period_scan *scan, const char *field, unsigned type)
{
    uint32_t at = field != NULL ? 0 : ROW_NO_FIELD;

    while (at < scan->read.field_count && strcmp(scan->fields[at], field) != 0)
        at++;
    if (at == scan->read.field_count)
        scan->fields[scan->read.field_count++] = field;
    scan->columns[scan->read.column_count] = (struct row_column){NULL, at, type};
    return scan->read.column_count++;
}

static void add_key(struct period_scan *scan, const struct period_column *key)
{
    int64_t max_age_ns = scan->task.max_age_ns;

    (void)add_column(scan, key->field, key->type);
    (void)add_column(scan, key->marker, FIELD_BOOL);
    scan->keys[scan->key_count++] = (struct job_field){key->name, key->type};
    scan->lookbacks[scan->read.lookback_count++] = (struct series_walk_lookback){
        .field = key->field,
        .marker = key->marker,
        .type = key->type,
        .oldest_ns =
            max_age_ns > 0 ? windows_shift(scan->task.query->from_ns, -1, max_age_ns) : INT64_MIN};
}

static void add_call(struct period_scan *scan, uint32_t at, enum summary_function function)
{
    const struct period_column *column = &scan->task.columns[at];
    struct summary_call *call = &scan->plan.calls[scan->plan.call_count];

    scan->column_of[scan->plan.call_count++] = at;
    *call = (struct summary_call){.function = function,
                                  .type = column->type,
                                  .field = add_column(scan, column->field, column->type),
                                  .argument = column->argument};
    scan->has_integral |= function == SUMMARY_INTEGRAL;
    if (function == SUMMARY_INTEGRAL)
        call->marker = 1 + add_column(scan, column->marker, FIELD_BOOL);
    scan->counter_count += function == SUMMARY_INCREASE;
    for (uint32_t side = 0; function == SUMMARY_INCREASE && side < 2; side++)
        scan->lookbacks[scan->read.lookback_count++] =
            (struct series_walk_lookback){.field = column->field,
                                          .type = column->type,
                                          .is_counter = true,
                                          .is_after = side == 1,
                                          .oldest_ns = INT64_MIN};
}

static enum err make_plan(struct period_scan *scan)
{
    const struct period_task *task = &scan->task;
    struct arena *arena = &scan->arena;
    uint32_t count = task->column_count;

    scan->read.fields = scan->fields = arena_take(arena, 2 * count, sizeof *scan->fields);
    scan->read.columns = scan->columns = arena_take(arena, 2 * count, sizeof *scan->columns);
    scan->read.lookbacks = scan->lookbacks = arena_take(arena, 2 * count, sizeof *scan->lookbacks);
    scan->keys = arena_take(arena, count, sizeof *scan->keys);
    scan->plan.calls = arena_take(arena, 2 * count, sizeof *scan->plan.calls);
    scan->column_of = arena_take(arena, 2 * count, sizeof *scan->column_of);
    scan->lines = arena_take(arena, 2 * count, sizeof *scan->lines);
    if (scan->fields == NULL || scan->columns == NULL || scan->lookbacks == NULL ||
        scan->keys == NULL || scan->plan.calls == NULL || scan->column_of == NULL ||
        scan->lines == NULL)
        return arena->memory->refused;
    for (uint32_t i = 0; i < count; i++) {
        if (task->columns[i].is_key)
            add_key(scan, &task->columns[i]);
    }
    for (uint32_t i = 0; i < count; i++) {
        const struct period_column *column = &task->columns[i];

        if (column->result < PERIOD_FUNCTION || column->field == NULL)
            continue;
        add_call(scan, i, column->result == PERIOD_SPREAD ? SUMMARY_MAX : column->function);
        if (column->result == PERIOD_SPREAD)
            add_call(scan, i, SUMMARY_MIN);
    }
    scan->counters = arena_take(arena, scan->counter_count, sizeof *scan->counters);
    if (scan->counters == NULL)
        return arena->memory->refused;
    if (scan->plan.call_count <= SUMMARY_CALLS_MAX)
        return ERR_OK;
    return err_set(ERR_LIMIT, "GROUP BY run() exceeds the limit of %d functions: name the fields",
                   SUMMARY_CALLS_MAX);
}

/* ---- Results ------------------------------------------------------------------------------- */

static bool is_count(const struct period_column *column)
{
    return column->result == PERIOD_FUNCTION &&
           (column->function == SUMMARY_COUNT || column->function == SUMMARY_COUNT_DISTINCT);
}

/* Add the row of a final period, with the columns that need no summary. */
static enum err add_period(struct period_scan *scan, const struct period_list *list, uint32_t at)
{
    uint64_t length_ns = (uint64_t)list->starts_ns[at + 1] - (uint64_t)list->starts_ns[at];
    enum err err = period_rows_add(scan->rows, scan->group, list->starts_ns[at]);

    for (uint32_t i = 0; i < scan->task.column_count && err == ERR_OK; i++) {
        const struct period_column *column = &scan->task.columns[i];
        struct scan_value value = {.type = is_count(column) ? FIELD_INT : 0};

        if (column->result == PERIOD_VALUE)
            value = scan_value_at(&list->values, at);
        if (column->result == PERIOD_DURATION)
            value = (struct scan_value){.type = FIELD_FLOAT,
                                        .number = (double)length_ns / (double)column->argument};
        if (value.type != 0)
            err = period_rows_set(scan->rows, scan->rows->count - 1, i, value);
    }
    return err;
}

/* Results come in the order of the periods, and those of one period in the order of the calls. */
static enum err take_result(void *arg, const struct summary_result *result)
{
    struct period_scan *scan = arg;
    const struct period_list *list = period_finder_list(scan->finder);
    const struct summary_call *call = &scan->plan.calls[result->call];
    const struct period_column *column = &scan->task.columns[scan->column_of[result->call]];
    struct scan_value value = {.type = result->value.type, .bits = result->value.bits};

    while (list->starts_ns[scan->period] < result->window.start_ns)
        scan->row += list->values.present[scan->period++];
    CHECK(list->starts_ns[scan->period] == result->window.start_ns);
    if (!list->values.present[scan->period] || value.type == 0)
        return ERR_OK;
    if (value.type == FIELD_FLOAT && call->type != FIELD_FLOAT &&
        (call->function == SUMMARY_SUM || call->function == SUMMARY_INCREASE))
        return err_set(ERR_INVALID,
                       "the total of %.100s in a period does not fit into an integer: append "
                       "::float to the field",
                       column->name);
    if (column->result == PERIOD_TIME)
        value = (struct scan_value){.type = FIELD_INT, .bits = (uint64_t)result->time_ns};
    else if (value.type == FIELD_STRING)
        value = (struct scan_value){FIELD_STRING, (uint32_t)result->value.text.size,
                                    .text = result->value.text.data};
    else if (column->result == PERIOD_SPREAD && call->function == SUMMARY_MAX)
        scan->maximum = value.bits;
    else if (column->result == PERIOD_SPREAD && value.type == FIELD_INT &&
             exact_overflows(ROW_FILTER_SUBTRACT, scan->maximum, value.bits))
        return points_refuse_overflow();
    else if (column->result == PERIOD_SPREAD)
        value.bits = points_minus(value.type, scan->maximum, value.bits);
    return period_rows_set(scan->rows, scan->row, scan->column_of[result->call], value);
}

/* Turn the final periods into rows. The summary must have no rows of an open one that is known. */
static enum err end_periods(struct period_scan *scan, uint64_t *work)
{
    const struct period_list *list = period_finder_list(scan->finder);
    enum err err = ERR_OK;

    scan->period = 0;
    scan->row = scan->rows->count;
    for (uint32_t i = 0; i + 1 < list->count && err == ERR_OK; i++)
        err = list->values.present[i] ? add_period(scan, list, i) : ERR_OK;
    *work += (uint64_t)list->count * scan->task.column_count;
    while (scan->summary != NULL && err == ERR_OK)
        err = summary_next(scan->summary, take_result, scan, work);
    period_finder_forget(scan->finder);
    return err == ERR_END ? ERR_OK : err;
}

/* ---- Rows ---------------------------------------------------------------------------------- */

/* A summary has rows of one series at a time, which never tie. */
static enum err describe(void *arg, struct summary_series *ret_series)
{
    (void)arg;
    *ret_series = (struct summary_series){{"", 0}, NULL};
    return ERR_OK;
}

static void update_windows(struct period_scan *scan)
{
    const struct period_list *list = period_finder_list(scan->finder);

    scan->plan.starts_ns = list->starts_ns;
    scan->plan.start_count = list->count;
}

static enum err summarize(struct period_scan *scan, const struct row_run *run, uint32_t start,
                          uint32_t end)
{
    struct summary_rows rows = {0,           start,    end - start, run->times_ns, run->columns,
                                scan->lines, describe, NULL};

    update_windows(scan);
    return scan->summary != NULL && start < end ? summary_add(scan->summary, &rows) : ERR_OK;
}

/* Whether a step may yet be added to an earlier period. */
static bool holds_steps(const struct period_scan *scan)
{
    for (uint32_t i = 0; i < scan->counter_count; i++) {
        if (scan->counters[i].state.held_count > 0)
            return true;
    }
    return false;
}

static enum err add_run(struct period_scan *scan, const struct row_run *run, uint64_t *work)
{
    const struct period_list *list = period_finder_list(scan->finder);
    int64_t open_ns = list->starts_ns[list->count - 1];
    enum err err = period_finder_add(scan->finder, run);
    uint32_t before = run->count;

    if (err != ERR_OK || scan->has_integral || list->starts_ns[list->count - 1] <= open_ns)
        return err == ERR_OK ? summarize(scan, run, 0, run->count) : err;
    while (before > 0 && run->times_ns[before - 1] >= list->starts_ns[list->count - 1])
        before--;
    err = summarize(scan, run, 0, before);
    if (err == ERR_OK && !holds_steps(scan))
        err = end_periods(scan, work);
    return err == ERR_OK ? summarize(scan, run, before, run->count) : err;
}

static enum err begin_series(struct period_scan *scan, const struct job_env *env)
{
    const struct order_tags *tags = series_walk_tags(scan->walk);
    const struct series_walk_start *starts = series_walk_starts(scan->walk);
    struct series_walk_counter *counter = scan->counters;
    uint32_t lookback = scan->key_count;

    scan->in_series = true;
    scan->group = series_walk_group(scan->walk);
    scan->group.data = memcpy(scan->key_buffer, scan->group.data, scan->group.size);
    for (uint32_t i = 0; i < scan->plan.call_count; i++) {
        scan->lines[i] = (struct summary_line){0};
        if (scan->plan.calls[i].function != SUMMARY_INCREASE)
            continue;
        series_walk_begin_counter(scan->walk, lookback, &scan->plan.calls[i], counter);
        counter->after = starts[lookback + 1];
        scan->lines[i].counter = &counter++->state;
        lookback += 2;
    }
    return period_finder_begin(
        scan->finder, starts,
        job_schema_end(env->schema, scan->database, NULL, tags->tags, tags->count));
}

static enum err end_series(struct period_scan *scan, uint64_t *work)
{
    struct series_walk_counter *counter = scan->counters;
    enum err err = period_finder_end(scan->finder);

    scan->in_series = false;
    update_windows(scan);
    for (uint32_t i = 0; i < scan->plan.call_count && err == ERR_OK; i++) {
        if (scan->lines[i].counter == NULL)
            continue;
        err = summary_end_counter(scan->summary, 0, i, &counter->state, counter->after.levels,
                                  counter->after.level_count);
        counter++;
    }
    return err == ERR_OK ? end_periods(scan, work) : err;
}

enum err period_scan_step(struct period_scan *scan, struct job_env *env, struct period_rows *rows,
                          struct period_step *step)
{
    enum series_walk_next next = scan->due;
    struct row_run run = {0};
    enum err err = next == WALK_MORE ? series_walk_next(scan->walk, env, &next, &run) : ERR_OK;

    scan->rows = rows;
    step->work += STEP_WORK + (uint64_t)run.count * (ROW_WORK + scan->read.column_count);
    step->can_retry = err != ERR_OK;
    step->next = next == WALK_REQUEST ? JOB_REQUEST : JOB_MORE;
    step->ends_series =
        err == ERR_OK && scan->in_series && (next == WALK_SERIES || next == WALK_END);
    scan->due = step->ends_series ? next : WALK_MORE;
    if (err != ERR_OK || step->ends_series)
        return err == ERR_OK ? end_series(scan, &step->work) : err;
    if (next == WALK_END)
        step->next = JOB_DONE;
    if (next == WALK_SERIES)
        return begin_series(scan, env);
    return next == WALK_ROWS ? add_run(scan, &run, &step->work) : ERR_OK;
}

/* ---- Lifetime ------------------------------------------------------------------------------ */

static enum err reserve(struct summary_memory *memory, uint64_t bytes)
{
    return job_memory_charge(CONTAINER_OF(memory, struct period_scan, memory)->arena.memory, bytes,
                             WHAT);
}

static enum err open_parts(struct period_scan *scan, struct job_env *env)
{
    const struct period_task *task = &scan->task;
    struct period_rule rule = {scan->keys,       scan->key_count,      task->condition,
                               task->max_age_ns, task->query->from_ns, task->query->to_ns};
    enum err err = period_finder_new(env, &rule, &scan->finder);
    uint32_t group;

    scan->read.query = task->query;
    if (err == ERR_OK)
        err = series_walk_new(env, &scan->read, &scan->walk);
    if (err != ERR_OK || scan->plan.call_count == 0)
        return err;
    err = summary_new(&scan->plan, &scan->memory, &scan->summary);
    return err == ERR_OK ? summary_group(scan->summary, (struct slice){"", 0}, &group) : err;
}

enum err period_scan_new(struct job_env *env, const struct period_task *task,
                         struct period_scan **ret_scan)
{
    struct period_scan *scan = job_memory_take(&env->memory, 1, sizeof *scan, WHAT);
    enum err err;

    if (scan == NULL)
        return env->memory.refused;
    scan->task = *task;
    scan->database = task->query->database;
    scan->arena = (struct arena){.memory = &env->memory, .what = WHAT};
    scan->memory = (struct summary_memory){.limit = env->memory.limit, .reserve = reserve};
    err = make_plan(scan);
    if (err == ERR_OK)
        err = open_parts(scan, env);
    if (err != ERR_OK) {
        period_scan_free(scan, env);
        return err;
    }
    *ret_scan = scan;
    return ERR_OK;
}

void period_scan_free(struct period_scan *scan, struct job_env *env)
{
    if (scan == NULL)
        return;
    summary_free(scan->summary);
    job_memory_refund(&env->memory, scan->memory.reserved);
    series_walk_free(scan->walk, env);
    period_finder_free(scan->finder);
    arena_fini(&scan->arena);
    job_memory_free(&env->memory, scan);
}
