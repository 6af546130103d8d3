#include "storage/snapshot/snapshot.h"

#include <stdlib.h>

#include "storage/base/check.h"
#include "storage/block/entry.h"
#include "storage/catalog/database_map.h"
#include "storage/query/query.h"
#include "storage/segment/segment.h"
#include "storage/snapshot/head_segment.h"
#include "storage/snapshot/timeline.h"

/* Up to so many segments, listing them once is faster than a search that is repeated: for each
 * table of an aggregate, or for the first series of raw rows and then for the others. */
enum { FEW_SEGMENTS = 16 };

void snapshot_free(struct snapshot *snapshot)
{
    if (snapshot == NULL)
        return;
    for (uint32_t i = 0; i < snapshot->source_count; i++) {
        buf_unref(snapshot->sources[i].entry);
        segment_unref(snapshot->sources[i].segment);
    }
    free(snapshot->sources);
    head_view_fini(&snapshot->head);
    head_segment_unref(snapshot->repacked);
    for (uint32_t i = 0; i < snapshot->segment_count; i++)
        segment_unref(snapshot->segments[i]);
    free(snapshot->segments);
    timeline_unref(snapshot->timeline);
    if (snapshot->series != NULL)
        catalog_view_fini(snapshot->series);
    free(snapshot->series);
    bytes_fini(&snapshot->cutoffs);
    buf_unref(snapshot->retired);
    bytes_fini(&snapshot->hidden);
    free(snapshot->tombstones);
    free(snapshot);
}

/* Whether a scan may stop before it has seen all of these segments. */
static bool reads_one_end(const struct query *query, uint32_t segments)
{
    if (query->about != QUERY_ROWS || query->changes.on || query->computed.size > 0 ||
        query->functions.size > 0 || query->range.on || query->row_set)
        return false;
    if (query->tables.names.size > 0 && segments <= FEW_SEGMENTS)
        return false;
    if (query->agg == QUERY_FIRST || query->agg == QUERY_LAST)
        return query->every_ns == 0;
    if (query->agg != QUERY_RAW)
        return false;
    if (query->slice.on)
        return query->limit > 0;
    return query->last || (query->limit > 0 && segments > FEW_SEGMENTS);
}

bool snapshot_select(struct snapshot *snapshot, struct timeline *timeline,
                     const struct query *query)
{
    struct cutoff cutoff = cutoffs_find(&snapshot->cutoffs, slice_from_text(query->database));
    struct timeline_range range = {query->from_ns, query->to_ns};
    struct segment *segment;
    uint32_t at = 0, count;

    CHECK(snapshot->segments == NULL);
    if (query->to_ns == INT64_MIN)
        return true;
    range.last_ns -= query->to_ns != INT64_MAX;
    count = timeline_count(timeline, range);
    if (reads_one_end(query, count)) {
        snapshot->timeline = timeline_ref(timeline);
        return true;
    }
    snapshot->segments = malloc(((size_t)count + 1) * sizeof(struct segment *));
    while (snapshot->segments != NULL && (segment = timeline_next(timeline, range, &at)) != NULL) {
        const struct segment_info *info = segment_info(segment);

        if (query_has_indexes(query, info->first_index, info->last_index) &&
            info->last_index >= cutoff.erased_index && info->bound_ns >= cutoff.before_ns)
            snapshot->segments[snapshot->segment_count++] = segment_ref(segment);
    }
    return snapshot->segments != NULL;
}

struct snapshot_source snapshot_group(struct segment *segment, uint32_t group)
{
    const struct segment_group *of = segment_group(segment, group);
    uint32_t table = segment_table(segment, group)->number;

    return (struct snapshot_source){.segment = segment,
                                    .index = segment_info(segment)->last_index,
                                    .clean_index = segment_clean_index(segment),
                                    .group = group,
                                    .rows = of->rows,
                                    .fields = segment_table(segment, group)->field_count,
                                    .time_min_ns = of->time_min_ns,
                                    .time_max_ns = of->time_max_ns,
                                    .series_min = of->series_min,
                                    .series_max = of->series_max,
                                    .table_min = table,
                                    .table_max = table};
}

/* The first group whose table is not below `table`. The groups of a segment are sorted by table. */
static uint32_t find_group(const struct segment *segment, uint32_t table)
{
    uint32_t low = 0, high = segment_groups(segment);

    while (low < high) {
        uint32_t middle = low + (high - low) / 2;

        if (segment_table(segment, middle)->number < table)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

enum err snapshot_list_groups(struct segment *segment, uint32_t table, struct bytes *sources)
{
    bool all = table == CATALOG_NONE;
    enum err err = segment_hold(segment);

    if (err != ERR_OK)
        return err;
    for (uint32_t i = all ? 0 : find_group(segment, table);
         i < segment_groups(segment) && (all || segment_table(segment, i)->number == table); i++) {
        struct snapshot_source source = snapshot_group(segment, i);

        bytes_put(sources, &source, sizeof source);
    }
    segment_release(segment);
    return sources->failed ? err_set(ERR_NO_MEMORY, "a list of groups") : ERR_OK;
}

struct snapshot_source snapshot_block(const struct head_block *block)
{
    return (struct snapshot_source){.entry = block->entry,
                                    .index = block->index,
                                    .clean_index = block->index,
                                    .offset = sizeof(struct entry_header),
                                    .size = block->size,
                                    .rows = block->rows,
                                    .time_min_ns = block->time_min_ns,
                                    .time_max_ns = block->time_max_ns,
                                    .series_min = block->series_min,
                                    .series_max = block->series_max,
                                    .table_min = 0,
                                    .table_max = CATALOG_NONE};
}

bool snapshot_hide(struct snapshot *snapshot, const struct bytes *tombstones)
{
    if (tombstones->size == 0)
        return true;
    bytes_put(&snapshot->hidden, tombstones->data, tombstones->size);
    return !snapshot->hidden.failed &&
           tombstones_parse(&snapshot->hidden, UINT64_MAX, &snapshot->tombstones,
                            &snapshot->tombstone_count) == ERR_OK;
}

const struct tombstone *snapshot_hides(const struct snapshot *snapshot,
                                       const struct snapshot_source *source, struct slice table_key,
                                       int64_t first_ns, int64_t last_ns, uint32_t *at)
{
    while (*at < snapshot->tombstone_count) {
        const struct tombstone *tombstone = &snapshot->tombstones[(*at)++];

        if (source->clean_index < tombstone->index && first_ns <= tombstone->last_ns &&
            last_ns >= tombstone->first_ns && tombstone_has_table(tombstone, table_key))
            return tombstone;
    }
    return NULL;
}

int64_t snapshot_cutoff(const struct snapshot *snapshot, struct slice database)
{
    return cutoffs_find(&snapshot->cutoffs, database).before_ns;
}

bool snapshot_is_gone(const struct snapshot *snapshot, const struct snapshot_source *source,
                      struct slice table_key)
{
    const struct tombstone *tombstone;
    uint32_t at = 0;

    /* Not even their fields may be looked at: those may have other types by now. */
    while ((tombstone = snapshot_hides(snapshot, source, table_key, INT64_MIN, INT64_MAX, &at)) !=
           NULL)
        if (tombstone_is_whole(tombstone))
            return true;
    return snapshot->cutoffs.size > 0 &&
           source->index <
               cutoffs_find(&snapshot->cutoffs, database_map_name(table_key)).erased_index;
}
