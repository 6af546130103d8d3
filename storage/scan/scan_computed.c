#include "storage/scan/scan_computed.h"

#include <stdlib.h>

#include "storage/base/check.h"
#include "storage/base/zeroed.h"
#include "storage/query/computed.h"
#include "storage/scan/scan_filter.h"
#include "storage/scan/scan_regions.h"

enum {
    BATCH_CELLS = 16 * 1024, /* Rows times terms of a batch, which keeps it in the CPU's cache. */
    /* The windows of so many series are computed at first. The number then follows their size. */
    SERIES_AT_FIRST = 16,
    SERIES_GROWTH_MAX = 64,
    WINDOW_BYTES = 64, /* A guess at what an aggregate takes for a window of a series. */
    /* The size of an inner aggregate, and what is added for the cost of beginning a scan. */
    INNER_BYTES = 1 << 20,
    INNER_BYTES_PER_SERIES = 16,
    INNER_BYTES_PER_SOURCE = 2048,
    INNER_BYTES_PER_HEAD_ROW = 16,
    VALUE_SIZE = sizeof(uint64_t) + 1, /* With its presence code. */
};

#define GROUP_NONE UINT32_MAX

/* The state of each series of the region. The arrays are owned, and indexed by slot. */
struct slots {
    uint32_t *groups;   /* GROUP_NONE until the series has a result. */
    int64_t *latest_ns; /* The last time of its runs so far. */
    bool *merges;       /* Its rows have to be merged. */
    /* One for each input. It is NULL if no input has a transform. */
    struct transform *transforms;
    uint64_t *rings;
};

struct computation {
    struct computed computed;
    struct formula formula;
    struct scan_expression *filter; /* Owned. NULL if all results count. */
    struct aggregate *into;
    uint32_t fields[QUERY_FIELDS_MAX]; /* The aggregate's field for each result. */

    struct query stored; /* The query with the fields that the inputs read. */
    char names[COMPUTED_INPUTS_MAX][NAME_SIZE_MAX + 1];
    uint32_t column_of[COMPUTED_INPUTS_MAX]; /* The position of each input's field in `stored`. */
    bool has_transforms;
    size_t ring_size; /* The bytes of all rings of one series. */

    char tags[QUERY_TAGS_MAX][NAME_SIZE_MAX + 1]; /* Those of an inner aggregate. */

    struct scan_regions regions;
    struct scan_region region;
    struct slots slots;
    bool assumes_order;
    bool has_merges; /* Whether one of slots.merges is set. */
    uint32_t slot;   /* The slot of the latest merged rows. */

    /* The rows that are being added. A column that they lack has the type 0. */
    const int64_t *times_ns;
    struct points columns[COMPUTED_INPUTS_MAX];
    struct bytes decoded; /* The memory of `columns`, unless the rows are merged. */

    /* The batch: up to `batch_rows` of those rows, from row `first` on. */
    uint32_t batch_rows, first;
    struct points inputs[COMPUTED_INPUTS_MAX];
    void *input_memory, *formula_memory; /* Owned. */
    const struct points *values;         /* The result of each term. */
    uint32_t rows;
    uint8_t counts[SCAN_VECTOR_ROWS]; /* Whether the row has a cell of the aggregate. */
    uint8_t passes[SCAN_VECTOR_ROWS];
    struct scan_vector_buffer kept; /* One result, without the rows that fail the filter. */
};

static enum err no_memory(void)
{
    return err_set(ERR_NO_MEMORY, "scan: no memory for computed columns");
}

/* ---- Batches -------------------------------------------------------------------------------- */

/* Copy the batch's rows of a column to an input, so that a transform can replace them. */
static void load_input(struct computation *own, uint32_t at, uint32_t rows)
{
    const struct points *column = &own->columns[own->column_of[at]];
    struct points *input = &own->inputs[at];

    input->type = own->computed.inputs[at].type;
    if (!field_type_is_number(column->type)) {
        memset(input->present, 0, rows);
        return;
    }
    memcpy(input->bits, column->bits + own->first, rows * sizeof *input->bits);
    memcpy(input->present, column->present + own->first, rows);
    if (column->type == FIELD_FLOAT && own->computed.windows.agg == QUERY_RAW)
        points_drop_nans(input, rows);
    for (uint32_t row = 0; column->type != input->type && row < rows; row++)
        input->bits[row] = points_cast(column->type, input->type, input->bits[row]);
}

