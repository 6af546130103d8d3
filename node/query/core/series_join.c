#include "node/query/core/series_join.h"

#include "storage/base/check.h"

static bool take_points(struct arena *arena, uint32_t capacity, struct points *points)
{
    points->bits = arena_take(arena, capacity, sizeof *points->bits);
    points->present = arena_take(arena, capacity, 1);
    return points->bits != NULL && points->present != NULL;
}

static bool take_input(struct arena *arena, uint32_t capacity, struct series_input *input)
{
    input->times_ns = arena_take(arena, capacity, sizeof *input->times_ns);
    input->transforms = arena_take(arena, input->rule_count, sizeof *input->transforms);
    if (input->times_ns == NULL || input->transforms == NULL)
        return false;
    for (uint32_t i = 0; i < input->rule_count; i++) {
        input->transforms[i].ring = arena_take(arena, 1, transform_ring_size(&input->rules[i]));
        if (input->transforms[i].ring == NULL)
            return false;
    }
    return take_points(arena, capacity, &input->points);
}

enum err series_join_init(struct series_join *join, struct arena *arena)
{
    bool taken;

    join->times_ns = arena_take(arena, join->capacity, sizeof *join->times_ns);
    join->points = arena_take(arena, join->input_count, sizeof *join->points);
    taken = join->times_ns != NULL && join->points != NULL;
    for (uint32_t i = 0; i < join->input_count && taken; i++)
        taken = take_input(arena, join->capacity, &join->inputs[i]) &&
                take_points(arena, join->capacity, &join->points[i]);
    return taken ? ERR_OK : arena->memory->refused;
}

/* Where a fill ends. Its last value decides whether a closed watermark applies. */
static void set_end(struct fill *fill, const struct series_run *earliest,
                    const struct series_run *start, struct watermarks_end watermarks)
{
    const struct series_run *last = earliest != NULL ? earliest->earlier : start;

    fill->end_ns = watermarks_limit(
        watermarks, last != NULL ? series_set_time(last, last->count - 1) : INT64_MIN);
    fill->has_end = fill->end_ns != INT64_MAX &&
                    (fill->rule.kind == FILL_PREVIOUS || fill->rule.kind == FILL_CARRY);
}

void series_join_begin(struct series_join *join, const struct series_set *set,
                       const struct series *series, struct watermarks_end watermarks)
{
    DCHECK(join->input_count <= set->column_count);
    for (uint32_t i = 0; i < join->input_count; i++) {
        struct series_input *input = &join->inputs[i];
        unsigned type = input->fill.type;

        input->fill.unknown =
            input->unknown_column > 0 ? series->columns[input->unknown_column] : NULL;
        set_end(&input->fill, series->columns[i], series_join_start(input, series), watermarks);
        fill_begin(&input->fill, series->columns[i], series_join_start(input, series),
                   join->descending);
        for (uint32_t at = 0; at < input->rule_count; at++) {
            input->transforms[at] =
                (struct transform){.rule = input->rules[at], .ring = input->transforms[at].ring};
            type = transform_type(input->rules[at].kind, type);
        }
        input->at = input->end = 0;
        input->skip = join->offset;
        input->left = join->limit == 0 ? UINT64_MAX : join->limit;
        input->previous_code = 0;
        join->points[i].type = type;
        join->points[i].text = set->text ? set->text : "";
    }
}

/* ---- One input ------------------------------------------------------------------------------- */

static bool wants_run(const struct series_input *input)
{
    return input->at == input->end && !input->fill.done && input->left > 0;
}

static uint32_t drop_gaps(struct series_input *input, uint32_t rows)
{
    uint32_t kept = 0;

    for (uint32_t row = 0; row < rows; row++) {
        input->times_ns[kept] = input->times_ns[row];
        input->points.bits[kept] = input->points.bits[row];
        input->points.present[kept] = input->points.present[row];
        kept += input->points.present[row] != 0;
    }
    return kept;
}

/* Read an input's next run through its fill and transforms, and apply what remains of the offset
 * and the limit. */
