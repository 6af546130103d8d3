#include "node/query/core/series_walk.h"

#include <float.h>
#include <stdio.h>

#include "node/query/core/arena.h"
#include "storage/base/check.h"
#include "storage/base/integers.h"
#include "storage/text/quote.h"

enum {
    RUN_ROWS_MAX = 1024,
    RUN_SHARE = 512, /* A run has at most one cell for this many bytes of the account. */
    SLICE_SHARE = 4, /* The slices take this share of the account at most. */
    /* A shard takes several times the size of a slice to make it, and larger ones are no faster. */
    SLICE_BYTES = 1 << 20,
    LEVELS_MAX = 2 * COUNTER_CHANGES,
    LIMIT_FIRST = COUNTER_RISES + 4, /* The rows of each series that are requested for levels. */
    LIMIT_GROWS = 8,
};

static const char WHAT[] = "the last values before the time range";

struct stacked {
    struct stacked *next; /* That of the next series, in ascending order. */
    struct order_key key;
    struct series_walk_start start;
};

/* The levels of one series, nearest to the range first, while they are read. */
struct gathering {
    struct stacked *series; /* NULL if there is none. */
    uint32_t stage, count, rises;
    uint64_t rows, limit; /* The rows under the reader's limit, and that limit. */
    int64_t time_ns;      /* That of the last row. */
    struct counter_level *levels;
};

struct series_walk {
    struct series_walk_read read;
    struct query query;
    struct arena arena;               /* Owns the arrays, the stacks and the filters. */
    struct stacked **stacks;          /* The top of each lookback's stack. */
    struct series_walk_start *starts; /* Those of the current series. */
    const char *lookback_fields[2];
    struct stacked *bottom; /* That of the stack that is being filled. */
    struct gathering gathering;

    /* The lookback that is being read. It is `lookback_count` for the range, and then one more. */
    uint32_t stage;
    struct row_reader *reader; /* Owned. NULL between two stages. */
    struct row_run run;        /* Rows that have not been returned yet. */
    bool begins_series;        /* Their series has not been announced. */

    struct slice group; /* It is in `key_buffer`. */
    struct key_parts parts;
    struct order_tags tags;
    char key_buffer[ORDER_KEY_MAX];
};

/* ---- Readers ------------------------------------------------------------------------------- */

/* Add to a query's filter that a field is finite and not negative. */
static enum err keep_readings(struct series_walk *walk, const char *field, struct query *query)
{
    struct bytes filter = {0};
    enum err err = ERR_OK;

    row_filter_put_text(&filter, ROW_FILTER_FIELD, slice_from_text(field));
    row_filter_put_bits(&filter, ROW_FILTER_INT, 0);
    row_filter_put(&filter, ROW_FILTER_GREATER_EQUAL);
    row_filter_put_text(&filter, ROW_FILTER_FIELD, slice_from_text(field));
    row_filter_put_bits(&filter, ROW_FILTER_FLOAT, float_to_bits(DBL_MAX));
    row_filter_put(&filter, ROW_FILTER_LESS_EQUAL);
    row_filter_put(&filter, ROW_FILTER_AND);
    if (query->filter.size > 0) {
        bytes_put(&filter, query->filter.data, query->filter.size);
        row_filter_put(&filter, ROW_FILTER_AND);
    }
    if (filter.failed)
        err = err_set(ERR_NO_MEMORY, "no memory for %s", WHAT);
    else if ((query->filter.data = arena_copy(&walk->arena, bytes_slice(&filter))) == NULL)
        err = walk->arena.memory->refused;
    query->filter.size = filter.size;
    bytes_fini(&filter);
    return err;
}

static enum err open_reader(struct series_walk *walk, struct job_env *env, struct query *query,
                            const struct series_walk_read *read)
{
    uint64_t rows_max = 1 + env->memory.limit / RUN_SHARE / (read->column_count + 1);
    enum err err;

    if (query->from_ns >= query->to_ns) {
        walk->stage++;
        return ERR_OK;
    }
    query->agg = QUERY_RAW;
    query->every_ns = query->origin_ns = 0;
    query->times = false;
    query->groups_max = 0;
    query->slice.bytes =
        (uint32_t)min_u64(env->memory.limit / SLICE_SHARE / env->shards, SLICE_BYTES);
    row_reader_by_series(query);
    err = row_reader_new_merged(env, query, read->databases, read->fields, read->field_count,
                                &walk->reader);
    if (err == ERR_OK)
        err = row_reader_select(walk->reader, env, read->columns, read->column_count,
                                query->limit == 1 ? 1 : (uint32_t)min_u64(rows_max, RUN_ROWS_MAX));
    if (err != ERR_OK) {
        row_reader_free(walk->reader, env);
        walk->reader = NULL;
    }
    return err;
}

