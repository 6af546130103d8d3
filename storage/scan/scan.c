#include "storage/scan/scan.h"

#include <stdlib.h>
#include <string.h>

#include "storage/base/check.h"
#include "storage/scan/scan_batch.h"
#include "storage/scan/scan_computed.h"
#include "storage/scan/scan_last.h"
#include "storage/scan/scan_match.h"
#include "storage/scan/scan_regions.h"
#include "storage/scan/scan_stream.h"
#include "storage/scan/scan_tables.h"
#include "storage/segment/segment.h"

/* ---- Loading ------------------------------------------------------------------------------- */

static enum err put_before_head(struct snapshot *snapshot, const struct bytes *list)
{
    size_t head_size = snapshot->source_count * sizeof *snapshot->sources;
    size_t count = list->size / sizeof *snapshot->sources;
    struct snapshot_source *sources = realloc(snapshot->sources, list->size + head_size);

    if (sources == NULL)
        return err_set(ERR_NO_MEMORY, "scan: a list of %zu groups", count);
    memmove(sources + count, sources, head_size);
    memcpy(sources, list->data, list->size);
    for (size_t i = 0; i < count; i++)
        (void)segment_ref(sources[i].segment);
    snapshot->sources = sources;
    snapshot->source_count += (uint32_t)count;
    return ERR_OK;
}

enum err scan_load(struct snapshot *snapshot, const struct query *query,
                   const struct scan_limits *limits)
{
    uint32_t table = CATALOG_NONE;
    bool reads =
        query == NULL ||
        (query->about == QUERY_ROWS &&
         (query->tables.names.size > 0 || scan_match_table(snapshot->series, query, &table)));
    struct bytes list = {0};
    enum err err = ERR_OK;

    CHECK(!snapshot->loaded);
    for (uint32_t i = 0; reads && i < snapshot->segment_count && err == ERR_OK; i++) {
        err = scan_check(limits);
        if (err == ERR_OK)
            err = snapshot_list_groups(snapshot->segments[i], table, &list);
    }
    if (err == ERR_OK && list.size > 0)
        err = put_before_head(snapshot, &list);
    bytes_fini(&list);
    snapshot->loaded = err == ERR_OK;
    return err;
}

/* ---- Rows ---------------------------------------------------------------------------------- */

struct rows_to {
    struct scan_regions *regions;
    struct scan_last last; /* Only for query->last. */
    struct scan_batch batch;
    struct scan_stream stream; /* Hands its rows to `batch`. */
    struct last_found *found;  /* Borrowed: gets the last values. NULL: not wanted. */
};

static enum err all_rows(void *arg, const struct scan_region *region, enum scan_fit *ret_fit)
{
    struct rows_to *to = arg;

    if (scan_stream_fits(&to->regions->decode, region))
        return scan_stream_region(&to->stream, &to->regions->decode, region);
    return scan_regions_collect(to->regions, region, scan_batch_add, &to->batch, ret_fit);
}

static enum err last_rows(void *arg, const struct scan_region *region, enum scan_fit *ret_fit)
{
    struct rows_to *to = arg;
    enum err err = scan_last_region(&to->last, region);

    if (err != ERR_OK)
        return err;
    if (to->last.full) {
        *ret_fit = SCAN_TOO_MANY_SERIES;
        return ERR_OK;
    }
    if (to->found != NULL)
        scan_last_tell(&to->last, to->found);
    return scan_last_run(&to->last, scan_batch_add, &to->batch);
}

/* Rows come by series, so a query with a limit usually ends among the oldest rows of its first
 * series. Only if that has too few are all segments loaded. */
static enum err first_rows(struct rows_to *to)
{
    struct scan_regions *regions = to->regions;
    const struct scan_match *match = &regions->match;
    struct timeline_range all, left, times;
    struct scan_region region;
    enum err err;

    if (match->count == 0 || !scan_regions_times(regions, &all))
        return ERR_OK;
    left = all;
    do {
        times = left;
        err = scan_period_enter(&regions->period, false,
                                (struct scan_period_ids){match->ids[0], match->ids[0]}, &times);
        region = (struct scan_region){.hi = 1, .from_ns = times.from_ns, .last_ns = times.last_ns};
        if (err == ERR_OK)
            err = scan_regions_run_part(regions, &region, SCAN_BY_SERIES, all_rows, to);
    } while (err == ERR_OK && to->batch.rows_left > 0 && scan_period_leave(times, &left));
    if (err != ERR_OK || to->batch.rows_left == 0 || match->count == 1)
        return err;
    region = (struct scan_region){
        .lo = 1, .hi = match->count, .from_ns = all.from_ns, .last_ns = all.last_ns};
    err = scan_period_load(&regions->period, all);
    return err == ERR_OK ? scan_regions_run_part(regions, &region, SCAN_BY_SERIES, all_rows, to)
                         : err;
}

static enum err run_rows(struct rows_to *to)
{
    struct scan_regions *regions = to->regions;
    enum err err;

    if (!regions->query->last && regions->decode.snapshot->timeline != NULL)
        return first_rows(to);
    if (!regions->query->last)
        return scan_regions_run(regions, SCAN_BY_SERIES, all_rows, to);
    regions->row_size = 0;
    scan_last_init(&to->last, regions);
    err = scan_regions_run_series(regions, last_rows, to);
    scan_last_fini(&to->last);
    return err;
}

enum err scan_found(const struct snapshot *snapshot, const struct query *query,
                    const struct scan_limits *limits, scan_batch_cb take, void *arg,
                    struct query_place *ret_next, struct last_found *found)
{
    struct scan_regions regions;
    struct rows_to to = {.regions = &regions, .found = found};
    enum err err = scan_regions_init(&regions, snapshot, query, limits);

    if (err != ERR_OK)
        return err;
    if (found != NULL)
        last_found_series(found, regions.match.ids, regions.match.count);
    scan_batch_init(&to.batch, &regions.decode, take, arg);
    scan_stream_init(&to.stream, scan_batch_add, &to.batch);
    err = run_rows(&to);
    if (err == ERR_END && (to.batch.rows_left == 0 || to.batch.next.series != QUERY_PLACE_END))
        err = ERR_OK; /* No error: the query's limit is reached, or its page is full. */
    if (err == ERR_OK)
        err = scan_batch_flush(&to.batch);
    scan_stream_fini(&to.stream);
    if (found != NULL) /* The page was full: some series were not looked at. */
        found->failed |= to.batch.next.series != QUERY_PLACE_END;
    *ret_next = to.batch.next;
    scan_batch_fini(&to.batch);
    scan_regions_fini(&regions);
    return err;
}

/* ---- Aggregates ---------------------------------------------------------------------------- */

enum err scan_aggregate_found(const struct snapshot *snapshot, const struct query *query,
                              const struct scan_limits *limits, struct aggregate *into,
                              struct last_found *found)
{
    if (query->computed.size > 0)
        return scan_computed(snapshot, query, limits, into);
    if (scan_tables_are_several(query))
        return scan_tables_aggregate(snapshot, query, limits, into);
    return scan_aggregate_table(snapshot, query, limits, NULL, into, found);
}

enum err scan_aggregate(const struct snapshot *snapshot, const struct query *query,
                        const struct scan_limits *limits, struct aggregate *into)
{
    return scan_aggregate_found(snapshot, query, limits, into, NULL);
}