/* Transform rows of one series in the batch, and assign them to the cells of the aggregate. */
static enum err add_piece(struct computation *own, uint32_t slot, uint32_t start, uint32_t rows)
{
    const struct computed *computed = &own->computed;
    const int64_t *times_ns = own->times_ns + own->first + start;
    uint32_t *group = &own->slots.groups[slot], early = 0;
    enum err err = ERR_OK;

    for (uint32_t i = 0; own->has_transforms && i < computed->input_count; i++) {
        struct points piece = {computed->inputs[i].type, own->inputs[i].bits + start,
                               own->inputs[i].present + start, NULL};

        if (!computed->inputs[i].has_transform)
            continue;
        transform_run(&own->slots.transforms[(size_t)slot * computed->input_count + i], times_ns,
                      rows, &piece);
        own->inputs[i].type = piece.type;
    }
    if (times_ns[0] < computed->from_ns)
        early = scan_decode_find_time(times_ns, rows, computed->from_ns);
    if (times_ns[rows - 1] >= computed->to_ns && computed->to_ns != INT64_MAX)
        rows = scan_decode_find_time(times_ns, rows, computed->to_ns);
    if (early >= rows)
        return ERR_OK;
    memset(own->counts + start + early, 1, rows - early);
    if (*group == GROUP_NONE)
        err = scan_group_find(own->regions.decode.snapshot->series, &own->stored,
                              own->regions.match.ids[own->region.lo + slot], own->into, group);
    return err == ERR_OK ? aggregate_rows(own->into, *group, start + early, rows - early) : err;
}

/* Refuse an overflow in a row that counts and passes. In other rows, it becomes null. */
static enum err check_overflows(const struct computation *own, const struct points *values,
                                const uint8_t *passes)
{
    if (!points_have_overflow(values, 0, own->rows))
        return ERR_OK;
    for (uint32_t row = 0; row < own->rows; row++) {
        if (values->present[row] != POINTS_OVERFLOW)
            continue;
        if (own->counts[row] && (passes == NULL || passes[row]))
            return points_refuse_overflow();
        values->present[row] = 0;
    }
    return ERR_OK;
}

static enum err load_operand(void *arg, uint32_t field, struct scan_vector *ret_vector)
{
    const struct computation *own = arg;
    uint32_t count;
    const struct slice *names = scan_expression_fields(own->filter, &count);

    if (field == SCAN_EXPRESSION_TIME) {
        ret_vector->bits = (const uint64_t *)own->times_ns + own->first;
        return ERR_OK;
    }
    *ret_vector = scan_vector_constant((struct scan_value){0});
    for (uint32_t i = 0; i < own->computed.operand_count; i++) {
        const struct points *values = &own->values[own->computed.operands[i].term];

        if (!slice_equal(own->computed.operands[i].name, names[field]))
            continue;
        if (check_overflows(own, values, NULL) != ERR_OK)
            return ERR_INVALID;
        if (values->type == FIELD_FLOAT)
            points_drop_nans(values, own->rows);
        points_clear_nulls(values, own->rows);
        *ret_vector = (struct scan_vector){SCAN_VECTOR_VALUES, values->type, values->present,
                                           .bits = values->bits};
    }
    return ERR_OK;
}

/* Add a result of the batch. `passes` is NULL if there is no filter. */
static enum err add_result(struct computation *own, uint32_t at, const uint8_t *passes)
{
    struct points result = own->values[own->computed.results[at]];
    uint32_t rows = own->rows;
    enum err err = check_overflows(own, &result, passes);

    if (err != ERR_OK)
        return err;
    if (passes != NULL) {
        for (uint32_t row = 0; row < rows; row++)
            own->kept.present[row] = result.present[row] & passes[row];
        result.present = own->kept.present;
        result.bits = memcpy(own->kept.bits, result.bits, rows * sizeof *result.bits);
    }
    points_clear_nulls(&result, rows);
    return aggregate_values(own->into, own->fields[at],
                            points_have_null(&result, rows) ? result.present : NULL, result.bits,
                            NULL);
}

static enum err add_results(struct computation *own)
{
    const uint8_t *passes = NULL;
    struct scan_vector truth;
    enum err err = ERR_OK;

    own->values = arith_formula_run(&own->formula, own->inputs, own->rows, own->formula_memory);
    if (own->filter != NULL) {
        err = scan_expression_run(own->filter, own->rows, load_operand, own, &truth);
        passes = err == ERR_OK ? scan_vector_truth(&truth, own->rows, own->passes) : NULL;
    }
    for (uint32_t i = 0; i < own->computed.result_count && err == ERR_OK; i++)
        err = add_result(own, i, passes);
    return err;
}

