#include "node/query/core/series_set.h"

#include "storage/codec/column_string.h"

/* The rows of one series in a result. */
struct group {
    const struct column **tags; /* The column of each label, or NULL if no row has it. */
    uint32_t start, end;
};

void series_set_clear(struct series_set *set)
{
    arena_fini(&set->arena);
    job_memory_free(set->arena.memory, set->text);
    *set = (struct series_set){.arena = set->arena,
                               .labels = set->labels,
                               .label_count = set->label_count,
                               .column_count = set->column_count};
}

/* ---- Series ---- */

struct slice series_set_text(const struct column *column, uint32_t row)
{
    if (column == NULL || !column->present[row])
        return (struct slice){"", 0};
    return columns_text(column, row);
}

static bool same_tag(const struct column *tag, uint32_t row, uint32_t other)
{
    return tag == NULL ||
           (tag->values[row] == tag->values[other] && tag->present[row] == tag->present[other]) ||
           slice_equal(series_set_text(tag, row), series_set_text(tag, other));
}

/* Find the end of a group. The rows are sorted, so this gallops ahead and then bisects. */
static uint32_t group_end(const struct series_set *set, const struct group *group, uint32_t rows)
{
    uint32_t inside = group->start, outside = rows;

    for (uint64_t stride = 1; outside - inside > 1;) {
        uint32_t half = (outside - inside) / 2, same = 0;
        uint32_t row = inside + (stride < half ? (uint32_t)stride : half);

        while (same < set->label_count && same_tag(group->tags[same], group->start, row))
            same++;
        if (same < set->label_count) {
            outside = row;
        } else {
            inside = row;
            stride *= stride < rows ? 4 : 1;
        }
    }
    return outside;
}

static int compare(const struct series_set *set, const struct series *series,
                   const struct group *group)
{
    int order = 0;

    for (uint32_t i = 0; i < set->label_count && order == 0; i++)
        order = slice_compare(series->labels[i], series_set_text(group->tags[i], group->start));
    return order;
}

/* Advance *next to the series of a group, or to the one after its place. Returns whether the set
 * has the series. */
static bool find_series(const struct series_set *set, struct series **next,
                        const struct group *group)
{
    int order = 1;

    while (*next != NULL && (order = compare(set, *next, group)) < 0)
        *next = (*next)->next;
    return order == 0;
}

/* Insert the series of a group before `next`. Returns NULL if there is no memory. */
static struct series *insert_series(struct series_set *set, struct series *next,
                                    const struct group *group)
{
    struct series *series = arena_take(&set->arena, 1,
                                       sizeof *series + set->column_count * sizeof(void *) +
                                           set->label_count * sizeof(struct slice));

    if (series == NULL)
        return NULL;
    series->labels = (struct slice *)(series->columns + set->column_count);
    for (uint32_t i = 0; i < set->label_count; i++) {
        series->labels[i] = series_set_text(group->tags[i], group->start);
        series->labels[i].data = arena_copy(&set->arena, series->labels[i]);
        if (series->labels[i].data == NULL)
            return NULL;
    }
    series->next = next;
    series->before = next ? next->before : set->last;
    *(series->before ? &series->before->next : &set->first) = series;
    *(next ? &next->before : &set->last) = series;
    set->count++;
    return series;
}

/* ---- Points ---- */

static enum err add_text(struct series_set *set, struct slice text, uint64_t *ret_bits)
{
    size_t size = set->text_size + text.size;

    if (size >= UINT32_MAX)
        return err_set(ERR_LIMIT, "the strings of the series exceed the limit of 4 GiB");
    if (size >= set->text_capacity) {
        size_t capacity = size + size / 2 + 1;
        char *larger =
            job_memory_resize(set->arena.memory, set->text, capacity, 1, set->arena.what);

        if (larger == NULL)
            return set->arena.memory->refused;
        set->text = larger;
        set->text_capacity = capacity;
    }
    memcpy(set->text + set->text_size, text.data, text.size);
    *ret_bits = column_string_make((uint32_t)set->text_size, (uint32_t)text.size);
    set->text_size = size;
    return ERR_OK;
}

/* Count the points, and find their first timestamp and their interval. Returns whether all are
 * evenly spaced. */
static bool measure(const struct series_source *source, const struct group *group,
                    struct series_run *shape)
{
    uint64_t first_ns = (uint64_t)source->time_ns, step_ns = 0, off_ns = 0;
    uint32_t count = 0;

    for (uint32_t row = group->start; row < group->end; row++) {
        if (!source->values->present[row] && !source->with_gaps)
            continue;
        if (source->times_ns != NULL && count > 1)
            off_ns |= source->times_ns[row] - first_ns - count * step_ns;
        else if (source->times_ns != NULL && count == 1)
            step_ns = source->times_ns[row] - first_ns;
        else if (source->times_ns != NULL)
            first_ns = source->times_ns[row];
        count++;
    }
    *shape = (struct series_run){
        .count = count, .type = source->values->type, .first_ns = first_ns, .step_ns = step_ns};
    return off_ns == 0;
}

