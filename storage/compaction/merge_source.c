/* Reads the sources of a merge, both for its plan and for its slices. */
#include <inttypes.h>
#include <stdlib.h>

#include "storage/compaction/merge_plan.h"

enum err merge_plan_open(const struct merge_plan *plan, const struct snapshot_source *from,
                         bool verify, struct merge_source *source)
{
    struct block_view view;
    enum err err = ERR_OK;

    if (verify && from->segment == NULL) /* Segment readers verify every frame anyway. */
        err = block_view_intact(from->entry->bytes + from->offset, from->size, true, &view);
    source->reader.source = from;
    if (err == ERR_OK)
        err = (plan->keeps_mixed ? section_open_mixed : section_open)(&source->reader, from,
                                                                      plan->series);
    return merge_plan_wrap(err, source);
}

enum err merge_plan_wrap(enum err err, const struct merge_source *source)
{
    if (err == ERR_OK || source->reader.source->segment != NULL)
        return err; /* The detail already names the file and the offset. */
    return err_wrap(err, "block of log index %" PRIu64, source->reader.source->index);
}

enum err merge_plan_go_on(const struct merge_plan *plan)
{
    const struct merge_control *control = &plan->control;

    if (control->pause != NULL)
        control->pause(control->pause_arg);
    if (control->cancel != NULL && atomic_load_explicit(control->cancel, memory_order_relaxed))
        return err_set(ERR_CANCELED, "the node is shutting down");
    return ERR_OK;
}

static enum err grow_runs(struct merge_source *source, uint32_t runs)
{
    uint32_t *ids, *counts, *found;

    if (runs <= source->runs_max)
        return ERR_OK;
    ids = realloc(source->ids, runs * sizeof *ids);
    if (ids != NULL)
        source->ids = ids;
    counts = realloc(source->counts, runs * sizeof *counts);
    if (counts != NULL)
        source->counts = counts;
    found = realloc(source->found, runs * sizeof *found);
    if (found != NULL)
        source->found = found;
    if (ids == NULL || counts == NULL || found == NULL)
        return err_set(ERR_NO_MEMORY, "%u runs", runs);
    source->runs_max = runs;
    return ERR_OK;
}

static void find_positions(const struct merge_plan *plan, struct merge_source *source)
{
    source->positions = source->ids;
    source->has_forgotten = false;
    if (plan->series->series == plan->series->count)
        return;
    source->positions = source->found;
    for (uint32_t run = source->part.first_run; run < source->part.end_run; run++) {
        uint32_t position = catalog_view_find_position(plan->series, source->ids[run]);

        source->has_forgotten |= position == CATALOG_NONE;
        source->found[run] = position != CATALOG_NONE ? position : merge_plan_forgotten(plan);
    }
}

/* The first of runs `run` to `end` - 1 with an id of at least `limit`, or `end`. */
static uint32_t find_beyond(const uint32_t *ids, uint32_t run, uint32_t end, uint32_t limit)
{
    enum { AT_ONCE = 32 }; /* A loop of a fixed length, without a branch, uses vectors. */

    for (; end - run >= AT_ONCE; run += AT_ONCE) {
        const uint32_t *some = ids + run;
        uint32_t found = 0;

        for (size_t i = 0; i < AT_ONCE; i++)
            found += some[i] >= limit;
        if (found > 0)
            break;
    }
    while (run < end && ids[run] < limit)
        run++;
    return run;
}

enum err merge_plan_runs(const struct merge_plan *plan, struct merge_source *source,
                         uint32_t id_min, uint32_t id_max)
{
    struct block_part *part = &source->part;
    uint32_t known = plan->series->count, run;
    enum err err = grow_runs(source, source->reader.section.runs);

    if (err == ERR_OK)
        err = section_read_some_runs(&source->reader, id_min, id_max, source->ids, source->counts,
                                     part);
    if (err != ERR_OK)
        return err;
    run = find_beyond(source->ids, part->first_run, part->end_run, known);
    if (run < part->end_run)
        return err_set(ERR_CORRUPT, "section %u, run %u: series %u of %u", source->reader.at, run,
                       source->ids[run], known);
    find_positions(plan, source);
    return ERR_OK;
}

enum err merge_plan_reserve_present(struct merge_source *source)
{
    uint32_t rows = source->reader.section.rows;

    if (rows <= source->present_max)
        return ERR_OK;
    free(source->present.values);
    source->present_max = 0;
    source->present.values = malloc(rows * (sizeof(uint64_t) + 2 * sizeof(uint32_t)));
    if (source->present.values == NULL)
        return err_set(ERR_NO_MEMORY, "a field of %u rows", rows);
    source->present.rows = (uint32_t *)(source->present.values + rows);
    source->widths = source->present.rows + rows;
    source->present_max = rows;
    return ERR_OK;
}

void merge_plan_close(struct merge_source *source)
{
    section_fini(&source->reader);
    free(source->ids);
    free(source->counts);
    free(source->found);
    free(source->times_ns);
    free(source->deleted);
    free(source->present.values);
    *source = (struct merge_source){0};
}

bool merge_plan_has(const struct snapshot_source *source, const struct merge_slice *slice,
                    uint32_t id_min, uint32_t id_max)
{
    return source->rows > 0 && source->series_min <= id_max && source->series_max >= id_min &&
           source->time_min_ns <= slice->to_ns && source->time_max_ns >= slice->from_ns;
}
