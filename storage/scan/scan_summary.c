#include "storage/scan/scan_summary.h"

#include <inttypes.h>
#include <stdlib.h>

#include "storage/aggregate/summary.h"
#include "storage/scan/scan_overlap.h"
#include "storage/scan/scan_regions.h"
#include "storage/scan/scan_stream.h"

#define NO_GROUP UINT32_MAX
#define ADVICE   "select fewer series, or use a shorter time range"

enum { CELL_BYTES = sizeof(uint64_t) + 1, VALUES_PER_CHECK = 1 << 17 };

struct summarizer {
    struct scan_regions regions;
    struct summary_plan plan;
    struct summary_memory memory;
    struct summary *summary; /* Owned. */
    uint64_t flush_bytes;    /* The size at which the summary is sent. */
    uint64_t values;         /* Those added since the limits were checked. */

    uint32_t *groups; /* Owned: the group of each series of the match, or NO_GROUP. */
    uint32_t at;      /* The position in the match of the series whose rows are being added. */
    struct points fields[QUERY_FIELDS_MAX];
    /* Owned, or NULL if no call adds up steps. For each series of the match: the line of each call,
     * and the time of its latest row. */
    struct summary_line *lines;
    int64_t *latest_ns;
    struct counter *counters; /* Owned: those of the lines of increases, in their order. */
    bool is_unsorted;         /* The rows of a series have come out of order. */
    bool merges_all; /* The rows of each series are certain to come in the order of time. */

    struct columns batch;
    uint64_t sent; /* The bytes of all parts so far. */
    scan_batch_cb take;
    void *arg;

    /* These are large, so they are not zeroed. */
    struct order_tags tags;
    char key[ORDER_KEY_MAX];
};

/* ---- The response -------------------------------------------------------------------------- */

static enum err reserve(struct summary_memory *memory, uint64_t bytes)
{
    if (bytes <= memory->limit - memory->reserved)
        return ERR_OK;
    return err_set(ERR_LIMIT,
                   "the points of a function need more than the %" PRIu64
                   " bytes that limits.query_bytes and memory.limit leave to a scan: " ADVICE,
                   memory->limit);
}

static enum err send_part(void *arg, struct slice part)
{
    struct summarizer *own = arg;
    const struct scan_limits *limits = own->regions.limits;
    enum err err = scan_check(limits);
    uint32_t at = 0;

    own->sent += part.size;
    if (err == ERR_OK && own->sent > limits->result_bytes)
        return err_set(ERR_LIMIT,
                       "the points of a function need more than %" PRIu64
                       " bytes, which is half of limits.query_bytes: " ADVICE,
                       limits->result_bytes);
    columns_clear(&own->batch);
    if (err == ERR_OK)
        err = columns_column(&own->batch, slice_from_text("part"), COLUMN_FIELD, FIELD_STRING, &at);
    if (err == ERR_OK)
        err = columns_row(&own->batch);
    if (err == ERR_OK)
        err = columns_set_string(&own->batch, at, part.data, part.size);
    return err == ERR_OK ? own->take(own->arg, &own->batch) : err;
}

/* The groups stay, so the cells get half of what those leave. */
static void set_flush_bytes(struct summarizer *own)
{
    own->flush_bytes = own->memory.limit / 2 + summary_bytes(own->summary) / 2;
}

/* ---- Series -------------------------------------------------------------------------------- */

static enum err find_key(struct summarizer *own, uint32_t id, struct order_key *ret_key)
{
    char buffer[CATALOG_KEY_ROOM];
    struct slice key = catalog_view_key(own->regions.decode.snapshot->series, id, buffer);
    struct key_parts parts;

    if (key_parse(key.data, key.size, &parts) != 0)
        return err_set(ERR_CORRUPT, "series %" PRIu32 " has no canonical key", id);
    *ret_key = order_key_write(&parts, own->regions.query, own->key);
    return ERR_OK;
}

static enum err describe(void *arg, struct summary_series *ret_series)
{
    struct summarizer *own = arg;
    struct order_key key = {0};
    enum err err = find_key(own, own->regions.match.ids[own->at], &key);

    if (err != ERR_OK)
        return err;
    if (own->plan.aux_count > 0)
        order_key_read(key, &own->tags);
    *ret_series = (struct summary_series){{key.data, key.size}, &own->tags};
    return ERR_OK;
}

