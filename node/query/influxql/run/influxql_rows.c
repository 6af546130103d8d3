/*
 * influxql_rows.c - executes a SELECT without aggregates, streaming its rows table by table.
 *
 *     row_reader --> inputs --> transforms --> OFFSET, LIMIT --> fill --> formula --> response
 *
 * A transform works within each series, while the rows of a group stay sorted by time. The reader
 * therefore keeps the transforms of each series of the group: one for each input, then their rings.
 *
 * OFFSET and LIMIT count the rows of a group, or the results of each transform. SOFFSET and SLIMIT
 * count the groups of a table that have rows, in ascending order even with DESC.
 *
 * Each stage works on a run of rows, in place. A fill can change the type or the text of an input
 * that is no number, which all values of a column must share. With a fill, a run is therefore
 * computed and written in *stretches*, in which each such input has only values or only nulls.
 *
 * fill(previous) must not carry a value across a staleness marker. With it, the reader has a second
 * column for each input, which has its markers and does not make a row appear.
 *
 * A piece of the response always ends after a row, which is then its place (influxql_place.h).
 *
 * Memory   The reader's, and one run.
 * Thread   The job's.
 */
#include "node/query/influxql/run/influxql_run.h"

#include "node/query/core/fill.h"
#include "node/query/core/held_rows.h"
#include "node/query/core/row_reader.h"
#include "node/query/influxql/run/influxql_subquery.h"
#include "storage/base/check.h"
#include "storage/base/integers.h"
#include "storage/codec/column_string.h"
#include "storage/query/marker.h"

enum {
    STEP_CELLS = 1 << 18, /* A step ends after this many cells, even if it writes none. */
    RUN_COST = 32,        /* A run or a stretch counts as this many cells more. */
    RUN_ROWS_MAX = 1024,
    CACHED_CELLS = 1 << 15, /* So many stay in the CPU's cache. */
    /* A wider run may still have this many rows. Each of its columns takes some work, even one that
     * has no value. */
    WIDE_RUN_ROWS = 248,
    RUN_SHARE = 512, /* A run has at most one cell for this many bytes of the account. */
};

/* The state of an input of the plan. */
struct input {
    size_t ring_at;   /* The offset of its transform's ring in the state of a series. */
    uint64_t results; /* The transform's results in this group so far. */
    /* For fill(previous): the last value, and its presence code. A string is in `text`. */
    uint64_t previous;
    uint8_t previous_code;
    char *text;     /* Owned. */
    bool has_ended; /* The reader has passed a marker, and no value after it. */
};

struct rows_job {
    struct job job;
    const struct influxql_plan *plan;
    bool transforms;
    bool keeps_series;     /* The outer SELECT has to know the series of each row. */
    size_t state_size;     /* The bytes of the transforms of one series. */
    uint64_t end;          /* OFFSET + LIMIT, or UINT64_MAX without a limit. */
    uint32_t rows_max;     /* The most rows in a run. */
    uint32_t column_count; /* Those of the reader: the inputs, and perhaps their markers. */

    struct arena arena; /* Owns these arrays. */
    struct input *inputs;
    struct row_column *columns; /* Where each input is in the current table. */
    struct points *points;      /* The inputs of the current stretch. */
    uint8_t *kept;              /* For each row of a run, whether it has a value. */
    const char **fields;
    struct tag *tags;
    struct influxql_cell *cells;
    void *formula_memory;

    uint32_t tables_begun;
    const struct job_table *table;
    uint32_t field_count;
    bool reads_markers;        /* Some of the fields serve only the fill. */
    struct row_reader *reader; /* Owned. NULL between two tables. */
    /* The reader returns one row of each group, until it reaches the group before the first one to
     * show. */
    bool seeks;
    uint64_t groups_passed, groups_left;

    uint64_t rows;         /* The rows of this group so far. */
    uint32_t series_count; /* Its series whose transforms have begun. */
    bool has_series;       /* This group's series has been started in the response. */

