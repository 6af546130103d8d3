/* Cuts the series of a plan into slices that fit its memory. */
#include <stdlib.h>

#include "storage/compaction/merge_values.h"

enum { BUCKETS = 1024 }; /* Buckets for the times of a series that is too large. */

/* A range of times of one series, and its items. */
struct merge_cut {
    int64_t from_ns, to_ns;
    uint64_t rows;
};

/* ---- Cutting a series by time -------------------------------------------------------------- */

static enum err add_cut(struct merge_plan *plan, const struct merge_cut *cut)
{
    if (cut->rows == 0)
        return ERR_OK;
    if (!ARRAY_GROW(plan->cuts, plan->cut_capacity, plan->cut_count, 64))
        return err_set(ERR_NO_MEMORY, "%u cuts", plan->cut_count + 1);
    plan->cuts[plan->cut_count++] = *cut;
    return ERR_OK;
}

/* Items of a series by time: buckets of 2^shift ns, from `from_ns` on. */
struct histogram {
    int64_t from_ns, to_ns;
    unsigned shift;
    uint64_t rows[BUCKETS];
};

static enum err count_section_times(const struct merge_plan *plan, uint32_t id,
                                    struct merge_source *source, struct histogram *histogram)
{
    uint32_t place = merge_plan_place_of(plan, catalog_view_position(plan->series, id));
    bool is_sparse = plan->tables[place]->form == SEGMENT_FORM_VALUES;
    uint32_t row = 0;
    enum err err = merge_plan_runs(plan, source, 0, UINT32_MAX);

    if (err == ERR_OK)
        err = merge_hidden_times(plan, source);
    if (err == ERR_OK && is_sparse)
        err = merge_values_count(source);
    for (uint32_t run = 0; err == ERR_OK && run < source->reader.section.runs; run++) {
        const int64_t *times_ns = source->times_ns;
        uint32_t end = row + source->counts[run];

        for (; row < end; row++)
            if (source->ids[run] == id && times_ns[row] >= histogram->from_ns &&
                times_ns[row] <= histogram->to_ns && !merge_hidden_row(source, row))
                histogram->rows[((uint64_t)times_ns[row] - (uint64_t)histogram->from_ns) >>
                                histogram->shift] += is_sparse ? source->widths[row] : 1;
    }
    return merge_plan_wrap(err, source);
}

static enum err count_times(const struct merge_plan *plan, uint32_t id, struct histogram *histogram)
{
    const struct merge_slice slice = {0, 0, 0, histogram->from_ns, histogram->to_ns, true};
    struct merge_source source = {0};
    enum err err = ERR_OK;

    for (uint32_t i = 0; i < plan->source_count && err == ERR_OK; i++) {
        if (!merge_plan_has(&plan->sources[i], &slice, id, id))
            continue;
        err = merge_plan_open(plan, &plan->sources[i], false, &source);
        for (uint32_t s = 0; err == ERR_OK && s < source.reader.count; s++) {
            section_go(&source.reader, s);
            if (id >= source.reader.section.series_min && id <= source.reader.section.series_max)
                err = count_section_times(plan, id, &source, histogram);
        }
    }
    merge_plan_close(&source);
    return err;
}

static enum err cut_range(struct merge_plan *plan, uint32_t id, int64_t from_ns, int64_t to_ns,
                          uint64_t rows, uint64_t rows_max);

/* Join neighbouring buckets to cuts of at most rows_max. A bucket with more rows is cut again. */
static enum err cut_buckets(struct merge_plan *plan, uint32_t id, const struct histogram *histogram,
                            uint64_t rows_max)
{
    struct merge_cut cut = {.from_ns = histogram->from_ns};
    enum err err = ERR_OK;

    for (uint32_t i = 0; i < BUCKETS && err == ERR_OK; i++) {
        uint64_t rows = histogram->rows[i];
        uint64_t width = (uint64_t)1 << histogram->shift;
        int64_t start = (int64_t)((uint64_t)histogram->from_ns + i * width);
        uint64_t left = (uint64_t)histogram->to_ns - (uint64_t)start;
        int64_t end = left < width ? histogram->to_ns : (int64_t)((uint64_t)start + width - 1);

        if (rows == 0)
            continue;
        if (cut.rows > 0 && cut.rows + rows > rows_max) {
            err = add_cut(plan, &cut);
            cut.rows = 0;
        }
        if (err == ERR_OK && rows > rows_max) {
            err = cut_range(plan, id, start, end, rows, rows_max);
            continue;
        }
        if (cut.rows == 0)
            cut.from_ns = start;
        cut.to_ns = end;
        cut.rows += rows;
    }
    return err == ERR_OK ? add_cut(plan, &cut) : err;
}