static void read_run(struct series_input *input, uint32_t capacity)
{
    uint32_t rows = fill_read(&input->fill, capacity, input->times_ns, &input->points);

    for (uint32_t i = 0; i < input->rule_count; i++)
        transform_run(&input->transforms[i], input->times_ns, rows, &input->points);
    if (input->rule_count > 0)
        rows = drop_gaps(input, rows);
    input->at = input->skip < rows ? (uint32_t)input->skip : rows;
    input->end = input->left < rows - input->at ? input->at + (uint32_t)input->left : rows;
    input->skip -= input->at;
    input->left -= input->end - input->at;
}

static void close_gaps(const struct series_join *join, struct series_input *input,
                       const struct points *points)
{
    if (join->gaps.kind == FILL_VALUE && points->type != 0)
        input->previous_code = fill_value(&join->gaps, points->type, &input->previous);
    for (uint32_t row = 0; row < join->rows; row++) {
        if (!points->present[row]) {
            if (fill_is_unknown(&input->fill, join->times_ns[row]))
                input->previous_code = 0;
            points->present[row] = input->previous_code;
            points->bits[row] = input->previous;
        } else if (join->gaps.kind == FILL_PREVIOUS) {
            input->previous_code = points->present[row];
            input->previous = points->bits[row];
        }
    }
}

/* ---- All inputs ------------------------------------------------------------------------------ */

/* The input whose row comes next. Returns NULL if all have ended, or if one must read its next run
 * first. */
static const struct series_input *leading_input(const struct series_join *join)
{
    const struct series_input *lead = NULL;

    for (const struct series_input *input = join->inputs; input < join->inputs + join->input_count;
         input++) {
        if (wants_run(input))
            return NULL;
        if (input->at < input->end &&
            (lead == NULL ||
             (input->times_ns[input->at] < lead->times_ns[lead->at]) != join->descending))
            lead = input;
    }
    return lead;
}

/* Count the rows, at least 1, for which all inputs have the timestamps of the leading one. They can
 * be copied in bulk. */
static uint32_t rows_in_step(const struct series_join *join, const struct series_input *lead)
{
    uint32_t rows = lead->end - lead->at, capacity = join->capacity - join->rows;

    rows = rows < capacity ? rows : capacity;
    for (const struct series_input *input = join->inputs; input < join->inputs + join->input_count;
         input++) {
        uint32_t same = 0;

        if (input == lead || input->at == input->end)
            continue;
        while (same < rows && input->at + same < input->end &&
               input->times_ns[input->at + same] == lead->times_ns[lead->at + same])
            same++;
        rows = same;
    }
    return rows > 0 ? rows : 1;
}

static void join_rows(struct series_join *join, const struct series_input *lead)
{
    uint32_t rows = rows_in_step(join, lead), to = join->rows;

    DCHECK(to + rows <= join->capacity);
    memcpy(join->times_ns + to, lead->times_ns + lead->at, rows * sizeof *join->times_ns);
    for (uint32_t i = 0; i < join->input_count; i++) {
        struct series_input *input = &join->inputs[i];
        const struct points *points = &join->points[i];

        if (input->at == input->end || input->times_ns[input->at] != join->times_ns[to]) {
            memset(points->present + to, 0, rows);
            continue;
        }
        memcpy(points->bits + to, input->points.bits + input->at, rows * sizeof *points->bits);
        memcpy(points->present + to, input->points.present + input->at, rows);
        input->at += rows;
    }
    join->rows += rows;
}

bool series_join_next(struct series_join *join)
{
    bool closes = join->gaps.kind == FILL_VALUE || join->gaps.kind == FILL_PREVIOUS, read = false;
    const struct series_input *lead;

    for (uint32_t i = 0; i < join->input_count; i++) {
        if (wants_run(&join->inputs[i])) {
            read_run(&join->inputs[i], join->capacity);
            read = true;
        }
    }
    join->rows = 0;
    while (join->rows < join->capacity && (lead = leading_input(join)) != NULL)
        join_rows(join, lead);
    for (uint32_t i = 0; closes && i < join->input_count; i++)
        close_gaps(join, &join->inputs[i], &join->points[i]);
    return read || join->rows > 0;
}
