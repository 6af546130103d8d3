#include "storage/compaction/merge.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "storage/base/check.h"
#include "storage/block/entry.h"
#include "storage/compaction/merge_values.h"

enum {
    GATHER_ROWS = 1024,  /* Rows that are put in order and joined at once. */
    SORT_STEPS_MAX = 16, /* An insertion sort gives up after this many steps for each row. */
    FETCH_AHEAD = 128,   /* Prefetch distance of that sort, in rows. */
};

/* Where rows go, with memory for rows that have to be put in order first. */
struct output {
    struct segment_writer *writer;
    const struct merge_table *table; /* The table that the writer is at. */
    const char **texts;              /* Owned: for each field the text of the stage. */
    uint64_t *gathered;              /* Owned: rows in order. */
    uint32_t *slots;                 /* Owned: for merge_values_join(). */
    uint32_t gather_rows;            /* How many rows fit into `gathered`. */
};

static void output_fini(struct output *output)
{
    free(output->texts);
    free(output->gathered);
    free(output->slots);
}

static enum err begin_table(struct output *output, const struct merge_table *table)
{
    const struct segment_table next = {table->number, table->field_count, table->fields};
    size_t fields = (size_t)table->field_count + 1;

    if (output->table == table)
        return ERR_OK;
    output_fini(output);
    output->table = table;
    output->gather_rows = fields > 64 ? 64 : GATHER_ROWS;
    output->texts = calloc(fields, sizeof(char *));
    output->gathered =
        malloc((size_t)output->gather_rows * table->words * sizeof *output->gathered);
    output->slots = calloc(fields, sizeof *output->slots);
    if (output->texts == NULL || output->gathered == NULL || output->slots == NULL)
        return err_set(ERR_NO_MEMORY, "merging %u fields", table->field_count);
    return segment_writer_table(output->writer, &next, table->form);
}

static enum err put_rows(struct output *output, const struct merge_stage *stage,
                         const uint64_t *rows, uint32_t count)
{
    for (uint32_t i = 0; i < stage->table->field_count; i++)
        output->texts[i] = (const char *)stage->texts[i].data;
    return segment_writer_rows(output->writer, rows, output->texts, count);
}

static const uint64_t *row_at(const struct merge_series *series, uint32_t row)
{
    return series->rows + (size_t)row * series->stage->words;
}

static bool times_ascend(const struct merge_series *series)
{
    const uint64_t *row = series->rows;
    uint32_t words = series->stage->words;

    for (uint32_t i = 1; i < series->count; i++, row += words)
        if ((int64_t)row[words] <= (int64_t)row[0])
            return false;
    return true;
}

/* ---- Rows that are not in order ------------------------------------------------------------ */

/* What is sorted by time: a row's number, or its value if it has only one. */
struct timed {
    int64_t time_ns;
    uint64_t payload;
};
static_assert(sizeof(struct timed) == 2 * sizeof(uint64_t), "a complete row of one field");

/* At equal times the row numbers decide, which are in log order. */
static int compare_ranked(const void *a, const void *b)
{
    const struct timed *left = a;
    const struct timed *right = b;

    if (left->time_ns != right->time_ns)
        return left->time_ns < right->time_ns ? -1 : 1;
    return (left->payload > right->payload) - (left->payload < right->payload);
}

enum sorted { SORTED_STRICTLY, SORTED_WITH_TIES, SORTED_PARTLY };

/* A series that is written through several connections is only slightly out of order, because a row
 * can overtake only those in flight. An insertion sort is then several times faster than qsort().
 * It stops if it takes too many steps. Items of equal time keep their order in any case. */
static enum sorted sort_by_insertion(struct timed *items, uint32_t count)
{
    int64_t steps = (int64_t)count * SORT_STEPS_MAX, latest_ns = items[0].time_ns;
    bool has_ties = false;