/* Make a series the current one. It is mostly the same as before, or the next. */
static void go_to(struct summarizer *own, uint32_t id)
{
    const struct scan_match *match = &own->regions.match;

    if (own->at + 1 < match->count && match->ids[own->at + 1] == id)
        own->at++;
    else if (match->ids[own->at] != id)
        own->at = scan_match_lower_bound(match->ids, match->count, id);
}

static enum err find_group(struct summarizer *own, uint32_t *ret_group)
{
    const struct query *query = own->regions.query;
    bool is_single = query->group_count == 0 && !query->but;
    uint32_t at = is_single ? 0 : own->at;
    struct order_key key = {"", 0, 0};
    enum err err = ERR_OK;

    if (own->groups[at] == NO_GROUP && !is_single)
        err = find_key(own, own->regions.match.ids[at], &key);
    if (own->groups[at] == NO_GROUP && err == ERR_OK)
        err =
            summary_group(own->summary, (struct slice){key.data, key.group_size}, &own->groups[at]);
    *ret_group = own->groups[at];
    return err;
}

/* ---- Rows ---------------------------------------------------------------------------------- */

/* The coordinator reads the rows of a counter that is refused, and names its series. */
static enum err leave_refusal(const struct summarizer *own, enum err err)
{
    return err == ERR_INVALID && own->counters != NULL ? ERR_END : err;
}

static enum err add_some(struct summarizer *own, const struct summary_rows *rows)
{
    enum err err = leave_refusal(own, summary_add(own->summary, rows));

    if (err == ERR_OK && summary_bytes(own->summary) > own->flush_bytes) {
        err = summary_encode(own->summary, send_part, own);
        set_flush_bytes(own);
    }
    own->values += (uint64_t)rows->count * own->plan.call_count;
    if (err != ERR_OK || own->values < VALUES_PER_CHECK)
        return err;
    own->values = 0;
    return scan_check(own->regions.limits);
}

/* Give rows the lines of the current series. ERR_END if it has had later rows already. */
static enum err find_lines(struct summarizer *own, struct summary_rows *rows)
{
    own->is_unsorted = !own->merges_all && rows->times_ns[rows->start] <= own->latest_ns[own->at];
    if (own->is_unsorted)
        return ERR_END;
    own->latest_ns[own->at] = rows->times_ns[rows->start + rows->count - 1];
    rows->lines = own->lines + (size_t)own->at * own->plan.call_count;
    return ERR_OK;
}

static enum err add_rows(void *arg, uint32_t id, const struct scan_chunk *chunk, uint32_t start,
                         uint32_t count)
{
    struct summarizer *own = arg;
    const struct scan_decode *decode = &own->regions.decode;
    struct summary_rows rows = {0, start, count, chunk->times_ns, own->fields, NULL, describe, own};
    uint32_t field_count = decode->query->field_count;
    enum err err;

    go_to(own, id);
    err = find_group(own, &rows.group);
    if (err == ERR_OK && own->lines != NULL)
        err = find_lines(own, &rows);
    for (uint32_t i = 0; i < field_count; i++)
        own->fields[i].type = 0;
    for (uint32_t i = 0; i < chunk->field_count; i++) {
        const struct scan_values *values = &chunk->fields[i];

        if (values->column < field_count)
            own->fields[values->column] = (struct points){
                decode->columns[values->column].type, values->bits, values->present, values->text};
    }
    for (; rows.start < start + count && err == ERR_OK; rows.start += rows.count) {
        rows.count = start + count - rows.start;
        if ((uint64_t)rows.count * own->plan.call_count > VALUES_PER_CHECK)
            rows.count = VALUES_PER_CHECK / own->plan.call_count;
        err = add_some(own, &rows);
    }
    return err;
}

/* Whether the index shows that no row of the current section can be selected. */
static bool can_skip(void *arg, const struct scan_decode *decode)
{
    struct summarizer *own = arg;
    const struct summary_call *call = own->plan.calls;
    bool is_single = decode->query->group_count == 0 && !decode->query->but;
    const struct scan_field *field = decode->asked, *end = field + decode->asked_count;

    while (field < end && (field->values == 0 || field->column != call->field))
        field++;
    if (field == end)
        return true;
    if (field->stats == NULL || field->type != call->type)
        return false;
    for (uint32_t i = 0; i < decode->run_count; i++) {
        const struct scan_run *run = &decode->runs[i];
        uint32_t group = own->groups[is_single ? 0 : decode->region.lo + run->slot];

        if (group == NO_GROUP || !summary_excludes(own->summary, group, run->first_ns, run->last_ns,
                                                   field->stats->min, field->stats->max))
            return false;
    }
    return true;
}