static enum err copy_points(struct series_set *set, const struct series_source *source,
                            const struct group *group, struct series_run *run)
{
    const struct column *values = source->values;
    enum err err = ERR_OK;

    if (run->present != NULL)
        memcpy(run->present, values->present + group->start, run->count);
    if (run->count == group->end - group->start && !run->times_ns && run->type != FIELD_STRING) {
        memcpy(run->bits, values->values + group->start, run->count * sizeof *run->bits);
        return ERR_OK;
    }
    for (uint32_t row = group->start, at = 0; row < group->end && err == ERR_OK; row++) {
        if (!values->present[row] && !source->with_gaps)
            continue;
        if (run->times_ns != NULL)
            run->times_ns[at] = source->times_ns[row];
        run->bits[at] = values->values[row];
        if (run->type == FIELD_STRING)
            err = add_text(set, series_set_text(values, row), &run->bits[at]);
        at++;
    }
    return err;
}

static enum err add_run(struct series_set *set, struct series *series,
                        const struct series_source *source, const struct group *group)
{
    struct series_run shape, *run, **earliest = &series->columns[source->column];
    bool even = measure(source, group, &shape);
    size_t words = (size_t)shape.count * (even ? 1 : 2);

    if (shape.count == 0)
        return ERR_OK;
    run =
        arena_take(&set->arena, 1,
                   sizeof *run + words * sizeof *run->bits + (source->with_gaps ? shape.count : 0));
    if (run == NULL)
        return set->arena.memory->refused;
    *run = shape;
    set->points += run->count;
    run->times_ns = even ? NULL : run->bits + run->count;
    run->present = source->with_gaps ? (uint8_t *)(run->bits + words) : NULL;
    if (*earliest == NULL)
        *earliest = run->earlier = run;
    run->later = *earliest;
    run->earlier = (*earliest)->earlier;
    run->earlier->later = run;
    run->later->earlier = run;
    return copy_points(set, source, group, run);
}

enum err series_set_add(struct series_set *set, const struct columns *result,
                        const struct series_source *sources, uint32_t source_count)
{
    struct job_memory *memory = set->arena.memory;
    struct group group = {
        .tags = job_memory_take(memory, set->label_count, sizeof(void *), set->arena.what)};
    struct series *next = set->first;
    enum err err = ERR_OK;

    if (group.tags == NULL)
        return memory->refused;
    for (uint32_t at = 0; at < result->count; at++) {
        const struct column *column = &result->columns[at];

        for (uint32_t i = 0; column->kind == COLUMN_TAG && i < set->label_count; i++) {
            if (strcmp(column->name, set->labels[i]) == 0)
                group.tags[i] = column;
        }
    }
    for (; group.start < result->rows && err == ERR_OK; group.start = group.end) {
        bool exists = find_series(set, &next, &group);
        struct series *series;

        group.end = group_end(set, &group, result->rows);
        if (!exists && source_count > 0 && sources->adds_no_series)
            continue;
        if (exists && source_count > 0 && sources->fills_empty && next->columns[sources->column])
            continue;
        series = exists ? next : insert_series(set, next, &group);
        if (series == NULL) {
            err = memory->refused;
            break;
        }
        for (uint32_t i = 0; i < source_count && err == ERR_OK; i++)
            err = sources[i].values ? add_run(set, series, &sources[i], &group) : ERR_OK;
        next = series->next;
    }
    job_memory_free(memory, group.tags);
    return err;
}

void series_set_drop_run(struct series_set *set, struct series *series, uint32_t column)
{
    struct series_run *earliest = series->columns[column], *run;

    if (earliest == NULL)
        return;
    run = earliest->earlier;
    set->points -= run->count;
    run->earlier->later = earliest;
    earliest->earlier = run->earlier;
    if (run == earliest)
        series->columns[column] = NULL;
}

static enum err subtract_run(struct series_run *run, struct series_cursor *other, unsigned type)
{
    for (uint32_t at = 0; at < run->count; at++) {
        int64_t time_ns = series_set_time(run, at);
        uint64_t x = points_cast(run->type, type, run->bits[at]), y = x;

        while (other->run != NULL && series_set_time(other->run, other->at) < time_ns)
            series_set_advance(other, 1);
        if (other->run != NULL && series_set_time(other->run, other->at) == time_ns)
            y = points_cast(other->run->type, type, other->run->bits[other->at]);
        if (type == FIELD_INT && exact_overflows(ROW_FILTER_SUBTRACT, x, y))
            return points_refuse_overflow();
        run->bits[at] = points_minus(type, x, y);
    }
    run->type = type;
    return ERR_OK;
}

enum err series_set_subtract(struct series_set *set, uint32_t column, uint32_t other, unsigned type)
{
    enum err err = ERR_OK;

    for (struct series *series = set->first; series != NULL; series = series->next) {
        struct series_cursor from = series_set_cursor(series->columns[column], false);
        struct series_cursor taken = series_set_cursor(series->columns[other], false);

        for (; from.run != NULL && err == ERR_OK; series_set_advance(&from, from.run->count))
            err = subtract_run(from.run, &taken, type);
    }
    return err;
}