    struct row_run run; /* Its count is that of the rows to show. */
    bool has_dropped;   /* It has only the reader's rows that are `kept`. */
    /* The rows of the current stretch are `first` to `next` - 1, and so many have been written. */
    uint32_t first, next, written;
    const struct points *values; /* The results of the formula for that stretch. */
};

/* ---- Tables -------------------------------------------------------------------------------- */

/* Each row of a subquery is a row of the result, even if all selected values are null. */
static bool keeps_empty_rows(const struct rows_job *job)
{
    return job->plan->clauses->sources->subquery != NULL && !job->transforms;
}

static uint32_t add_field(struct rows_job *job, const char *name)
{
    uint32_t at = 0;

    while (at < job->field_count && job->fields[at] != name &&
           !(marker_is_field(name) && strcmp(job->fields[at], name) == 0))
        at++;
    job->fields[at] = name;
    job->field_count += at == job->field_count;
    return at;
}

/* A single field has a value in each row that is shown, so nothing of it is filled. */
static void list_markers(struct rows_job *job)
{
    const struct influxql_plan *plan = job->plan;
    uint32_t selected = job->field_count;
    bool has_gaps = selected > 1 || job->transforms;

    for (uint32_t i = 0; plan->input_count + i < job->column_count; i++) {
        const struct job_field *marker = influxql_plan_marker(&plan->inputs[i], job->table);

        job->columns[plan->input_count + i] = (struct row_column){
            NULL, marker != NULL && has_gaps ? add_field(job, marker->name) : ROW_NO_FIELD,
            FIELD_BOOL};
    }
    job->reads_markers = job->field_count > selected;
}

static void list_fields(struct rows_job *job)
{
    bool names_a_column = false;

    job->field_count = 0;
    for (uint32_t i = 0; i < job->plan->input_count; i++) {
        const struct influxql_input *input = &job->plan->inputs[i];
        const struct job_field *field = influxql_plan_field(input, job->table);

        job->columns[i] =
            (struct row_column){input->is_tag && !job->transforms ? input->name : NULL,
                                ROW_NO_FIELD, influxql_plan_type(input, job->table)};
        names_a_column |= field != NULL || input->is_tag;
        if (field != NULL)
            job->columns[i].field = add_field(job, field->name);
    }
    if (names_a_column && keeps_empty_rows(job) && !job->plan->has_row_input)
        job->fields[job->field_count++] = HELD_ROWS_FIELD;
}

static bool selects_markers(const struct rows_job *job)
{
    for (uint32_t i = 0; i < job->field_count; i++) {
        if (marker_is_field(job->fields[i]))
            return true;
    }
    return false;
}

/* The limit that the shards can apply to each group, or 0. They can count rows only if each row
 * that they send becomes a row of the response. */
static uint64_t reader_limit(const struct rows_job *job)
{
    bool sends_others = job->reads_markers ||
                        (job->field_count > QUERY_FIELDS_MAX &&
                         (job->field_count < job->table->field_count || selects_markers(job)));

    return job->transforms || sends_others || job->end == UINT64_MAX ? 0 : job->end;
}

static void end_table(struct rows_job *job, struct job_env *env)
{
    row_reader_free(job->reader, env);
    job->reader = NULL;
}

/* Sorting the rows of many series by time costs more than all else that a subquery does. It can
 * return each series on its own if neither it nor the outer SELECT needs their order. */
static bool reads_by_series(const struct rows_job *job)
{
    const struct influxql_plan *plan = job->plan;
    const struct influxql_clauses *clauses = plan->clauses;

    return plan->outer != NULL && (plan->outer->takes_any_order || job->keeps_series) &&
           clauses->sources->subquery == NULL && clauses->fill != INFLUXQL_FILL_PREVIOUS &&
           clauses->limit == 0 && clauses->offset == 0 && clauses->series_limit == 0 &&
           clauses->series_offset == 0;
}

/* Where the current table is in the order of the response, relative to the place of a resumed
 * one. */
static int compare_with_place(const struct rows_job *job)
{
    const struct influxql_place *place = job->plan->with->place;
    int order = place != NULL ? slice_compare(slice_from_text(job->table->name), place->table) : 0;

    return place == NULL ? 1 : job->plan->clauses->descending ? -order : order;
}

