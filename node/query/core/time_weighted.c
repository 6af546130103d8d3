#include "node/query/core/time_weighted.h"

#include <math.h>
#include <stdlib.h>

#include "node/query/core/collect_result.h"
#include "node/query/core/row_reader.h"
#include "storage/base/integers.h"
#include "storage/block/key_map.h"
#include "storage/scan/scan_value.h"

enum {
    STEP_WORK = 1 << 17, /* A step updates about this many cells. */
    SERIES_WORK = 32,    /* Beginning a run, a group or a window costs as much as this many. */
    RUN_ROWS_MAX = 512,
    SLICE_SHARE = 8, /* The slices of each reader take this share of the memory limit. */
    KEY_BYTES = 96,  /* What a key_map takes for each key, besides its bytes. */
};

/* Durations count in units of 2^64 ns, so that their product with a finite value is finite. */
#define WEIGHT_OF_NS 0x1p-64

static const char WHAT[] = "the windows of a time-weighted function";

/* One rule in one window of a group. */
struct cell {
    double weight; /* How long any value has held. */
    double sum;    /* The values times their weights, or the weight of the state. */
    double only;   /* The value if it was always the same, which needs no rounding; or else NaN. */
};

struct group {
    struct slice key;   /* Borrowed from the map. It comes first, for sorting. */
    struct cell *cells; /* Owned: by window, and then by rule. */
    uint32_t capacity;  /* In windows. */
};

struct source {
    struct row_reader *reader; /* Owned. NULL once it has no more rows. */
    struct row_run run;
    uint32_t at; /* The next row of the run. */
};

/* Windows are numbered backward from the last one, which is 0. */
struct time_weighted {
    struct job job;
    struct collect_task task;
    struct collect_result result;
    struct job_memory *memory;
    uint64_t work;           /* That of the current step. */
    int64_t from_ns, end_ns; /* The time that counts. The end is exclusive. */

    const char *fields[2]; /* The field, and its marker field if it has one. */
    struct source within, before;
    int64_t *starts_ns; /* Owned: the starts of the windows that have been reached. */
    uint32_t window_count, window_capacity;

    struct key_map map; /* The numbers of the groups, until those are sorted. */
    struct block_arena map_arena;
    uint64_t map_charged;
    struct group *groups; /* Owned. */
    uint32_t group_count, group_capacity;

    /* The current series while reading, and the next result while writing: */
    bool is_writing;
    uint32_t group, window;
    int64_t until_ns; /* The series has been accounted for from this time on. */
    struct watermarks_end watermarks;
    struct order_key series;
    char series_buffer[ORDER_KEY_MAX];

    /* Scratch space. */
    struct key_parts parts;
    struct order_tags tags;
    char key_buffer[ORDER_KEY_MAX];
};

/* Make sure that an array has the element `at`. `array` is the address of its pointer. */
static enum err reserve(struct job_memory *memory, void *array, uint32_t *capacity, uint32_t at,
                        size_t size)
{
    uint64_t count = (uint64_t)at + at / 2 + 1;
    enum err err = at < *capacity ? ERR_OK : job_memory_grow(memory, array, count, size, WHAT);

    if (err == ERR_OK && at >= *capacity)
        *capacity = (uint32_t)count;
    return err;
}

/* ---- Series and groups --------------------------------------------------------------------- */

static enum err add_group(struct time_weighted *job, struct slice key, uint64_t hash)
{
    enum err err = reserve(job->memory, &job->groups, &job->group_capacity, job->group_count,
                           sizeof *job->groups);

    if (err == ERR_OK)
        err = job_memory_charge(job->memory, key.size + KEY_BYTES, WHAT);
    if (err != ERR_OK)
        return err;
    job->map_charged += key.size + KEY_BYTES;
    if (!key_map_add(&job->map, &job->map_arena, hash, key.data, key.size))
        return err_set(ERR_NO_MEMORY, "no memory for %s", WHAT);
    job->group = job->group_count++;
    job->groups[job->group].key = job->map.keys[job->group];
    return ERR_OK;
}

