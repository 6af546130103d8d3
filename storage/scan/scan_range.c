#include "storage/scan/scan_range.h"

#include <inttypes.h>
#include <stdlib.h>

#include "storage/base/check.h"
#include "storage/base/clk.h"
#include "storage/base/integers.h"
#include "storage/catalog/catalog_keys.h"
#include "storage/catalog/catalog_tags.h"
#include "storage/range/range_fold.h"
#include "storage/range/range_labels.h"
#include "storage/range/range_row.h"
#include "storage/range/range_stream.h"
#include "storage/scan/scan_labels.h"
#include "storage/scan/scan_regions.h"
#include "storage/scan/scan_stream.h"

enum {
    BATCH_BYTES = 1 << 20,
    REGION_BYTES = 256 * 1024,
    REGION_BYTES_PER_SEGMENT = 512 * 1024,
    REGION_BYTES_PER_GROUP = 2048,
    REGION_BYTES_PER_HEAD_ROW = 16,
    OPEN_SERIES_MIN = 32, /* Fewer series need few regions, so more cursors would only cost time. */
    OPEN_GROUPS_MAX = 8,
    GAP_VALUES_MIN = 256,       /* A gap between windows with fewer values is not worth a search. */
    OPEN_GROUP_BYTES = 2 << 20, /* The most bytes for a group's times and one column of numbers. */
    STEPS_PER_CHECK = 1 << 18,  /* Even a series with few rows takes time for each step. */
    SERIES_STEPS = 256,         /* Its labels take as long as this many. */
};

#define ADVICE "select fewer series, or use a shorter time range or a longer step"

/* A field of the query. Its position is that of its column. */
struct metric {
    const char *name;
    struct range_stream stream;
};

struct evaluation {
    struct scan_regions regions;
    struct scan_stream rows;
    struct range_memory memory;
    struct metric *metrics;  /* Owned. */
    bool *between;           /* Owned: the sources that no window touches. NULL: there are none. */
    struct range_fold *fold; /* Owned. NULL: series are not aggregated. */
    uint32_t id;             /* The series in the streams; CATALOG_NONE before the first. */
    uint64_t steps_done;
    struct bytes encoded; /* The labels of that series. */

    struct columns batch;
    uint64_t bytes; /* The size of all batches so far. */
    scan_batch_cb take;
    void *arg;

    /* These are large, so they are not zeroed. */
    struct range_labels labels;
    struct catalog_keys keys;
};

static enum err allow(struct range_memory *memory, uint64_t bytes, const char *what)
{
    uint64_t most = CONTAINER_OF(memory, struct evaluation, memory)->regions.limits->memory_bytes;

    if (bytes <= most - memory->used)
        return ERR_OK;
    return err_set(ERR_LIMIT,
                   "%s need more than the %" PRIu64
                   " bytes that limits.query_bytes and memory.limit leave to a scan: " ADVICE,
                   what, most);
}

/* ---- The response -------------------------------------------------------------------------- */

static enum err flush(struct evaluation *own)
{
    uint64_t most = own->regions.limits->result_bytes;
    enum err err = scan_check(own->regions.limits);

    if (err != ERR_OK || own->batch.rows == 0)
        return err;
    for (uint32_t i = 0; i < own->batch.count; i++)
        own->bytes += own->batch.columns[i].text.size;
    if (own->bytes > most)
        return err_set(ERR_LIMIT,
                       "the selected series need more than %" PRIu64 " bytes at %" PRIu32
                       " steps, which is half of limits.query_bytes: " ADVICE,
                       most, own->regions.query->range.steps);
    err = own->take(own->arg, &own->batch);
    columns_clear(&own->batch);
    return err;
}

static enum err put_row(void *arg, struct slice labels, const double *planes)
{
    struct evaluation *own = arg;
    const struct query_range *range = &own->regions.query->range;
    enum err err = range_row_put(&own->batch, labels, planes, range_fold_planes(range->aggregation),
                                 range->steps);

    if (err != ERR_OK ||
        own->batch.columns[0].text.size + own->batch.columns[1].text.size < BATCH_BYTES)
        return err;
    return flush(own);
}