static void resume(struct rows_job *job)
{
    const struct influxql_job *with = job->plan->with;

    job->rows = min_u64(with->place->rows, job->end);
    job->has_series = true;
    row_reader_resume(job->reader, with->place->key, with->place->time_ns, job->rows);
    influxql_response_continue(with->response, job->plan->term_count + 1);
}

static enum err begin_table(struct rows_job *job, struct job_env *env)
{
    const struct influxql_plan *plan = job->plan;
    const struct influxql_clauses *clauses = plan->clauses;
    uint32_t at = job->tables_begun++;
    struct query query = {0};
    enum err err;

    if (clauses->descending)
        at = plan->table_count - 1 - at;
    job->table = plan->tables[at];
    list_fields(job);
    if (job->field_count == 0 || compare_with_place(job) < 0)
        return ERR_OK;
    list_markers(job);
    err = influxql_plan_query(plan, at, &query);
    if (err != ERR_OK)
        return err;
    if (reads_by_series(job))
        row_reader_by_series(&query);
    job->seeks = clauses->series_offset > 0 || (clauses->descending && clauses->series_limit > 0);
    job->groups_passed = 0;
    job->groups_left = clauses->series_limit > 0 ? clauses->series_limit : INT64_MAX;
    query.limit = job->seeks ? 1 : reader_limit(job);
    query.slice.descending = clauses->descending && !job->seeks;
    err = row_reader_new_merged(env, &query, plan->databases[at], job->fields, job->field_count,
                                &job->reader);
    if (err == ERR_OK)
        err = row_reader_select(job->reader, env, job->columns, job->column_count, job->rows_max);
    if (err == ERR_OK && (job->transforms || job->keeps_series))
        err = row_reader_number_series(job->reader, env, job->state_size,
                                       clauses->sources->subquery != NULL ? HELD_ROWS_SUFFIX_SIZE
                                                                          : 0);
    if (err != ERR_OK) {
        end_table(job, env);
        return err;
    }
    if (plan->known_tags != NULL)
        row_reader_restrict(job->reader, plan->known_tags, plan->known_tag_count);
    if (compare_with_place(job) == 0)
        resume(job);
    return ERR_OK;
}

/* ---- Groups -------------------------------------------------------------------------------- */

/* Count groups for SOFFSET and SLIMIT. Ascending, stop at the last group to skip. With DESC, go one
 * group beyond the last to show, or to the end, and turn around there. */
static void seek(struct rows_job *job, struct job_env *env, enum row_next next)
{
    bool descending = job->plan->clauses->descending;
    uint64_t offset = job->plan->clauses->series_offset;

    if (next == ROW_FIRST) {
        if (++job->groups_passed < offset + (descending ? job->groups_left + 1 : 0))
            return;
    } else if (job->groups_passed > offset) {
        job->groups_left = job->groups_passed - offset;
    } else {
        end_table(job, env);
        return;
    }
    job->seeks = false;
    row_reader_change(job->reader, env, reader_limit(job), descending);
}

static void begin_group(struct rows_job *job)
{
    job->groups_left--;
    job->rows = 0;
    job->series_count = 0;
    job->has_series = false;
    for (uint32_t i = 0; i < job->plan->input_count; i++) {
        struct input *input = &job->inputs[i];

        input->results = 0;
        input->previous_code = 0;
        input->has_ended = false;
    }
}

static void write_series(struct rows_job *job)
{
    const struct influxql_plan *plan = job->plan;
    struct influxql_series series = {slice_from_text(job->table->name), job->tags,
                                     plan->group_count, plan->columns};
    const struct order_tags *tags =
        plan->group_count > 0 ? row_reader_series_tags(job->reader, 0) : NULL;

    for (uint32_t i = 0; i < plan->group_count; i++) {
        struct slice name = slice_from_text(plan->groups[i]);

        job->tags[i] = (struct tag){name, order_key_tag(tags, name)};
    }
    influxql_response_series(plan->with->response, &series);
    job->has_series = true;
}

/* ---- The rows to show ---------------------------------------------------------------------- */