/* ---- Regions ------------------------------------------------------------------------------- */

static enum err merge_region(void *arg, const struct scan_region *region, enum scan_fit *ret_fit)
{
    struct summarizer *own = arg;

    return scan_regions_collect(&own->regions, region, add_rows, own, ret_fit);
}

/* Whether all requested columns of any one section fit into `budget`. */
static bool sections_fit(const struct scan_decode *decode, uint64_t budget)
{
    for (uint32_t i = 0; i < decode->snapshot->source_count; i++) {
        const struct snapshot_source *source = &decode->snapshot->sources[i];
        uint64_t rows = source->segment != NULL ? SEGMENT_CHUNK_ROWS : source->rows;

        if (rows * CELL_BYTES * (decode->column_count + 1) > budget)
            return false;
    }
    return true;
}

static enum err stream_region(struct summarizer *own, const struct scan_region *region)
{
    struct scan_stream stream;
    enum err err;

    scan_stream_init(&stream, add_rows, own);
    stream.skips = summary_can_exclude(own->summary) ? can_skip : NULL;
    err = scan_stream_region(&stream, &own->regions.decode, region);
    scan_stream_fini(&stream);
    return err;
}

static enum err add_region(void *arg, const struct scan_region *region, enum scan_fit *ret_fit)
{
    struct summarizer *own = arg;
    struct scan_regions *regions = &own->regions;
    struct scan_region part = *region;
    struct scan_overlap overlap;
    enum err err = scan_overlap_find(&overlap, &regions->decode, region, regions->collect.budget);

    part.only = overlap.count > 0 ? overlap.overlaps : NULL;
    if (err == ERR_OK && overlap.full)
        *ret_fit = SCAN_TOO_MANY_SERIES;
    else if (err == ERR_OK && overlap.count < region->hi - region->lo)
        err = stream_region(own, &part);
    part.want = true;
    if (err == ERR_OK && overlap.count > 0)
        err = scan_regions_run_part(regions, &part, SCAN_BY_TIME, merge_region, own);
    scan_overlap_fini(&overlap);
    return err;
}

static void forget_series(struct summarizer *own)
{
    const struct query *query = own->regions.query;
    size_t count = (size_t)own->regions.match.count + 1;
    struct counter *counter = own->counters;

    memset(own->groups, 0xff, count * sizeof *own->groups);
    if (own->lines == NULL)
        return;
    memset(own->lines, 0, count * own->plan.call_count * sizeof *own->lines);
    for (size_t i = 0; i < count; i++)
        own->latest_ns[i] = INT64_MIN;
    for (size_t i = 0; counter != NULL && i < count * own->plan.call_count; i++) {
        const struct summary_call *call = &own->plan.calls[i % own->plan.call_count];

        if (call->function != SUMMARY_INCREASE)
            continue;
        *counter = (struct counter){.type = call->type,
                                    .modulus = float_from_bits(call->argument),
                                    .from_ns = query->from_ns,
                                    .to_ns = query->to_ns,
                                    .name = "",
                                    .lacks_before = query->from_ns != INT64_MIN,
                                    .lacks_after = query->to_ns != INT64_MAX};
        own->lines[i].counter = counter++;
    }
}

static enum err end_counters(struct summarizer *own)
{
    uint32_t calls = own->plan.call_count, group = 0;
    enum err err = ERR_OK;

    for (size_t i = 0; i < (size_t)own->regions.match.count * calls && err == ERR_OK; i++) {
        struct counter *counter = own->lines[i].counter;

        if (counter == NULL || counter->held_count == 0)
            continue;
        own->at = (uint32_t)(i / calls);
        err = find_group(own, &group);
        if (err == ERR_OK)
            err = summary_end_counter(own->summary, group, (uint32_t)(i % calls), counter, NULL, 0);
    }
    return leave_refusal(own, err);
}