/* Add runs of the current rows, which ascend. A batch can span many short runs. It then also
 * computes the rows between them, and ignores the results. */
static enum err add_runs(struct computation *own, const struct scan_run *runs, uint32_t count)
{
    const struct scan_run *run = runs, *last = runs + count - 1;
    uint32_t end = 0;
    enum err err = ERR_OK;

    while (run <= last && err == ERR_OK) {
        own->first = run->start > end ? run->start : end;
        end = last->start + last->rows;
        end = end - own->first > own->batch_rows ? own->first + own->batch_rows : end;
        own->rows = end - own->first;
        memset(own->counts, 0, own->rows);
        for (uint32_t i = 0; i < own->computed.input_count; i++)
            load_input(own, i, own->rows);
        aggregate_begin(own->into, own->times_ns + own->first);
        for (; run <= last && run->start < end && err == ERR_OK; run++) {
            uint32_t from = run->start > own->first ? run->start : own->first;
            uint32_t to = run->start + run->rows < end ? run->start + run->rows : end;

            err = add_piece(own, run->slot, from - own->first, to - from);
            if (to < run->start + run->rows)
                break;
        }
        if (err == ERR_OK)
            err = add_results(own);
        if (err == ERR_OK && own->rows == own->batch_rows)
            err = scan_check(own->regions.limits);
    }
    return err;
}

/* ---- Series that are in order ---------------------------------------------------------------- */

/* Mark the series that have a run out of order in this section. Merging can cut a section that is
 * too large, so the series of such a section are marked too. */
static enum err check_order(void *arg, struct scan_decode *decode)
{
    struct computation *own = arg;
    enum err err = scan_decode_runs(decode);
    bool is_large = (uint64_t)decode->section_rows * own->stored.field_count * VALUE_SIZE >
                    decode->limits->memory_bytes / 2;

    for (uint32_t i = 0; err == ERR_OK && i < decode->run_count; i++) {
        const struct scan_run *run = &decode->runs[i];

        if (is_large || run->first_ns <= own->slots.latest_ns[run->slot])
            own->has_merges = own->slots.merges[run->slot] = true;
        own->slots.latest_ns[run->slot] = run->last_ns;
    }
    return err;
}

static enum err decode_columns(struct computation *own, struct scan_decode *decode)
{
    size_t rows = decode->section_rows, count = own->stored.field_count;
    uint64_t *bits;
    enum err err = ERR_OK;

    bytes_clear(&own->decoded);
    bits = (void *)bytes_add(&own->decoded, rows * count * VALUE_SIZE);
    if (bits == NULL)
        return no_memory();
    memset(own->columns, 0, count * sizeof *own->columns);
    for (uint32_t i = 0; i < decode->asked_count && err == ERR_OK; i++) {
        const struct scan_field *field = &decode->asked[i];
        struct points *column;

        if (field->values == 0 || field->column >= count)
            continue;
        column = &own->columns[field->column];
        *column = (struct points){field->type, bits + field->column * rows,
                                  (uint8_t *)(bits + count * rows) + field->column * rows, NULL};
        err =
            section_read_some_values(&decode->reader, field->field, decode->first_row,
                                     decode->end_row, column->present, column->bits, &column->text);
    }
    return err;
}

/* Returns ERR_END if the scan has wrongly assumed that the runs are in order. */
static enum err add_section(void *arg, struct scan_decode *decode)
{
    struct computation *own = arg;
    enum err err = own->assumes_order ? check_order(own, decode) : scan_decode_runs(decode);

    if (err != ERR_OK || decode->kept == 0)
        return err;
    if (own->assumes_order && own->has_merges)
        return ERR_END;
    err = scan_decode_fields(decode, 1);
    if (err == ERR_OK)
        err = scan_filter_section(decode);
    if (err != ERR_OK || decode->kept == 0)
        return err;
    err = scan_decode_times(decode);
    if (err == ERR_OK)
        err = decode_columns(own, decode);
    own->times_ns = decode->times_ns;
    return err == ERR_OK ? add_runs(own, decode->runs, decode->run_count) : err;
}

/* ---- Series that are merged ------------------------------------------------------------------ */