/* ---- Series -------------------------------------------------------------------------------- */

static enum err take_encoded(const struct evaluation *own, struct slice *ret_labels)
{
    *ret_labels = (struct slice){(const char *)own->encoded.data, own->encoded.size};
    return own->encoded.failed ? err_set(ERR_NO_MEMORY, "scan: no memory for labels") : ERR_OK;
}

/* Whether the series is plainly in the group without labels. PromQL's sum(rate(x[5m])) groups by
 * the temporality to find deltas, and must not pay for the keys of all other series. */
static bool is_ungrouped(struct evaluation *own)
{
    const struct query *query = own->regions.query;
    struct slice value;

    if (query->but || query->group_count > 1)
        return false;
    return query->group_count == 0 ||
           (strcmp(query->group_by[0], RANGE_LABELS_TEMPORALITY) == 0 &&
            catalog_tags_get(own->regions.decode.snapshot->series, own->id, query->group_by, 1,
                             own->labels.text, &value) == ERR_OK &&
            value.size == 0);
}

static enum err find_labels(struct evaluation *own, const char *name, struct slice *ret_labels)
{
    const struct query *query = own->regions.query;
    bool only_group = own->fold != NULL && query->range.aggregation < RANGE_FOLD_TOPK;
    struct key_parts parts;
    struct slice key;

    *ret_labels = (struct slice){"", 0};
    if (only_group && is_ungrouped(own))
        return ERR_OK;
    key = catalog_keys_get(&own->keys, own->regions.decode.snapshot->series, own->id);
    bytes_clear(&own->encoded);
    if (!only_group && !query->range.classic && range_labels_encode_plain(name, key, &own->encoded))
        return take_encoded(own, ret_labels);
    if (key_parse(key.data, key.size, &parts) != 0)
        return err_set(ERR_CORRUPT, "series %" PRIu32 " has no canonical key", own->id);
    range_labels_of(name, parts.tags, (uint32_t)parts.tag_count, query->range.classic,
                    &own->labels);
    if (only_group)
        range_labels_keep(&own->labels, query->group_by, query->group_count, query->but);
    range_labels_encode(&own->labels, &own->encoded);
    return take_encoded(own, ret_labels);
}

static enum err end_metric(struct evaluation *own, struct metric *metric)
{
    struct slice labels;
    uint32_t count = 0;
    enum err err = range_stream_end(&metric->stream, &count);

    own->steps_done += metric->stream.windows.steps + SERIES_STEPS;
    if (err == ERR_OK && own->steps_done >= STEPS_PER_CHECK) {
        own->steps_done = 0;
        err = scan_check(own->regions.limits);
    }
    if (err != ERR_OK || count == 0)
        return err;
    err = find_labels(own, metric->name, &labels);
    if (err != ERR_OK)
        return err;
    return own->fold != NULL ? range_fold_add(own->fold, labels, metric->stream.results, count)
                             : put_row(own, labels, metric->stream.results);
}

static enum err end_series(struct evaluation *own)
{
    enum err err = ERR_OK;

    for (uint32_t i = 0; i < own->regions.query->field_count && err == ERR_OK; i++)
        err = end_metric(own, &own->metrics[i]);
    return err;
}

static enum err add_rows(struct evaluation *own, const struct scan_chunk *chunk, uint32_t start,
                         uint32_t rows)
{
    enum err err = ERR_OK;

    for (uint32_t i = 0; i < chunk->field_count && err == ERR_OK; i++) {
        const struct scan_values *values = &chunk->fields[i];
        enum field_type type = own->regions.decode.columns[values->column].type;

        DCHECK(values->column < own->regions.query->field_count);
        if (type == FIELD_STRING)
            return err_set(ERR_INVALID, "field %s holds strings, which PromQL cannot use",
                           own->regions.query->fields[values->column]);
        err = range_stream_add_rows(&own->metrics[values->column].stream, chunk->times_ns + start,
                                    values->present + start, values->bits + start, type, rows);
    }
    return err;
}