static enum err open_lookback(struct series_walk *walk, struct job_env *env)
{
    const struct series_walk_lookback *lookback = &walk->read.lookbacks[walk->stage];
    struct gathering *own = &walk->gathering;
    struct row_column column = {NULL, 0, lookback->type};
    struct series_walk_read read = {.databases = walk->read.databases,
                                    .fields = walk->lookback_fields,
                                    .field_count = lookback->marker != NULL ? 2 : 1,
                                    .columns = &column,
                                    .column_count = 1};
    struct query query = walk->query;
    enum err err = lookback->is_counter ? keep_readings(walk, lookback->field, &query) : ERR_OK;

    walk->lookback_fields[0] = lookback->field;
    walk->lookback_fields[1] = lookback->marker;
    query.from_ns = lookback->oldest_ns;
    query.to_ns = walk->query.from_ns;
    query.limit = 1;
    query.slice.descending = true;
    query.row_field = false;
    if (lookback->is_counter)
        query.limit = own->limit = own->series != NULL ? own->limit : LIMIT_FIRST;
    if (lookback->is_after) {
        query.from_ns = walk->query.to_ns;
        query.to_ns = INT64_MAX;
        query.slice.descending = false;
    }
    if (err == ERR_OK)
        err = open_reader(walk, env, &query, &read);
    if (err == ERR_OK && own->series != NULL)
        row_reader_resume(walk->reader,
                          (struct slice){own->series->key.data, own->series->key.size},
                          own->time_ns, 0);
    return err;
}

static enum err open_range(struct series_walk *walk, struct job_env *env)
{
    const struct series_walk_read *read = &walk->read;
    struct query query = walk->query;
    enum err err = ERR_OK;

    query.limit = read->only_first;
    if (read->only_first && read->lookbacks->is_counter)
        err = keep_readings(walk, read->lookbacks->field, &query);
    return err == ERR_OK ? open_reader(walk, env, &query, read) : err;
}

/* ---- Starts -------------------------------------------------------------------------------- */

/* Add a start for the series of the run, and copy its text. Returns NULL without memory. */
static struct stacked *push(struct series_walk *walk, struct scan_value value)
{
    struct order_key key = row_reader_series(walk->reader, 0);
    struct stacked **place = &walk->stacks[walk->stage];
    struct stacked *top = arena_take(
        &walk->arena, 1, sizeof *top + key.size + (value.type == FIELD_STRING ? value.size : 0));
    char *copy;

    if (top == NULL)
        return NULL;
    copy = (char *)(top + 1);
    key.data = memcpy(copy, key.data, key.size);
    if (value.type == FIELD_STRING)
        value.text = memcpy(copy + key.size, value.text, value.size);
    if (walk->read.lookbacks[walk->stage].is_after && *place != NULL)
        place = &walk->bottom->next; /* These series come in ascending order. */
    *top = (struct stacked){*place, key, {.value = value, .time_ns = walk->run.times_ns[0]}};
    return walk->bottom = *place = top;
}

/* A row without the value is a marker, after which its series has no start. */
static enum err push_start(struct series_walk *walk)
{
    if (walk->run.columns->present[0] && push(walk, scan_value_at(walk->run.columns, 0)) == NULL)
        return walk->arena.memory->refused;
    walk->run.count = 0;
    return ERR_OK;
}

/* ---- Levels -------------------------------------------------------------------------------- */

/* Returns whether the series needs no further reading. */
static bool add_reading(struct gathering *own, bool is_after, int64_t time_ns, uint64_t bits)
{
    struct counter_level *level = &own->levels[own->count - (own->count > 0)];

    if (own->count == 0 || bits != level->bits) {
        own->rises = own->count > 0 && (bits > level->bits) == is_after ? own->rises + 1 : 0;
        level = &own->levels[own->count++];
        *level = (struct counter_level){bits, time_ns, time_ns, 0};
    }
    *(is_after ? &level->last_ns : &level->first_ns) = time_ns;
    return ++level->count == COUNTER_REPEATS || own->rises == COUNTER_RISES ||
           own->count == LEVELS_MAX;
}