/* Make the series of a source's run the current one, unless it is. */
static enum err enter_series(struct time_weighted *job, struct source *source)
{
    struct order_key key = row_reader_series(source->reader, 0);
    const struct order_tags *tags;
    uint64_t hash;

    if (job->series.data != NULL && order_key_compare(key, job->series) == 0)
        return ERR_OK;
    job->series = key;
    job->series.data = memcpy(job->series_buffer, key.data, key.size);
    job->until_ns = job->end_ns;
    job->window = 0;

    tags = row_reader_series_tags(source->reader, 0);
    job->watermarks = job_schema_end(job->result.env->schema, job->result.request->query.database,
                                     job->task.rules[0]->databases, tags->tags, tags->count);
    job->parts.tag_count = tags->count;
    memcpy(job->parts.tags, tags->tags, tags->count * sizeof *tags->tags);
    key = order_key_write(&job->parts, &job->result.request->query, job->key_buffer);
    hash = key_hash(key.data, key.group_size);
    job->group = key_map_find(&job->map, hash, key.data, key.group_size);
    return job->group != KEY_MAP_NONE
               ? ERR_OK
               : add_group(job, (struct slice){key.data, key.group_size}, hash);
}

/* ---- Windows ------------------------------------------------------------------------------- */

static enum err add_window(struct time_weighted *job)
{
    const struct windows *windows = job->task.windows;
    uint32_t at = job->window_count;
    int64_t end_ns = at > 0 ? job->starts_ns[at - 1] : job->end_ns;
    enum err err =
        reserve(job->memory, &job->starts_ns, &job->window_capacity, at, sizeof *job->starts_ns);

    if (err != ERR_OK)
        return err;
    job->starts_ns[job->window_count++] =
        windows->every_ns > 0 ? windows_start(windows, end_ns - 1) : INT64_MIN;
    job->work += SERIES_WORK;
    return ERR_OK;
}

/* Go back to the latest window that begins before `until_ns`, which has been reached. */
static void seek_window(struct time_weighted *job)
{
    uint32_t high = job->window_count - 1;

    while (job->starts_ns[job->window] >= job->until_ns) {
        uint32_t middle = ++job->window;

        middle += (high - middle) / 2;
        if (job->starts_ns[middle] >= job->until_ns)
            job->window = middle;
        else
            high = middle;
    }
}

/* ---- Values -------------------------------------------------------------------------------- */

static void add_value(struct cell *cell, struct scan_value state, struct scan_value value,
                      double weight)
{
    double number = state.type != 0
                        ? scan_value_is_true(scan_value_join(ROW_FILTER_EQUAL, value, state))
                        : points_number(value.type, value.bits);

    cell->only = cell->weight == 0 || cell->only == number ? number : (double)NAN;
    cell->weight += weight;
    cell->sum += number * weight;
}

/* Let a value hold from `from_ns` until `until_ns`, but in one window at most. */
static enum err hold(struct time_weighted *job, struct scan_value value, int64_t from_ns)
{
    struct group *group = &job->groups[job->group];
    uint32_t count = job->task.rule_count;
    double weight;
    enum err err;

    if (job->window_count == 0 || job->starts_ns[job->window_count - 1] >= job->until_ns)
        return add_window(job);
    seek_window(job);
    err = reserve(job->memory, &group->cells, &group->capacity, job->window,
                  count * sizeof *group->cells);
    if (err != ERR_OK)
        return err;
    from_ns = max_i64(from_ns, job->starts_ns[job->window]);
    weight = (double)((uint64_t)job->until_ns - (uint64_t)from_ns) * WEIGHT_OF_NS;
    for (uint32_t i = 0; i < count; i++)
        add_value(&group->cells[(size_t)job->window * count + i], job->task.rules[i]->weights.state,
                  value, weight);
    job->until_ns = from_ns;
    return ERR_OK;
}

/* Go on with a run. One value may hold through many windows, so a step can end within a row. */
static enum err take_rows(struct time_weighted *job, struct source *source)
{
    int64_t max_age_ns = job->task.rules[0]->weights.max_age_ns;
    const struct row_run *run = &source->run;
    enum err err = enter_series(job, source);