/* Transform consecutive rows of the run that belong to one series. */
static void transform_rows(struct rows_job *job, uint32_t first, uint32_t count)
{
    const struct row_run *run = &job->run;
    struct transform *transforms = row_reader_series_state(job->reader, run->series[first]);
    bool is_new = run->series[first] == job->series_count;

    DCHECK(run->series[first] <= job->series_count);
    job->series_count += is_new;
    for (uint32_t i = 0; i < job->plan->input_count; i++) {
        const struct points *column = &run->columns[i];

        if (job->columns[i].field == ROW_NO_FIELD)
            continue;
        if (is_new)
            transforms[i] = (struct transform){.rule = job->plan->inputs[i].transforms[0]};
        transforms[i].ring = (void *)((char *)transforms + job->inputs[i].ring_at);
        transform_run(&transforms[i], run->times_ns + first, count,
                      &(struct points){column->type, column->bits + first, column->present + first,
                                       column->text});
    }
}

/* Replace the fields by the results that OFFSET and LIMIT leave. `rows` becomes the fewest results
 * of an input. */
static void transform_inputs(struct rows_job *job)
{
    uint64_t offset = job->plan->clauses->offset, end = job->end;
    uint32_t count = job->run.count;

    for (uint32_t first = 0, row = 1; row <= count; row++) {
        if (row < count && job->run.series[row] == job->run.series[first])
            continue;
        transform_rows(job, first, row - first);
        first = row;
    }
    job->rows = UINT64_MAX;
    for (uint32_t i = 0; i < job->plan->input_count; i++) {
        struct input *input = &job->inputs[i];
        struct points *column = &job->run.columns[i];
        uint8_t *present = column->present;
        uint64_t results = input->results;

        if (job->columns[i].field == ROW_NO_FIELD)
            continue;
        column->type = transform_type(job->plan->inputs[i].transforms[0].kind, column->type);
        for (uint32_t row = 0; row < count; row++) {
            results += present[row] != 0;
            present[row] = results > offset && results <= end ? present[row] : 0;
        }
        input->results = results;
        job->rows = min_u64(job->rows, results);
    }
}

/* A marker's own row may not be shown, so extend each marker to all rows up to the next value. */
static void extend_markers(struct rows_job *job)
{
    uint32_t count = job->plan->input_count;

    for (uint32_t i = 0; count + i < job->column_count; i++) {
        const uint8_t *present = job->run.columns[i].present;
        uint8_t *ended = job->run.columns[count + i].present;
        struct input *input = &job->inputs[i];

        for (uint32_t row = 0; row < job->run.count; row++)
            ended[row] = input->has_ended = !present[row] && (input->has_ended || ended[row]);
    }
}

static bool is_all_null(const uint8_t *present, uint32_t count)
{
    return present[0] == 0 && memcmp(present, present + 1, count - 1) == 0;
}

/* Mark the rows in which a field has a value. Returns whether all have one. */
static bool mark_kept(struct rows_job *job)
{
    uint32_t count = job->run.count;
    uint8_t *kept = memset(job->kept, 0, count);

    for (uint32_t i = 0; i < job->plan->input_count; i++) {
        const uint8_t *present = job->run.columns[i].present;

        if (job->columns[i].field == ROW_NO_FIELD || is_all_null(present, count))
            continue;
        if (memchr(present, 0, count) == NULL)
            return true;
        for (uint32_t row = 0; row < count; row++)
            kept[row] |= present[row];
    }
    return memchr(kept, 0, count) == NULL;
}

static void drop_empty_rows(struct rows_job *job)
{
    struct row_run *run = &job->run;
    const uint8_t *kept = job->kept;
    uint32_t count = run->count;

    job->has_dropped = !keeps_empty_rows(job) && !mark_kept(job);
    if (!job->has_dropped)
        return;
    for (uint32_t i = 0; i < job->column_count; i++) {
        const struct points points = run->columns[i];

        for (uint32_t row = 0, to = 0; row < count; to += kept[row++] != 0) {
            points.bits[to] = points.bits[row];
            points.present[to] = points.present[row];
        }
    }
    for (uint32_t row = 0, to = 0; job->keeps_series && row < count; to += kept[row++] != 0)
        run->series[to] = run->series[row];
    run->count = 0;
    for (uint32_t row = 0; row < count; run->count += kept[row++] != 0)
        run->times_ns[run->count] = run->times_ns[row];
}