static enum err add_merged(void *arg, uint32_t id, const struct scan_chunk *chunk, uint32_t start,
                           uint32_t rows)
{
    struct computation *own = arg;
    const uint32_t *ids = own->regions.match.ids + own->region.lo;

    if (ids[own->slot] != id)
        own->slot = scan_match_lower_bound(ids, own->region.hi - own->region.lo, id);
    memset(own->columns, 0, own->stored.field_count * sizeof *own->columns);
    for (uint32_t i = 0; i < chunk->field_count; i++) {
        const struct scan_values *values = &chunk->fields[i];

        if (values->column < own->stored.field_count)
            own->columns[values->column] =
                (struct points){own->regions.decode.columns[values->column].type, values->bits,
                                values->present, NULL};
    }
    own->times_ns = chunk->times_ns;
    return add_runs(own, &(struct scan_run){.slot = own->slot, .start = start, .rows = rows}, 1);
}

static enum err merge_part(void *arg, const struct scan_region *part, enum scan_fit *ret_fit)
{
    struct computation *own = arg;

    return scan_regions_collect(&own->regions, part, add_merged, own, ret_fit);
}

/* ---- Regions -------------------------------------------------------------------------------- */

static void slots_fini(struct slots *slots)
{
    free(slots->groups);
    free(slots->latest_ns);
    free(slots->merges);
    free(slots->transforms);
    free(slots->rings);
}

static size_t slot_size(const struct computation *own)
{
    return sizeof(uint32_t) + sizeof(int64_t) + sizeof(bool) + own->ring_size +
           (own->has_transforms ? own->computed.input_count * sizeof(struct transform) : 0);
}

static enum err slots_init(struct computation *own, size_t count)
{
    const struct computed *computed = &own->computed;
    struct slots *slots = &own->slots;
    uint64_t *ring;

    *slots = (struct slots){.groups = malloc(count * sizeof *slots->groups),
                            .latest_ns = malloc(count * sizeof *slots->latest_ns),
                            .merges = calloc(count, sizeof *slots->merges)};
    if (slots->groups == NULL || slots->latest_ns == NULL || slots->merges == NULL)
        return no_memory();
    for (size_t slot = 0; slot < count; slot++) {
        slots->groups[slot] = GROUP_NONE;
        slots->latest_ns[slot] = INT64_MIN;
    }
    if (!own->has_transforms)
        return ERR_OK;
    slots->transforms = calloc(count, computed->input_count * sizeof *slots->transforms);
    slots->rings = ring = malloc(count * own->ring_size + 1);
    if (slots->transforms == NULL || ring == NULL)
        return no_memory();
    for (size_t i = 0; i < count * computed->input_count; i++) {
        slots->transforms[i].rule = computed->inputs[i % computed->input_count].rule;
        slots->transforms[i].ring = ring;
        ring += transform_ring_size(&slots->transforms[i].rule) / sizeof *ring;
    }
    return ERR_OK;
}

static enum err add_series(struct computation *own)
{
    struct scan_decode *decode = &own->regions.decode;
    struct scan_region part = own->region;
    enum err err;

    err = own->assumes_order ? ERR_OK : scan_decode_region(decode, &part, check_order, own);
    part.only = own->has_merges ? own->slots.merges : NULL;
    part.want = false;
    if (err == ERR_OK)
        err = scan_decode_region(decode, &part, add_section, own);
    if (err != ERR_OK || !own->has_merges)
        return err;
    bytes_fini(&own->decoded);
    part.want = true;
    return scan_regions_run_part(&own->regions, &part, SCAN_BY_TIME, merge_part, own);
}

static enum err add_region(void *arg, const struct scan_region *region, enum scan_fit *ret_fit)
{
    struct computation *own = arg;
    uint32_t count = region->hi - region->lo;
    enum err err;

    if (count > 1 && (uint64_t)count * slot_size(own) > own->regions.limits->memory_bytes / 2) {
        *ret_fit = SCAN_TOO_MANY_SERIES;
        return ERR_OK;
    }
    own->region = *region;
    own->has_merges = false;
    own->slot = 0;
    err = slots_init(own, count);
    if (err == ERR_OK)
        err = add_series(own);
    slots_fini(&own->slots);
    return err;
}

static enum err add_regions(struct computation *own)
{
    enum err err;

    own->regions.row_size = 0; /* Most rows are not collected, so there is nothing to estimate. */
    own->regions.collect.budget = own->regions.limits->memory_bytes / 2;
    own->assumes_order = true;
    err = scan_regions_run(&own->regions, SCAN_WHOLE_SERIES, add_region, own);
    if (err != ERR_END)
        return err;
    aggregate_clear(own->into);
    own->assumes_order = false;
    return scan_regions_run(&own->regions, SCAN_WHOLE_SERIES, add_region, own);
}