    for (struct timed *next = items + 1; next < items + count; next++) {
        struct timed moved, *at = next;

        __builtin_prefetch(next + FETCH_AHEAD);
        if (next->time_ns > latest_ns) {
            latest_ns = next->time_ns;
            continue;
        }
        for (moved = *next; at > items && at[-1].time_ns > moved.time_ns; at--)
            at[0] = at[-1];
        *at = moved;
        has_ties |= at > items && at[-1].time_ns == moved.time_ns;
        steps -= next - at;
        if (steps < 0)
            return SORTED_PARTLY;
    }
    return has_ties ? SORTED_WITH_TIES : SORTED_STRICTLY;
}

/* Copy the fields that a row lacks from an earlier row of the same time. */
static void fill_in(uint64_t *row, const uint64_t *before, uint32_t fields)
{
    for (uint32_t word = 0; word < segment_row_bits(fields); word++) {
        uint64_t missing = before[1 + word] & ~row[1 + word];

        row[1 + word] |= missing;
        for (; missing != 0; missing &= missing - 1) {
            uint32_t at = segment_row_at(fields, 64 * word + (uint32_t)__builtin_ctzll(missing));

            row[at] = before[at];
        }
    }
}

/* Join rows of the same time into one, with the last value of each field. */
static void join(const struct merge_series *series, const struct timed *ranked, uint32_t count,
                 uint64_t *ret_row)
{
    const struct merge_stage *stage = series->stage;

    memcpy(ret_row, row_at(series, (uint32_t)ranked[count - 1].payload),
           stage->words * sizeof *ret_row);
    for (uint32_t left = count - 1; left > 0 && stage->table->form == SEGMENT_FORM_BITS; left--)
        fill_in(ret_row, row_at(series, (uint32_t)ranked[left - 1].payload),
                stage->table->field_count);
}

/* Whether the times ascend strictly. Rows of a time and one value are first sorted where they are,
 * since they are no larger than the items that put_unsorted() would sort in their place. */
static bool order_in_place(const struct merge_series *series)
{
    if (series->stage->words != 2 || series->count == 0)
        return times_ascend(series);
    return sort_by_insertion((struct timed *)series->rows, series->count) == SORTED_STRICTLY;
}

/* The rows' times and numbers, sorted. The caller frees them. NULL: there is no memory. */
static struct timed *rank(const struct merge_series *series)
{
    struct timed *ranked = malloc(series->count * sizeof *ranked);

    if (ranked == NULL)
        return NULL;
    for (uint32_t i = 0; i < series->count; i++)
        ranked[i] = (struct timed){(int64_t)row_at(series, i)[0], i};
    if (sort_by_insertion(ranked, series->count) == SORTED_PARTLY)
        qsort(ranked, series->count, sizeof *ranked, compare_ranked);
    return ranked;
}

static enum err put_unsorted(struct output *output, const struct merge_series *series)
{
    const struct merge_stage *stage = series->stage;
    uint32_t count = series->count;
    struct timed *ranked = rank(series);
    uint32_t gathered = 0, end;
    enum err err = ERR_OK;

    if (ranked == NULL)
        return err_set(ERR_NO_MEMORY, "sorting %u rows", count);
    for (uint32_t i = 0; i < count && err == ERR_OK; i = end) {
        for (end = i; end < count && ranked[end].time_ns == ranked[i].time_ns; end++)
            continue;
        join(series, ranked + i, end - i, output->gathered + (size_t)gathered++ * stage->words);
        if (gathered == output->gather_rows || end == count) {
            err = put_rows(output, stage, output->gathered, gathered);
            gathered = 0;
        }
    }
    free(ranked);
    return err;
}

/* ---- Rows that are lists of values ---------------------------------------------------------- */

/* Sort values by time, in place. False: there is no memory. */
static bool sort_values(const struct merge_series *series, struct segment_value *values)
{
    struct timed *ranked = rank(series);

    if (ranked == NULL)
        return false;
    for (uint32_t start = 0; start < series->count; start++) {
        struct segment_value first = values[start];

        /* Follow the cycle of moves that begins here. A finished place refers to itself. */
        for (uint32_t at = start, from; (from = (uint32_t)ranked[at].payload) != at; at = from) {
            values[at] = from == start ? first : values[from];
            ranked[at].payload = at;
        }
    }
    free(ranked);
    return true;
}