static int64_t ms_of(int64_t time_ns)
{
    return floor_divide(time_ns, NS_PER_MS);
}

/* Return the end of the first window that ends at or after a time, if the steps went on forever. */
static int64_t next_end_ms(const struct query_range *range, int64_t time_ms)
{
    return range->first_ms +
           (floor_divide(time_ms - range->first_ms - 1, range->step_ms) + 1) * range->step_ms;
}

/* Return the first row from `start` to `end` that is later than a millisecond. */
static uint32_t row_after(const struct scan_chunk *chunk, uint32_t start, uint32_t end,
                          int64_t time_ms)
{
    if (start == end || time_ms < ms_of(chunk->times_ns[start]))
        return start;
    if (time_ms >= ms_of(chunk->times_ns[end - 1]))
        return end;
    return start +
           scan_decode_find_time(chunk->times_ns + start, end - start, (time_ms + 1) * NS_PER_MS);
}

/* Whether it pays to leave out those of the rows that lie between two windows. */
static bool has_gaps(const struct query_range *range, const struct scan_chunk *chunk,
                     uint32_t start, uint32_t rows)
{
    double values = (double)rows * chunk->field_count;

    return range->step_ms > range->range_ms && values >= (double)GAP_VALUES_MIN &&
           values * (double)(range->step_ms - range->range_ms) >=
               (double)GAP_VALUES_MIN * (double)(ms_of(chunk->times_ns[start + rows - 1]) -
                                                 ms_of(chunk->times_ns[start]));
}

static enum err take_rows(void *arg, uint32_t id, const struct scan_chunk *chunk, uint32_t start,
                          uint32_t rows)
{
    struct evaluation *own = arg;
    const struct query_range *range = &own->regions.query->range;
    enum err err = id != own->id && own->id != CATALOG_NONE ? end_series(own) : ERR_OK;

    own->id = id;
    if (err == ERR_OK && !has_gaps(range, chunk, start, rows))
        return add_rows(own, chunk, start, rows);
    for (uint32_t end = start + rows; start < end && err == ERR_OK; start += rows) {
        int64_t end_ms = next_end_ms(range, ms_of(chunk->times_ns[start]));

        start = row_after(chunk, start, end, end_ms - range->range_ms);
        rows = row_after(chunk, start, end, end_ms) - start;
        if (rows > 0)
            err = add_rows(own, chunk, start, rows);
    }
    return err;
}

static enum err read_region(void *arg, const struct scan_region *whole, enum scan_fit *ret_fit)
{
    struct evaluation *own = arg;
    struct scan_region region = *whole;

    region.pass = own->between;
    if (scan_stream_fits(&own->regions.decode, &region))
        return scan_stream_region(&own->rows, &own->regions.decode, &region);
    return scan_regions_collect(&own->regions, &region, take_rows, own, ret_fit);
}

/* If the step is longer than the range, whole sources may lie between two windows. */
static enum err find_between(struct evaluation *own)
{
    const struct query_range *range = &own->regions.query->range;
    const struct snapshot *snapshot = own->regions.decode.snapshot;

    if (range->step_ms <= range->range_ms)
        return ERR_OK;
    own->between = calloc((size_t)snapshot->source_count + 1, sizeof *own->between);
    if (own->between == NULL)
        return err_set(ERR_NO_MEMORY, "scan: no memory for a range query");
    for (uint32_t i = 0; i < snapshot->source_count; i++) {
        const struct snapshot_source *source = &snapshot->sources[i];

        own->between[i] = ms_of(source->time_max_ns) <=
                          next_end_ms(range, ms_of(source->time_min_ns)) - range->range_ms;
    }
    return ERR_OK;
}

/* Count the segments that have rows of the query's table. The sources of a segment are adjacent. */
static uint32_t count_segments(const struct snapshot *snapshot)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < snapshot->source_count && snapshot->sources[i].segment != NULL; i++)
        count += i == 0 || snapshot->sources[i].segment != snapshot->sources[i - 1].segment;
    return count;
}

/* Choose the size of a region, in bytes. Small regions reuse their memory and stay in the CPU's
 * cache. But each region examines every source and the series of every head block, and rereads a
 * group of every segment unless that is kept open. The size therefore grows with those costs. */