static enum err gather_levels(struct series_walk *walk, struct job_env *env)
{
    const struct points *values = walk->run.columns;
    struct gathering *own = &walk->gathering;
    bool is_after = walk->read.lookbacks[walk->stage].is_after, is_done = false;

    if (own->levels == NULL)
        own->levels = arena_take(&walk->arena, LEVELS_MAX, sizeof *own->levels);
    if (own->levels != NULL && own->series == NULL)
        own->series = push(walk, (struct scan_value){0});
    if (own->levels == NULL || own->series == NULL)
        return walk->arena.memory->refused;
    own->stage = walk->stage;
    for (uint32_t i = 0; i < walk->run.count && !is_done; i++, own->rows++) {
        own->time_ns = walk->run.times_ns[i];
        if (values->type != 0 && values->present[i]) /* The filter lets -0 pass. */
            is_done =
                add_reading(own, is_after, own->time_ns,
                            points_number(values->type, values->bits[i]) > 0 ? values->bits[i] : 0);
    }
    walk->run.count = 0;
    walk->begins_series = false;
    if (is_done && own->limit > LIMIT_FIRST && own->rows < own->limit / LIMIT_GROWS / LIMIT_GROWS) {
        own->limit /= LIMIT_GROWS;
        row_reader_change(walk->reader, env, own->limit, !is_after);
    } else if (is_done) {
        row_reader_skip_group(walk->reader);
    } else if (own->rows == own->limit) {
        own->limit *= LIMIT_GROWS;
        own->rows = 0;
        row_reader_free(walk->reader, env);
        walk->reader = NULL;
    }
    return ERR_OK;
}

static enum err keep_levels(struct series_walk *walk)
{
    struct gathering *own = &walk->gathering;
    struct counter_level *levels = arena_take(&walk->arena, own->count, sizeof *levels);

    if (levels == NULL)
        return walk->arena.memory->refused;
    for (uint32_t i = 0; i < own->count; i++)
        levels[walk->read.lookbacks[own->stage].is_after ? i : own->count - 1 - i] = own->levels[i];
    own->series->start.levels = levels;
    own->series->start.level_count = own->count;
    *own = (struct gathering){.limit = own->limit, .levels = own->levels};
    return ERR_OK;
}

/* ---- Series -------------------------------------------------------------------------------- */

/* Make the lowest of the series that are left the current one. Returns false if there is none. */
static bool begin_series(struct series_walk *walk)
{
    struct order_key key = {0};

    if (walk->run.count > 0)
        key = row_reader_series(walk->reader, 0);
    walk->begins_series = false;
    for (uint32_t i = 0; i < walk->read.lookback_count; i++) {
        const struct stacked *top = walk->stacks[i];

        DCHECK(top == NULL || top->key.data != NULL);
        if (top != NULL && (key.data == NULL || order_key_compare(top->key, key) < 0)) {
            key = top->key;
            walk->begins_series = true;
        }
    }
    if (key.data == NULL)
        return false;
    for (uint32_t i = 0; i < walk->read.lookback_count; i++) {
        const struct stacked *top = walk->stacks[i];
        bool is_own = top != NULL && order_key_compare(top->key, key) == 0;

        walk->starts[i] = is_own ? top->start : (struct series_walk_start){0};
        if (is_own)
            walk->stacks[i] = top->next;
    }
    order_key_read(key, &walk->tags);
    walk->parts.tag_count = walk->tags.count;
    memcpy(walk->parts.tags, walk->tags.tags, walk->tags.count * sizeof *walk->tags.tags);
    key = order_key_write(&walk->parts, &walk->query, walk->key_buffer);
    walk->group = (struct slice){key.data, key.group_size};
    return true;
}

static enum err read_run(struct series_walk *walk, struct job_env *env,
                         enum series_walk_next *ret_next)
{
    enum row_next next;
    enum err err = row_reader_read(walk->reader, env, &next, &walk->run);