static enum err summarize(struct summarizer *own, bool merges_all)
{
    struct scan_regions *regions = &own->regions;
    /* Half of the memory is for what is known of each series, and half for rows. */
    uint64_t budget = regions->limits->memory_bytes / 2;
    enum err err = summary_new(&own->plan, &own->memory, &own->summary);

    if (err != ERR_OK)
        return err;
    set_flush_bytes(own);
    forget_series(own);
    own->merges_all = merges_all = merges_all || !sections_fit(&regions->decode, budget);
    regions->collect.budget = merges_all ? 2 * budget : budget;
    /* Without an estimate, only the rows that have to be merged divide a region. */
    regions->row_size = merges_all ? (double)CELL_BYTES * (regions->decode.column_count + 1.0) : 0;
    err = scan_regions_run(regions, SCAN_BY_TIME, merges_all ? merge_region : add_region, own);
    if (err == ERR_OK && own->counters != NULL)
        err = end_counters(own);
    if (err == ERR_OK)
        err = summary_encode(own->summary, send_part, own);
    summary_free(own->summary);
    return err;
}

static enum err no_memory(const struct summarizer *own)
{
    return err_set(ERR_NO_MEMORY, "scan: no memory for the states of %" PRIu32 " series",
                   own->regions.match.count);
}

/* The lines take their memory from that of the summary. */
static enum err take_lines(struct summarizer *own, size_t count)
{
    uint64_t bytes =
        count * (own->plan.call_count * (uint64_t)sizeof *own->lines + sizeof(int64_t));
    size_t counters = 0;
    bool adds_steps = false;
    enum err err;

    for (uint32_t i = 0; i < own->plan.call_count; i++) {
        adds_steps |= summary_plan_adds_steps(own->plan.calls[i].function);
        counters += own->plan.calls[i].function == SUMMARY_INCREASE ? count : 0;
    }
    if (!adds_steps)
        return ERR_OK;
    if (counters * sizeof *own->counters > own->memory.limit / 2)
        return ERR_END; /* The coordinator needs only one at a time. */
    bytes += counters * sizeof *own->counters;
    err = reserve(&own->memory, bytes);
    if (err != ERR_OK)
        return err;
    own->memory.limit -= bytes;
    own->lines = malloc(count * own->plan.call_count * sizeof *own->lines);
    own->latest_ns = malloc(count * sizeof *own->latest_ns);
    if (counters > 0 && (own->counters = malloc(counters * sizeof *own->counters)) == NULL)
        return no_memory(own);
    return own->lines != NULL && own->latest_ns != NULL ? ERR_OK : no_memory(own);
}

static enum err run(struct summarizer *own)
{
    size_t count = (size_t)own->regions.match.count + 1;
    enum err err;

    own->groups = malloc(count * sizeof *own->groups);
    err = own->groups != NULL ? take_lines(own, count) : no_memory(own);
    if (err == ERR_OK)
        err = summarize(own, false);
    /* A late write has put the rows of a series out of order, so they have to be sorted. */
    if (err == ERR_END && own->is_unsorted && own->sent == 0)
        err = summarize(own, true);
    free(own->counters);
    free(own->latest_ns);
    free(own->lines);
    free(own->groups);
    return err == ERR_END ? send_part(own, (struct slice){"", 0}) : err;
}

enum err scan_summary(const struct snapshot *snapshot, const struct query *query,
                      const struct scan_limits *limits, scan_batch_cb take, void *arg)
{
    struct summarizer *own = malloc(sizeof *own);
    enum err err;

    if (own == NULL)
        return err_set(ERR_NO_MEMORY, "scan: no memory for the functions of a query");
    memset(own, 0, offsetof(struct summarizer, tags));
    own->memory = (struct summary_memory){.limit = limits->memory_bytes, .reserve = reserve};
    own->take = take;
    own->arg = arg;
    err = summary_plan_get(query->functions, query->field_count, &own->plan);
    if (err == ERR_END) {
        own->regions.limits = limits;
        err = send_part(own, (struct slice){"", 0});
    } else if (err == ERR_OK &&
               (err = scan_regions_init(&own->regions, snapshot, query, limits)) == ERR_OK) {
        err = run(own);
        scan_regions_fini(&own->regions);
    }
    columns_fini(&own->batch);
    summary_plan_fini(&own->plan);
    free(own);
    return err;
}