/* ---- Windows -------------------------------------------------------------------------------- */

/* Find the end of a series in the result of an aggregate, which stores its tags only once. */
static uint32_t series_end(const struct columns *result, uint32_t start)
{
    uint32_t end = result->rows;

    for (uint32_t i = 0; i < result->count; i++) {
        const uint64_t *values = result->columns[i].values;
        uint32_t row = start + 1;

        if (result->columns[i].kind != COLUMN_TAG)
            continue;
        while (row < end && values[row] == values[start])
            row++;
        end = row;
    }
    return end;
}

/* Prepare slot 0 for the series that begins in a row of that result. */
static enum err begin_series(struct computation *own, const struct columns *result, uint32_t row)
{
    struct slice values[QUERY_TAGS_MAX];

    for (uint32_t i = 0; own->has_transforms && i < own->computed.input_count; i++) {
        struct transform *transform = &own->slots.transforms[i];

        *transform = (struct transform){.rule = transform->rule, .ring = transform->ring};
    }
    for (uint32_t i = 0; i < own->stored.group_count; i++) {
        const struct column *tag = columns_find(result, COLUMN_TAG, own->stored.group_by[i]);

        values[i] = tag != NULL && tag->present[row] ? columns_text(tag, row) : slice_from_text("");
    }
    return aggregate_group(own->into, values, &own->slots.groups[0]);
}

static enum err add_windows(struct computation *own, const struct columns *result)
{
    struct scan_run run = {0};
    enum err err = ERR_OK;

    for (uint32_t i = 0; i < own->stored.field_count; i++) {
        const struct column *column = columns_find(result, COLUMN_FIELD, own->stored.fields[i]);

        own->columns[i] = (struct points){0};
        if (column != NULL)
            own->columns[i] = (struct points){column->type, column->values, column->present, NULL};
    }
    for (; run.start < result->rows && err == ERR_OK; run.start += run.rows) {
        run.rows = series_end(result, run.start) - run.start;
        own->times_ns = (const int64_t *)result->columns[0].values;
        err = begin_series(own, result, run.start);
        if (err == ERR_OK)
            err = add_runs(own, &run, 1);
    }
    return err;
}

/* Compute the inner aggregate, and report the memory that it took. */
static enum err aggregate_series_of(const struct snapshot *snapshot, const struct query *inner,
                                    const struct scan_limits *limits, struct columns *ret_result,
                                    uint64_t *ret_bytes)
{
    struct aggregate *aggregate = NULL;
    enum err err = aggregate_new(inner, limits->memory_bytes / 2, &aggregate);

    if (err == ERR_OK)
        err = scan_aggregate(snapshot, inner, limits, aggregate);
    if (err == ERR_OK) {
        *ret_bytes = aggregate_bytes(aggregate);
        err = aggregate_finish(aggregate, ret_result);
    }
    aggregate_free(aggregate);
    return err;
}

/* A small inner aggregate stays in the CPU's cache, and reuses the memory of the one before. But
 * each scan finds the series again, examines every source, and decodes the head's blocks. */
static uint64_t inner_bytes(const struct scan_regions *regions)
{
    const struct snapshot *snapshot = regions->decode.snapshot;
    uint64_t bytes = INNER_BYTES + (uint64_t)regions->match.count * INNER_BYTES_PER_SERIES;

    for (uint32_t i = 0; i < snapshot->source_count; i++) {
        const struct snapshot_source *source = &snapshot->sources[i];

        bytes += source->segment != NULL ? INNER_BYTES_PER_SOURCE
                                         : (uint64_t)source->rows * INNER_BYTES_PER_HEAD_ROW;
    }
    return bytes < regions->limits->memory_bytes / 4 ? bytes : regions->limits->memory_bytes / 4;
}

static struct query inner_query(struct computation *own)
{
    const struct computed_windows *windows = &own->computed.windows;
    struct query inner = own->stored;

    inner.agg = windows->agg;
    inner.every_ns = windows->every_ns;
    inner.origin_ns = windows->origin_ns;
    inner.times = false;
    inner.limit = 0;
    inner.page.on = true;
    inner.group_count = windows->tag_count;
    for (uint32_t i = 0; i < windows->tag_count; i++)
        inner.group_by[i] = memcpy(own->tags[i], windows->tags[i].data, windows->tags[i].size);
    return inner;
}