    if (err != ERR_OK)
        return err;
    if (next == ROW_REQUEST)
        *ret_next = WALK_REQUEST;
    walk->begins_series = next == ROW_FIRST;
    if (next == ROW_END) {
        row_reader_free(walk->reader, env);
        walk->reader = NULL;
        walk->stage++;
    }
    return ERR_OK;
}

enum err series_walk_next(struct series_walk *walk, struct job_env *env,
                          enum series_walk_next *ret_next, struct row_run *ret_run)
{
    uint32_t range = walk->read.lookback_count;

    *ret_next = WALK_MORE;
    if (walk->gathering.series != NULL &&
        (walk->begins_series || walk->gathering.stage != walk->stage))
        return keep_levels(walk);
    if (walk->reader == NULL && walk->stage <= range)
        return walk->stage < range ? open_lookback(walk, env) : open_range(walk, env);
    if (walk->reader != NULL && walk->run.count == 0)
        return read_run(walk, env, ret_next);
    if (walk->stage < range)
        return walk->read.lookbacks[walk->stage].is_counter ? gather_levels(walk, env)
                                                            : push_start(walk);
    if (walk->reader == NULL || walk->begins_series) {
        *ret_next = begin_series(walk) ? WALK_SERIES : WALK_END;
        return ERR_OK;
    }
    *ret_next = WALK_ROWS;
    *ret_run = walk->run;
    walk->run.count = 0;
    return ERR_OK;
}

const struct series_walk_start *series_walk_starts(const struct series_walk *walk)
{
    return walk->starts;
}

static void name_series(const struct series_walk *walk, char *name, size_t capacity)
{
    size_t size =
        (size_t)snprintf(name, capacity, "%s", quote(slice_from_text(walk->query.table)).text);

    for (uint32_t i = 0; i < walk->tags.count; i++) {
        const struct tag *tag = &walk->tags.tags[i];
        size_t more = (size_t)snprintf(name + size, capacity - size, ",%s=%s",
                                       quote(tag->name).text, quote(tag->value).text);

        size += more < capacity - size ? more : 0;
        name[size] = '\0';
    }
}

void series_walk_begin_counter(const struct series_walk *walk, uint32_t lookback,
                               const struct summary_call *call, struct series_walk_counter *counter)
{
    const struct series_walk_start *before = &walk->starts[lookback];
    enum err err;

    name_series(walk, counter->name, sizeof counter->name);
    counter->state = (struct counter){.type = call->type,
                                      .modulus = float_from_bits(call->argument),
                                      .from_ns = walk->query.from_ns,
                                      .to_ns = walk->query.to_ns,
                                      .name = counter->name};
    err = counter_add_levels(&counter->state, before->levels, before->level_count,
                             (struct counter_sink){0});
    CHECK(err == ERR_OK); /* Nothing before the range is passed on or refused. */
}

const struct order_tags *series_walk_tags(const struct series_walk *walk)
{
    return &walk->tags;
}

struct slice series_walk_group(const struct series_walk *walk)
{
    return walk->group;
}

/* ---- Lifetime ------------------------------------------------------------------------------ */

enum err series_walk_new(struct job_env *env, const struct series_walk_read *read,
                         struct series_walk **ret_walk)
{
    struct series_walk *walk = job_memory_take(&env->memory, 1, sizeof *walk, WHAT);

    CHECK(!read->only_first || read->lookback_count > 0);
    if (walk == NULL)
        return env->memory.refused;
    walk->query = *read->query;
    walk->read = *read;
    walk->read.query = &walk->query;
    walk->arena = (struct arena){.memory = &env->memory, .what = WHAT};
    walk->stacks = arena_take(&walk->arena, read->lookback_count, sizeof(void *));
    walk->starts = arena_take(&walk->arena, read->lookback_count, sizeof *walk->starts);
    if (walk->stacks == NULL || walk->starts == NULL) {
        series_walk_free(walk, env);
        return env->memory.refused;
    }
    *ret_walk = walk;
    return ERR_OK;
}

void series_walk_free(struct series_walk *walk, struct job_env *env)
{
    if (walk == NULL)
        return;
    row_reader_free(walk->reader, env);
    arena_fini(&walk->arena);
    job_memory_free(&env->memory, walk);
}