static enum err put_values(struct output *output, const struct merge_series *series)
{
    struct segment_value *values = (struct segment_value *)series->rows;
    uint32_t sorted = 1;

    while (sorted < series->count && values[sorted - 1].time_ns <= values[sorted].time_ns)
        sorted++;
    if (sorted < series->count && !sort_values(series, values))
        return err_set(ERR_NO_MEMORY, "sorting %u values", series->count);
    return segment_writer_values(
        output->writer, values,
        merge_values_join(series->stage, values, series->count, output->slots));
}

/* ---- Slices -------------------------------------------------------------------------------- */

static enum err put_series(struct output *output, const struct merge_plan *plan, uint32_t position,
                           struct merge_series series)
{
    enum err err = begin_table(output, series.stage->table);

    if (err == ERR_OK)
        err = segment_writer_series(output->writer, catalog_view_id(plan->series, position),
                                    plan->rows[position]);
    if (err != ERR_OK)
        return err;
    if (series.stage->table->form == SEGMENT_FORM_VALUES)
        return put_values(output, &series);
    if (order_in_place(&series))
        return put_rows(output, series.stage, series.rows, series.count);
    return put_unsorted(output, &series);
}

static enum err put_slice(struct output *output, const struct merge_plan *plan,
                          const struct merge_slice *slice, struct merge_stages *stages)
{
    enum err err = merge_stage_fill(plan, slice, stages);

    for (uint32_t i = slice->first; i < slice->end && err == ERR_OK; i++) {
        err = merge_plan_go_on(plan);
        if (err == ERR_OK)
            err =
                put_series(output, plan, plan->order[i], merge_stage_take(stages, plan, slice, i));
    }
    return err;
}

enum err merge_sources(const struct snapshot_source *sources, uint32_t count,
                       const struct catalog_view *series, const struct merge_filter *filter,
                       size_t memory, const struct merge_control *control,
                       struct segment_writer *writer)
{
    static const struct merge_filter all = {.from_ns = INT64_MIN, .last_ns = INT64_MAX};
    struct output output = {.writer = writer};
    struct merge_stages stages = {0};
    struct merge_slice slice;
    struct merge_plan plan;
    enum err err = merge_plan_init(&plan, sources, count, series, filter == NULL ? &all : filter,
                                   memory, control);

    if (err != ERR_OK)
        return err;
    while (err == ERR_OK && (err = merge_plan_next(&plan, &slice)) == ERR_OK)
        err = put_slice(&output, &plan, &slice, &stages);
    if (err == ERR_END)
        err = segment_writer_end_table(writer);
    merge_stage_fini(&stages);
    output_fini(&output);
    merge_plan_fini(&plan);
    return err;
}

enum err merge_blocks(const struct head_block *blocks, uint32_t count,
                      const struct catalog_view *series, const struct merge_filter *filter,
                      size_t memory, const struct merge_control *control,
                      struct segment_writer *writer)
{
    struct snapshot_source *sources = calloc((size_t)count + 1, sizeof *sources);
    enum err err;

    if (sources == NULL)
        return err_set(ERR_NO_MEMORY, "merging %u blocks", count);
    for (uint32_t i = 0; i < count; i++)
        sources[i] = (struct snapshot_source){.entry = blocks[i].entry,
                                              .index = blocks[i].index,
                                              .clean_index = blocks[i].index,
                                              .offset = sizeof(struct entry_header),
                                              .size = blocks[i].size,
                                              .rows = blocks[i].rows,
                                              .time_min_ns = blocks[i].time_min_ns,
                                              .time_max_ns = blocks[i].time_max_ns,
                                              .series_min = blocks[i].series_min,
                                              .series_max = blocks[i].series_max,
                                              .table_max = CATALOG_NONE};
    err = merge_sources(sources, count, series, filter, memory, control, writer);
    free(sources);
    return err;
}