/* Reduce a new run to the rows to show, of which `next` is the first. */
static void take_run(struct rows_job *job)
{
    uint64_t offset = job->plan->clauses->offset;

    if (job->transforms)
        transform_inputs(job);
    extend_markers(job);
    drop_empty_rows(job);
    if (!job->transforms) {
        job->run.count = (uint32_t)min_u64(job->run.count, job->end - job->rows);
        job->next = (uint32_t)min_u64(job->run.count, offset > job->rows ? offset - job->rows : 0);
        job->first = job->next;
        job->rows += job->run.count;
    }
    if (job->rows >= job->end)
        row_reader_skip_group(job->reader);
}

/* ---- Fills --------------------------------------------------------------------------------- */

static uint32_t stretch_end(const struct rows_job *job)
{
    uint32_t end = job->run.count;

    for (uint32_t i = 0; i < job->plan->input_count; i++) {
        const struct points *points = &job->run.columns[i];
        uint32_t row = job->first + 1;

        if (field_type_is_number(points->type))
            continue;
        while (row < end && points->present[row] == points->present[job->first])
            row++;
        end = row;
    }
    return end;
}

static void fill_with_number(const struct influxql_expr *number, struct points *points,
                             uint32_t count)
{
    unsigned from = number->kind == INFLUXQL_NUMBER ? FIELD_FLOAT : FIELD_INT;
    struct fill_rule rule = {.kind = FILL_VALUE, .value_type = from, .value = number->bits};
    uint64_t bits;
    uint8_t code;

    if (memchr(points->present, 0, count) == NULL)
        return;
    if (!field_type_is_number(points->type))
        points->type = from;
    code = fill_value(&rule, points->type, &bits);
    for (uint32_t row = 0; row < count; row++) {
        if (points->present[row] != 0)
            continue;
        points->bits[row] = bits;
        points->present[row] = code;
    }
}

/* `ended` tells for each row whether a marker has ended the value. It may be NULL. */
static enum err fill_with_previous(struct input *input, struct points *points, uint32_t count,
                                   const uint8_t *ended, struct job_memory *memory)
{
    bool has_strings = points->type == FIELD_STRING && points->present[0] != 0;
    uint32_t size;
    char *text;

    for (uint32_t row = 0; row < count; row++) {
        if (points->present[row] != 0) {
            input->previous = points->bits[row];
            input->previous_code = points->present[row];
        } else if (ended != NULL && ended[row]) {
            input->previous_code = 0;
        }
        points->bits[row] = input->previous;
        points->present[row] = input->previous_code;
    }
    if (!has_strings) {
        points->text = input->text;
        return ERR_OK;
    }
    size = column_string_size(input->previous);
    text = job_memory_resize(memory, input->text, size, 1, "fill(previous)");
    if (text == NULL)
        return memory->refused;
    input->text = memcpy(text, points->text + column_string_offset(input->previous), size);
    input->previous = column_string_make(0, size);
    return ERR_OK;
}

/* ---- The job ------------------------------------------------------------------------------- */

static enum err compute_stretch(struct rows_job *job, struct job_memory *memory)
{
    const struct influxql_plan *plan = job->plan;
    bool by_number = plan->clauses->fill == INFLUXQL_FILL_NUMBER;
    bool by_previous = plan->clauses->fill == INFLUXQL_FILL_PREVIOUS;
    enum err err = ERR_OK;
    uint32_t count;

    job->first = job->next;
    job->next = by_number || by_previous ? stretch_end(job) : job->run.count;
    job->written = 0;
    count = job->next - job->first;
    for (uint32_t i = 0; i < plan->input_count && err == ERR_OK; i++) {
        struct points *points = &job->points[i];
        const uint8_t *ended = job->column_count > plan->input_count
                                   ? job->run.columns[plan->input_count + i].present + job->first
                                   : NULL;

        *points = job->run.columns[i];
        points->bits += job->first;
        points->present += job->first;
        if (by_number)
            fill_with_number(plan->clauses->fill_value, points, count);
        else if (by_previous)
            err = fill_with_previous(&job->inputs[i], points, count, ended, memory);
    }
    if (err == ERR_OK)
        job->values = arith_formula_run(&plan->formula, job->points, count, job->formula_memory);
    return err;
}