static uint64_t plan_regions(struct scan_regions *regions)
{
    const struct snapshot *snapshot = regions->decode.snapshot;
    uint32_t segments = count_segments(snapshot);
    uint64_t bytes = REGION_BYTES;

    if (regions->match.count < OPEN_SERIES_MIN || segments == 0 || segments > OPEN_GROUPS_MAX ||
        (uint64_t)segments * OPEN_GROUP_BYTES > regions->limits->memory_bytes ||
        !section_keep_open(&regions->decode.reader, segments))
        bytes += (uint64_t)segments * REGION_BYTES_PER_SEGMENT;
    for (uint32_t i = 0; i < snapshot->source_count; i++) {
        const struct snapshot_source *source = &snapshot->sources[i];

        bytes += source->segment != NULL ? REGION_BYTES_PER_GROUP
                                         : (uint64_t)source->rows * REGION_BYTES_PER_HEAD_ROW;
    }
    return bytes * regions->query->field_count;
}

static enum err open_metrics(struct evaluation *own)
{
    const struct query *query = own->regions.query;
    const char *name = query->range.name;

    own->metrics = calloc(query->field_count, sizeof *own->metrics);
    if (own->metrics == NULL)
        return err_set(ERR_NO_MEMORY, "scan: no memory for a range query");
    for (uint32_t i = 0; i < query->field_count; i++) {
        if (i > 0)
            name = i == 1 ? query->range.more_names.data : name + strlen(name) + 1;
        own->metrics[i] = (struct metric){name,
                                          {.windows = range_stream_windows(&query->range),
                                           .memory = &own->memory,
                                           .limits = own->regions.limits}};
    }
    return ERR_OK;
}

static enum err evaluate(struct evaluation *own)
{
    const struct query_range *range = &own->regions.query->range;
    enum err err = open_metrics(own);

    own->regions.preferred_bytes = plan_regions(&own->regions);
    own->id = CATALOG_NONE;
    own->memory.allow = allow;
    scan_stream_init(&own->rows, take_rows, own);
    if (err == ERR_OK)
        err = find_between(own);
    if (err == ERR_OK && range->aggregation != RANGE_FOLD_NONE)
        err = range_fold_new(own->regions.query, &own->memory, &own->fold);
    if (err == ERR_OK)
        err = scan_regions_run(&own->regions, SCAN_BY_SERIES, read_region, own);
    if (err == ERR_OK && own->id != CATALOG_NONE)
        err = end_series(own);
    if (err == ERR_OK && own->fold != NULL)
        err = range_fold_parts(own->fold, put_row, own);
    if (err == ERR_OK)
        err = flush(own);
    range_fold_free(own->fold);
    scan_stream_fini(&own->rows);
    for (uint32_t i = 0; own->metrics != NULL && i < own->regions.query->field_count; i++)
        range_stream_fini(&own->metrics[i].stream);
    free(own->metrics);
    free(own->between);
    return err;
}

/* ---- Lists --------------------------------------------------------------------------------- */

struct sightings {
    struct scan_regions *regions;
    bool *seen; /* Owned: a flag for each series of the match, and a sentinel that stays false. */
    uint32_t next; /* The position after the last that mark_all() has set. */
};

/* Whether a source may have a series that has not been seen yet. Segments are sorted by series, so
 * most of their groups have none. */
static bool has_unseen(void *arg, const struct scan_decode *decode,
                       const struct snapshot_source *source)
{
    const struct sightings *own = arg;
    const struct scan_match *match = decode->match;
    uint32_t first = scan_match_lower_bound(match->ids, match->count, source->series_min);
    const bool *unseen = memchr(own->seen + first, false, match->count - first);

    return unseen != NULL && match->ids[unseen - own->seen] <= source->series_max;
}