    job->work += SERIES_WORK;
    while (err == ERR_OK && source->at < run->count && job->work < STEP_WORK) {
        int64_t time_ns = run->times_ns[source->at], from_ns = max_i64(time_ns, job->from_ns);
        bool has_value = run->columns->present[source->at];

        if (!has_value && run->columns[1].present[source->at])
            job->until_ns = min_i64(job->until_ns, from_ns);
        if (has_value && max_age_ns > 0)
            job->until_ns = min_i64(job->until_ns, windows_shift(time_ns, 1, max_age_ns));
        job->until_ns = min_i64(job->until_ns, watermarks_limit(job->watermarks, time_ns));
        if (has_value && from_ns < job->until_ns)
            err = hold(job, scan_value_at(run->columns, source->at), from_ns);
        source->at += !has_value || from_ns >= job->until_ns;
        job->work += job->task.rule_count;
    }
    return err;
}

/* ---- Reading ------------------------------------------------------------------------------- */

static enum err open_source(struct time_weighted *job, struct job_env *env, int64_t from_ns,
                            int64_t to_ns, struct source *source)
{
    const struct collect_rule *rule = job->task.rules[0];
    struct row_column columns[] = {{NULL, 0, rule->field.type},
                                   {NULL, rule->marker != NULL ? 1 : ROW_NO_FIELD, FIELD_BOOL}};
    struct query query = job->result.request->query;
    uint64_t bytes = env->memory.limit / SLICE_SHARE / env->shards;
    enum err err;

    if (from_ns >= to_ns)
        return ERR_OK;
    query.agg = QUERY_RAW;
    query.every_ns = query.origin_ns = 0;
    query.groups_max = 0;
    query.from_ns = from_ns;
    query.to_ns = to_ns;
    query.limit = source == &job->before;
    query.slice =
        (struct query_slice){.descending = true, .bytes = (uint32_t)min_u64(bytes, UINT32_MAX)};
    row_reader_by_series(&query);
    job->fields[0] = rule->field.name;
    job->fields[1] = rule->marker;
    err = row_reader_new_merged(env, &query, rule->databases, job->fields,
                                1u + (rule->marker != NULL), &source->reader);
    if (err != ERR_OK)
        return err;
    return row_reader_select(source->reader, env, columns, 2,
                             source == &job->before ? 1 : RUN_ROWS_MAX);
}

static bool lacks_rows(const struct source *source)
{
    return source->reader != NULL && source->at == source->run.count;
}

static enum err read_run(struct source *source, struct job_env *env, enum job_next *ret_next)
{
    enum row_next next;
    enum err err = row_reader_read(source->reader, env, &next, &source->run);

    if (err != ERR_OK)
        return err;
    if (next == ROW_REQUEST) {
        *ret_next = JOB_REQUEST;
    } else if (next == ROW_END) {
        row_reader_free(source->reader, env);
        source->reader = NULL;
    } else {
        source->at = 0;
    }
    return ERR_OK;
}

/* The source with the next row. Series descend, and each ends with its row from before. */
static struct source *next_source(struct time_weighted *job)
{
    if (job->within.reader == NULL || job->before.reader == NULL)
        return job->within.reader != NULL ? &job->within : &job->before;
    return order_key_compare(row_reader_series(job->within.reader, 0),
                             row_reader_series(job->before.reader, 0)) >= 0
               ? &job->within
               : &job->before;
}

static enum err read_more(struct time_weighted *job, struct job_env *env, enum job_next *ret_next)
{
    if (lacks_rows(&job->within))
        return read_run(&job->within, env, ret_next);
    if (lacks_rows(&job->before))
        return read_run(&job->before, env, ret_next);
    if (job->within.reader != NULL || job->before.reader != NULL)
        return take_rows(job, next_source(job));
    if (job->group_count > 0)
        qsort(job->groups, job->group_count, sizeof *job->groups, slice_compare_cb);
    job->is_writing = true;
    job->group = job->window = 0;
    return collect_result_begin(&job->result);
}

/* ---- Writing ------------------------------------------------------------------------------- */