/* The row of the reader's run that has become this row of the job's. */
static uint32_t row_before_dropping(const struct rows_job *job, uint32_t row)
{
    for (uint32_t at = 0; job->has_dropped && at <= row; at++)
        row += !job->kept[at];
    return row;
}

static void write_place(const struct rows_job *job, struct job_env *env)
{
    uint32_t row = job->first + job->written - 1;
    struct order_key key = row_reader_series(job->reader, row_before_dropping(job, row));
    size_t size = env->out.size;

    influxql_place_put(&(struct influxql_place){.now_ns = env->now_ns,
                                                .shape = influxql_place_shape(job->plan),
                                                .table = slice_from_text(job->table->name),
                                                .key = {key.data, key.size},
                                                .time_ns = job->run.times_ns[row],
                                                .rows = job->rows - (job->run.count - 1 - row)},
                       &env->out);
    env->place_size = env->out.size - size;
}

static void write_rows(struct rows_job *job, struct job_env *env)
{
    if (!job->has_series)
        write_series(job);
    if (job->keeps_series)
        influxql_subquery_set_origins(job->plan, job->run.series + job->first);
    job->written = influxql_plan_write(job->plan, job->run.times_ns + job->first, job->values,
                                       job->written, job->next - job->first, job->cells);
    if (job->plan->has_places && job_is_full(env))
        write_place(job, env);
}

/* Read the next run. *rows is increased by its size. */
static enum err read_run(struct rows_job *job, struct job_env *env, uint64_t *rows,
                         enum job_next *next)
{
    struct row_run run = {0};
    enum row_next row;
    enum err err = row_reader_read(job->reader, env, &row, &run);

    job->run.count = job->first = job->next = job->written = 0;
    if (err == ERR_BUSY && env->taken > 0) {
        *next = JOB_PAUSE;
        return ERR_OK;
    }
    if (err != ERR_OK)
        return err;
    *rows += run.count;
    if (row == ROW_REQUEST) {
        *next = JOB_REQUEST;
    } else if (job->seeks) {
        seek(job, env, row);
    } else if (row == ROW_END || (row == ROW_FIRST && job->groups_left == 0)) {
        end_table(job, env);
    } else {
        if (row == ROW_FIRST)
            begin_group(job);
        job->run = run;
        take_run(job);
    }
    return ERR_OK;
}

static enum err read_table(struct rows_job *job, struct job_env *env, enum job_next *next)
{
    const struct influxql_plan *plan = job->plan;
    uint64_t rows = 0, cells = 0;
    enum err err = ERR_OK;

    while (err == ERR_OK && job->reader != NULL && *next == JOB_MORE && !job_is_full(env) &&
           cells + rows * plan->formula.count < STEP_CELLS) {
        if (job->first + job->written < job->next) {
            write_rows(job, env);
            continue;
        }
        err = job->next < job->run.count ? compute_stretch(job, &env->memory)
                                         : read_run(job, env, &rows, next);
        cells += RUN_COST;
    }
    return err;
}

static enum err step(struct job *base, struct job_env *env, enum job_next *ret_next)
{
    struct rows_job *job = (struct rows_job *)base;
    enum err err = ERR_OK;

    *ret_next = JOB_MORE;
    if (job->reader == NULL && job->tables_begun < job->plan->table_count)
        err = begin_table(job, env);
    /* Once a part of the response has been sent, the statement cannot restart, so it waits for
     * memory. */
    if (err == ERR_BUSY && env->taken > 0) {
        job->tables_begun--;
        *ret_next = JOB_PAUSE;
        return ERR_OK;
    }
    if (err == ERR_OK)
        err = read_table(job, env, ret_next);
    if (job->reader == NULL && job->tables_begun == job->plan->table_count)
        *ret_next = JOB_DONE;
    return err;
}