/* Each level uses 10 bits of the time, so there are at most seven. */
static enum err cut_range(struct merge_plan *plan, uint32_t id, int64_t from_ns, int64_t to_ns,
                          uint64_t rows, uint64_t rows_max)
{
    struct histogram *histogram;
    enum err err;

    if (rows <= rows_max || from_ns == to_ns)
        return add_cut(plan, &(struct merge_cut){from_ns, to_ns, rows});
    histogram = calloc(1, sizeof *histogram);
    if (histogram == NULL)
        return err_set(ERR_NO_MEMORY, "cutting series %u", id);
    histogram->from_ns = from_ns;
    histogram->to_ns = to_ns;
    while (((uint64_t)to_ns - (uint64_t)from_ns) >> histogram->shift >= BUCKETS)
        histogram->shift++;
    err = count_times(plan, id, histogram);
    if (err == ERR_OK)
        err = cut_buckets(plan, id, histogram, rows_max);
    free(histogram);
    return err;
}

/* ---- Slices -------------------------------------------------------------------------------- */

static uint64_t series_item_bytes(const struct merge_plan *plan, uint32_t position)
{
    return merge_plan_item_bytes(plan->tables[merge_plan_place_of(plan, position)]);
}

static enum err begin_cuts(struct merge_plan *plan, uint32_t position)
{
    uint32_t id = catalog_view_id(plan->series, position);
    uint64_t rows_max = plan->memory / series_item_bytes(plan, position);
    int64_t from_ns = INT64_MAX;
    int64_t to_ns = INT64_MIN;

    for (uint32_t i = 0; i < plan->source_count; i++) {
        const struct snapshot_source *source = &plan->sources[i];

        if (source->rows == 0 || id < source->series_min || id > source->series_max)
            continue;
        from_ns = source->time_min_ns < from_ns ? source->time_min_ns : from_ns;
        to_ns = source->time_max_ns > to_ns ? source->time_max_ns : to_ns;
    }
    from_ns = from_ns > plan->filter.from_ns ? from_ns : plan->filter.from_ns;
    to_ns = to_ns < plan->filter.last_ns ? to_ns : plan->filter.last_ns;
    plan->cut_count = plan->cut_next = 0;
    return cut_range(plan, id, from_ns, to_ns, plan->items[position], rows_max == 0 ? 1 : rows_max);
}

enum err merge_plan_next(struct merge_plan *plan, struct merge_slice *ret_slice)
{
    struct merge_slice slice = {.first = plan->next,
                                .end = plan->next,
                                .from_ns = plan->filter.from_ns,
                                .to_ns = plan->filter.last_ns};
    uint64_t bytes = 0;

    if (plan->cut_next < plan->cut_count) {
        const struct merge_cut *cut = &plan->cuts[plan->cut_next++];

        *ret_slice = (struct merge_slice){slice.first,  slice.first + 1, cut->rows,
                                          cut->from_ns, cut->to_ns,      true};
        plan->next += plan->cut_next == plan->cut_count;
        return ERR_OK;
    }
    while (slice.end < plan->order_count && bytes < plan->slice_bytes) {
        uint32_t position = plan->order[slice.end];
        uint64_t more = plan->items[position] * series_item_bytes(plan, position);

        if (bytes + more > plan->memory) {
            enum err err;

            if (slice.end > slice.first)
                break;
            err = begin_cuts(plan, position);
            return err == ERR_OK ? merge_plan_next(plan, ret_slice) : err;
        }
        bytes += more;
        slice.items += plan->items[position];
        slice.end++;
    }
    if (slice.end == slice.first)
        return ERR_END;
    plan->next = slice.end;
    *ret_slice = slice;
    return ERR_OK;
}