/* Aggregate the windows of a few series at a time. ERR_LIMIT if those of one do not fit. */
static enum err add_inner(struct computation *own, const struct snapshot *snapshot)
{
    const struct scan_match *match = &own->regions.match;
    struct query inner = inner_query(own);
    uint64_t windows = ((uint64_t)inner.to_ns - (uint64_t)inner.from_ns) / (uint64_t)inner.every_ns;
    uint64_t wanted = inner_bytes(&own->regions);
    uint64_t count = SERIES_AT_FIRST + wanted / WINDOW_BYTES / (windows | 1);
    enum err err = slots_init(own, 1);

    for (uint32_t at = 0; at < match->count && err == ERR_OK;) {
        struct columns result = {0};
        uint64_t bytes = 0;

        count = count < match->count - at ? count : match->count - at;
        inner.page.series_first = match->ids[at];
        inner.page.series_last = match->ids[at + count - 1];
        err = aggregate_series_of(snapshot, &inner, own->regions.limits, &result, &bytes);
        if (err == ERR_LIMIT && count > 1) {
            err = ERR_OK;
            count /= 2;
            continue;
        }
        if (err == ERR_OK)
            err = add_windows(own, &result);
        columns_fini(&result);
        at += (uint32_t)count;
        count = 1 + count * wanted / (bytes + 1 + wanted / SERIES_GROWTH_MAX);
    }
    slots_fini(&own->slots);
    return err;
}

/* ---- The query ------------------------------------------------------------------------------ */

static void list_fields(struct computation *own, const struct query *query)
{
    struct query *stored = &own->stored;

    *stored = *query;
    stored->computed = (struct slice){NULL, 0};
    stored->field_count = 0;
    for (uint32_t i = 0; i < own->computed.input_count; i++) {
        const struct computed_input *input = &own->computed.inputs[i];
        uint32_t at = 0;

        memcpy(own->names[i], input->field.data, input->field.size);
        while (at < stored->field_count && strcmp(stored->fields[at], own->names[i]) != 0)
            at++;
        if (at == stored->field_count)
            stored->fields[stored->field_count++] = own->names[i];
        own->column_of[i] = at;
        own->has_transforms |= input->has_transform;
        own->ring_size += transform_ring_size(&input->rule);
    }
}

static enum err prepare(struct computation *own, const struct query *query)
{
    struct computed *computed = &own->computed;
    uint32_t rows = BATCH_CELLS / (computed->term_count + computed->input_count);
    uint64_t *bits;
    enum err err = ERR_OK;

    CHECK(computed->result_count == query->field_count);
    list_fields(own, query);
    own->formula = (struct formula){computed->terms, computed->term_count};
    own->batch_rows = rows = rows < SCAN_VECTOR_ROWS ? rows : SCAN_VECTOR_ROWS;
    own->formula_memory = malloc(arith_formula_size(&own->formula, rows));
    own->input_memory = bits = calloc((size_t)computed->input_count * rows, VALUE_SIZE);
    if (own->formula_memory == NULL || bits == NULL)
        return no_memory();
    for (size_t i = 0; i < computed->input_count; i++) {
        own->inputs[i].bits = bits + i * rows;
        own->inputs[i].present =
            (uint8_t *)(bits + (size_t)computed->input_count * rows) + i * rows;
    }
    for (uint32_t i = 0; i < computed->result_count && err == ERR_OK; i++)
        err = aggregate_field(own->into, slice_from_text(query->fields[i]),
                              computed->terms[computed->results[i]].type, &own->fields[i]);
    return err;
}

enum err scan_computed(const struct snapshot *snapshot, const struct query *query,
                       const struct scan_limits *limits, struct aggregate *into)
{
    struct computation *own = zeroed_new(sizeof *own);
    enum err err;

    if (own == NULL)
        return no_memory();
    own->into = into;
    err = computed_get(query->computed, &own->computed);
    if (err == ERR_OK)
        err = prepare(own, query);
    if (err == ERR_OK && own->computed.filter.size > 0)
        err = scan_expression_new(own->computed.filter, limits, &own->filter);
    if (err == ERR_OK)
        err = scan_regions_init(&own->regions, snapshot, &own->stored, limits);
    if (err == ERR_OK) {
        err = own->computed.windows.agg == QUERY_RAW ? add_regions(own) : add_inner(own, snapshot);
        scan_regions_fini(&own->regions);
    }
    bytes_fini(&own->decoded);
    scan_expression_free(own->filter);
    free(own->input_memory);
    free(own->formula_memory);
    free(own);
    return err;
}