/* A step works through the slices that have arrived, and then has to request more. */
static bool is_brief(const struct job *base)
{
    const struct rows_job *job = (const struct rows_job *)base;

    return job->plan->with->is_simple && !job->transforms &&
           (job->reader == NULL ||
            row_reader_bytes(job->reader) * job->plan->formula.count <= 2 * JOB_BRIEF_BYTES);
}

static void free_job(struct job *base, struct job_env *env)
{
    struct rows_job *job = (struct rows_job *)base;

    end_table(job, env);
    for (uint32_t i = 0; job->inputs != NULL && i < job->plan->input_count; i++)
        job_memory_free(&env->memory, job->inputs[i].text);
    arena_fini(&job->arena);
    job_memory_free(&env->memory, job);
}

static bool take_arrays(struct rows_job *job)
{
    const struct influxql_plan *plan = job->plan;
    struct arena *arena = &job->arena;

    job->inputs = arena_take(arena, plan->input_count, sizeof *job->inputs);
    job->columns = arena_take(arena, job->column_count, sizeof *job->columns);
    job->kept = arena_take(arena, job->rows_max, 1);
    job->points = arena_take(arena, plan->input_count, sizeof *job->points);
    job->fields = arena_take(arena, job->column_count + 1, sizeof *job->fields);
    job->tags = arena_take(arena, plan->group_count, sizeof *job->tags);
    job->cells = arena_take(arena, plan->term_count + 1, sizeof *job->cells);
    job->formula_memory = arena_take(arena, 1, arith_formula_size(&plan->formula, job->rows_max));
    if (job->inputs == NULL || job->columns == NULL || job->kept == NULL || job->points == NULL ||
        job->fields == NULL || job->tags == NULL || job->cells == NULL ||
        job->formula_memory == NULL)
        return false;
    job->state_size = job->transforms ? plan->input_count * sizeof(struct transform) : 0;
    for (uint32_t i = 0; job->transforms && i < plan->input_count; i++) {
        job->inputs[i].ring_at = job->state_size;
        job->state_size += transform_ring_size(&plan->inputs[i].transforms[0]);
    }
    return true;
}

static uint32_t count_columns(const struct influxql_plan *plan)
{
    for (uint32_t i = 0; i < plan->input_count; i++) {
        if (plan->inputs[i].marker.name != NULL && plan->clauses->fill == INFLUXQL_FILL_PREVIOUS)
            return 2 * plan->input_count;
    }
    return plan->input_count;
}

static uint32_t count_run_rows(const struct influxql_plan *plan, uint64_t end)
{
    uint64_t width = plan->formula.count + 3;
    uint64_t cells = max_u64(CACHED_CELLS, min_u64(end, WIDE_RUN_ROWS) * width);

    cells = min_u64(cells, plan->with->env->memory.limit / RUN_SHARE);
    return (uint32_t)min_u64(RUN_ROWS_MAX, 1 + cells / width);
}

enum err influxql_rows_new(const struct influxql_plan *plan, struct job **ret_job)
{
    const struct influxql_clauses *clauses = plan->clauses;
    struct job_env *env = plan->with->env;
    uint64_t end = clauses->limit > 0 ? clauses->offset + clauses->limit : UINT64_MAX;
    struct rows_job *job = job_memory_take(&env->memory, 1, sizeof *job, "a run of rows");

    if (job == NULL)
        return env->memory.refused;
    *job = (struct rows_job){
        .job = {.step = step, .free = free_job, .is_brief = is_brief},
        .plan = plan,
        .transforms = plan->input_count > 0 && plan->inputs[0].transform_count > 0,
        .keeps_series = influxql_subquery_keeps_series(plan),
        .rows_max = count_run_rows(plan, end),
        .column_count = count_columns(plan),
        .end = end,
        .arena = {.memory = &env->memory, .what = "a run of rows"},
    };
    if (!take_arrays(job)) {
        free_job(&job->job, env);
        return env->memory.refused;
    }
    *ret_job = &job->job;
    return ERR_OK;
}