/* Mark all series of a section that has a value for each series in its range. */
static void mark_all(struct sightings *own, const struct scan_decode *decode)
{
    const struct section *section = &decode->reader.section;
    const struct scan_match *match = decode->match;

    if (own->next > 0 && match->ids[own->next - 1] == section->series_min)
        own->next--; /* The series continues from the previous section. */
    else if (own->next == match->count || match->ids[own->next] < section->series_min ||
             (own->next > 0 && match->ids[own->next - 1] > section->series_min))
        own->next = scan_match_lower_bound(match->ids, match->count, section->series_min);
    while (own->next < match->count && match->ids[own->next] <= section->series_max)
        own->seen[own->next++] = true;
}

static enum err mark_seen(void *arg, struct scan_decode *decode)
{
    const struct section *section = &decode->reader.section;
    struct sightings *own = arg;
    const char *strings;
    bool in_all_rows;
    enum err err = scan_decode_fields(decode, 1);

    if (err != ERR_OK || decode->asked->values == 0)
        return err;
    in_all_rows = decode->asked->values == decode->section_rows && !scan_decode_has_hidden(decode);
    if (in_all_rows && scan_decode_is_whole(decode) &&
        section->runs - 1 == section->series_max - section->series_min) {
        mark_all(own, decode);
        return ERR_OK;
    }
    err = scan_decode_runs(decode);
    if (err == ERR_OK && decode->kept > 0 && !in_all_rows)
        err = section_read_field(&decode->reader, decode->asked->field, decode->present,
                                 decode->bits, &strings);
    for (uint32_t i = 0; i < decode->run_count && err == ERR_OK; i++) {
        const struct scan_run *run = &decode->runs[i];

        if (in_all_rows || memchr(decode->present + run->start, 1, run->rows) != NULL)
            own->seen[run->slot] = true;
    }
    return err;
}

static enum err find_series(void *arg, const struct scan_region *region, enum scan_fit *ret_fit)
{
    struct sightings *own = arg;

    *ret_fit = SCAN_FITS;
    CHECK(region->lo == 0); /* Slots are positions in the match. */
    return scan_decode_backwards(&own->regions->decode, region, has_unseen, mark_seen, own);
}

static enum err list_name(struct evaluation *own)
{
    uint32_t at = 0;
    enum err err =
        columns_column(&own->batch, slice_from_text("label"), COLUMN_TAG, FIELD_STRING, &at);

    if (err == ERR_OK)
        err = columns_row(&own->batch);
    if (err == ERR_OK)
        err = columns_set_string(&own->batch, at, RANGE_LABELS_NAME, strlen(RANGE_LABELS_NAME));
    return err == ERR_OK ? own->take(own->arg, &own->batch) : err;
}

/* Send the labels of each series of the match, as rows whose only step has no value. */
static enum err list_series(struct evaluation *own)
{
    const struct scan_match *match = &own->regions.match;
    enum err err = ERR_OK;
    double none;

    range_set_stale(&none);
    for (uint32_t i = 0; i < match->count && err == ERR_OK; i++) {
        struct slice labels;

        own->id = match->ids[i];
        err = find_labels(own, own->regions.query->range.name, &labels);
        if (err == ERR_OK)
            err = put_row(own, labels, &none);
        if (err == ERR_OK && i % (STEPS_PER_CHECK / SERIES_STEPS) == 0)
            err = scan_check(own->regions.limits);
    }
    return err == ERR_OK ? flush(own) : err;
}

/* ERR_END: the series have fewer than `values` values, and nothing was listed. */
static enum err list(struct evaluation *own, const struct snapshot *snapshot, uint32_t values)
{
    struct scan_match *match = &own->regions.match;
    struct sightings sightings = {&own->regions, calloc((size_t)match->count + 1, sizeof(bool)), 0};
    struct query listing = *own->regions.query;
    const bool *unseen;
    uint32_t kept;
    enum err err;