static double result_of(const struct collect_rule *rule, const struct cell *cell)
{
    if (rule->weights.state.type != 0)
        return cell->sum / WEIGHT_OF_NS / (double)rule->argument;
    return isnan(cell->only) ? cell->sum / cell->weight : cell->only;
}

static enum err write_window(struct time_weighted *job, const struct group *group, uint32_t window)
{
    uint32_t count = job->task.rule_count;
    const struct cell *cells = group->cells + (size_t)window * count;
    enum err err = ERR_OK;

    for (uint32_t i = 0; i < count && cells->weight > 0 && err == ERR_OK; i++) {
        struct summary_result result = {
            .window.start_ns = job->starts_ns[window],
            .call = i,
            .value = {.type = FIELD_FLOAT,
                      .bits = float_to_bits(result_of(job->task.rules[i], &cells[i]))}};

        err = collect_result_add(&job->result, &result);
    }
    job->work += count;
    return err;
}

/* Write the next window. `window` counts those that are left of the group before `group`. */
static enum err write_more(struct time_weighted *job, enum job_next *ret_next)
{
    struct group *group;

    if (job->window > 0)
        return write_window(job, &job->groups[job->group - 1], --job->window);
    if (job->group > 0) {
        job_memory_free(job->memory, job->groups[job->group - 1].cells);
        job->groups[job->group - 1].cells = NULL;
    }
    if (job->group == job->group_count) {
        collect_result_end(&job->result, false);
        *ret_next = JOB_DONE;
        return ERR_OK;
    }
    group = &job->groups[job->group++];
    job->window = group->capacity;
    job->work += SERIES_WORK;
    order_key_read(order_key_of(group->key), &job->tags);
    return collect_result_group(&job->result, &job->tags);
}

/* ---- The job ------------------------------------------------------------------------------- */

static enum err step(struct job *base, struct job_env *env, enum job_next *ret_next)
{
    struct time_weighted *job = (struct time_weighted *)(void *)base;
    enum err err = ERR_OK;

    *ret_next = JOB_MORE;
    for (job->work = 0; job->work < STEP_WORK && err == ERR_OK && *ret_next == JOB_MORE;)
        err = job->is_writing ? write_more(job, ret_next) : read_more(job, env, ret_next);
    return err;
}

static void free_job(struct job *base, struct job_env *env)
{
    struct time_weighted *job = (struct time_weighted *)(void *)base;

    collect_result_fini(&job->result);
    for (uint32_t i = 0; i < job->group_count; i++)
        job_memory_free(job->memory, job->groups[i].cells);
    job_memory_free(job->memory, job->groups);
    job_memory_refund(job->memory, job->map_charged);
    block_arena_fini(&job->map_arena);
    job_memory_free(job->memory, job->starts_ns);
    row_reader_free(job->before.reader, env);
    row_reader_free(job->within.reader, env);
    job_memory_free(job->memory, job);
}

enum err time_weighted_new(struct job_env *env, const struct collect_task *task,
                           struct job_request *request, struct job **ret_job)
{
    struct time_weighted *job = job_memory_take(&env->memory, 1, sizeof *job, WHAT);
    int64_t max_age_ns = task->rules[0]->weights.max_age_ns, from_ns = request->query.from_ns;
    int64_t oldest_ns = max_age_ns > 0 ? windows_shift(from_ns, -1, max_age_ns) : INT64_MIN;
    enum err err;

    if (job == NULL)
        return env->memory.refused;
    job->job = (struct job){.step = step, .free = free_job};
    job->task = *task;
    job->result = (struct collect_result){.task = &job->task, .env = env, .request = request};
    job->memory = &env->memory;
    job->from_ns = from_ns;
    job->end_ns = min_i64(request->query.to_ns, env->now_ns);
    err = open_source(job, env, from_ns, job->end_ns, &job->within);
    if (err == ERR_OK && from_ns < job->end_ns)
        err = open_source(job, env, oldest_ns, from_ns, &job->before);
    if (err != ERR_OK) {
        free_job(&job->job, env);
        return err;
    }
    *ret_job = &job->job;
    return ERR_OK;
}