    if (sightings.seen == NULL)
        return err_set(ERR_NO_MEMORY, "scan: no memory for %" PRIu32 " series", match->count);
    own->regions.row_size = 0;
    err = scan_regions_run(&own->regions, SCAN_WHOLE_SERIES, find_series, &sightings);
    unseen = memchr(sightings.seen, false, (size_t)match->count + 1);
    kept = (uint32_t)(unseen - sightings.seen);
    for (uint32_t i = kept; i < match->count; i++) {
        if (sightings.seen[i])
            match->ids[kept++] = match->ids[i];
    }
    match->count = kept;
    free(sightings.seen);
    if (listing.range.list == QUERY_SERIES)
        return err == ERR_OK ? list_series(own) : err;
    if (err == ERR_OK && kept > 0 && listing.range.list == QUERY_LABELS)
        err = list_name(own);
    listing.about = listing.range.list;
    listing.fields[0] = listing.group_by[0];
    if (err == ERR_OK && values > 0)
        err = scan_labels_count(snapshot, &listing, match, own->regions.limits, &kept);
    if (err == ERR_OK && values > 0 && kept != values)
        return ERR_END;
    return err != ERR_OK ? err
                         : scan_labels_of(snapshot, &listing, match, own->regions.limits, own->take,
                                          own->arg);
}

/* A tag with few values, such as a site, usually has them all among the newest series. If so, list
 * those, so that the time does not depend on the number of series. Otherwise return ERR_END. */
static enum err list_newest(struct evaluation *own, const struct snapshot *snapshot,
                            const struct query *query, const struct scan_limits *limits)
{
    enum { NEWEST_MAX = 4096, SERIES_A_VALUE = 16, NEWEST_SHARE = 8 };
    const struct catalog_view *view = snapshot->series;
    uint32_t count = view->series, values = 0;
    struct query newest = *query;
    enum err err;

    if (query->range.list != QUERY_VALUES || query->where_count > 0 || count < NEWEST_MAX)
        return ERR_END;
    newest.about = QUERY_VALUES;
    newest.fields[0] = query->group_by[0];
    newest.limit = min_u32(NEWEST_MAX, count / NEWEST_SHARE) / SERIES_A_VALUE;
    err = scan_labels_count(snapshot, &newest, NULL, limits, &values);
    if (err != ERR_OK || values == 0 || values > newest.limit)
        return err != ERR_OK || values == 0 ? err : ERR_END;
    newest = *query;
    newest.page = (struct query_page){
        true, 0, catalog_view_id(view, count - SERIES_A_VALUE * values), view->count - 1};
    err = scan_regions_init(&own->regions, snapshot, &newest, limits);
    if (err != ERR_OK)
        return err;
    err = list(own, snapshot, values);
    scan_regions_fini(&own->regions);
    return err;
}

/* ---- The query ----------------------------------------------------------------------------- */

static enum err check(const struct query_range *range)
{
    if (range->list != QUERY_ROWS)
        return ERR_OK;
    if (range->function == RANGE_SAMPLES || range->function >= RANGE_FUNCTION_END ||
        range->aggregation >= RANGE_FOLD_END)
        return err_set(ERR_INVALID, "query: unknown range function (%u) or aggregation (%u)",
                       range->function, range->aggregation);
    if (range->aggregation >= RANGE_FOLD_TOPK && range->k == 0)
        return err_set(ERR_INVALID, "query: topk and bottomk must choose at least one series");
    return ERR_OK;
}

enum err scan_range(const struct snapshot *snapshot, const struct query *query,
                    const struct scan_limits *limits, scan_batch_cb take, void *arg)
{
    enum err err = check(&query->range);
    struct evaluation *own = err == ERR_OK ? malloc(sizeof *own) : NULL;

    if (own == NULL)
        return err != ERR_OK ? err : err_set(ERR_NO_MEMORY, "scan: no memory for a range query");
    memset(own, 0, offsetof(struct evaluation, labels));
    catalog_keys_init(&own->keys);
    own->take = take;
    own->arg = arg;
    err = list_newest(own, snapshot, query, limits);
    if (err == ERR_END &&
        (err = scan_regions_init(&own->regions, snapshot, query, limits)) == ERR_OK) {
        err = query->range.list != QUERY_ROWS ? list(own, snapshot, 0) : evaluate(own);
        scan_regions_fini(&own->regions);
    }
    bytes_fini(&own->encoded);
    columns_fini(&own->batch);
    free(own);
    return err;
}
