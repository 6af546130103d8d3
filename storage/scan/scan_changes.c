#include "storage/scan/scan_changes.h"

#include <inttypes.h>
#include <roaring/roaring.h>
#include <stdlib.h>

#include "storage/base/integers.h"
#include "storage/base/shown_name.h"
#include "storage/block/entry.h"
#include "storage/segment/segment.h"
#include "storage/snapshot/section.h"
#include "storage/snapshot/section_mixed.h"

enum {
    BLOCKS_A_CHECK = 64,
    BATCH_ROWS = 1024,
    /* Up to this many IDs are handled one by one. For more, ranges and the catalog's posting lists
     * are cheaper. */
    SINGLE_IDS_MAX = 16384,
    /* Comparing one key takes as long as a search of the catalog takes for about so many of its
     * series, with the postings of conditions and without. */
    POSTED_PER_KEY = 1024,
    PASSED_PER_KEY = 64,
};

/* ---- Tables -------------------------------------------------------------------------------- */

struct extent {
    uint64_t values; /* An estimate; 0: the table has no rows. */
    int64_t time_min_ns, time_max_ns;
};

struct tables {
    const struct snapshot *snapshot;
    int64_t from_ns, last_ns; /* Both inclusive. */
    struct extent *extents;   /* Owned: by table position. */
};

/* Count a source's values of one table that lie in the time range, assuming that they are spread
 * evenly. */
static void add_values(struct tables *tables, const struct snapshot_source *source, uint32_t table,
                       double values)
{
    const struct catalog_view *view = tables->snapshot->series;
    int64_t min_ns = source->time_min_ns > tables->from_ns ? source->time_min_ns : tables->from_ns;
    int64_t max_ns = source->time_max_ns < tables->last_ns ? source->time_max_ns : tables->last_ns;
    uint32_t position = catalog_view_table_position(view, table);
    struct extent *extent;

    if (min_ns > max_ns || position == CATALOG_NONE ||
        snapshot_is_gone(tables->snapshot, source, catalog_view_table_key(view, table)))
        return;
    extent = &tables->extents[position];
    if (extent->values == 0 || min_ns < extent->time_min_ns)
        extent->time_min_ns = min_ns;
    if (extent->values == 0 || max_ns > extent->time_max_ns)
        extent->time_max_ns = max_ns;
    values *= ((double)((uint64_t)max_ns - (uint64_t)min_ns) + 1) /
              ((double)((uint64_t)source->time_max_ns - (uint64_t)source->time_min_ns) + 1);
    extent->values += values < 1 ? 1 : (uint64_t)(values + 0.5);
}

static enum err add_segment(struct tables *tables, struct segment *segment)
{
    double cells = 0, density;
    enum err err = segment_hold(segment);

    if (err != ERR_OK)
        return err;
    for (uint32_t i = 0; i < segment_groups(segment); i++)
        cells += (double)segment_group(segment, i)->rows * segment_table(segment, i)->field_count;
    density = cells > 0 ? (double)segment_info(segment)->points / cells : 1;
    for (uint32_t i = 0; i < segment_groups(segment); i++) {
        struct snapshot_source source = snapshot_group(segment, i);

        add_values(tables, &source, source.table_min, density * source.rows * source.fields);
    }
    segment_release(segment);
    return ERR_OK;
}

static enum err add_mixed(struct tables *tables, struct section_reader *reader)
{
    const struct section *section = &reader->section;
    uint32_t *ids = malloc(2 * (size_t)section->runs * sizeof *ids), *counts;
    enum err err;

    if (ids == NULL)
        return err_set(ERR_NO_MEMORY, "scan: no memory for %" PRIu32 " series", section->runs);
    counts = ids + section->runs;
    err = section_read_runs(reader, ids, counts);
    for (uint32_t run = 0; run < section->runs && err == ERR_OK; run++) {
        uint32_t position = CATALOG_NONE;

        err = section_mixed_table(reader->series, ids[run], &position);
        if (position != CATALOG_NONE)
            add_values(tables, reader->source, catalog_view_table_number(reader->series, position),
                       (double)counts[run] * section->fields);
    }
    free(ids);
    return err;
}

static enum err add_block(struct tables *tables, const struct head_block *block)
{
    const struct catalog_view *view = tables->snapshot->series;
    struct snapshot_source source = snapshot_block(block);
    struct section_reader reader = {0};
    enum err err;

    if (block->rows == 0 || block->time_max_ns < tables->from_ns ||
        block->time_min_ns > tables->last_ns)
        return ERR_OK;
    if (block->table != CATALOG_NONE) {
        add_values(tables, &source, block->table, block->points);
        return ERR_OK;
    }
    err = section_open_mixed(&reader, &source, view);
    for (uint32_t i = 0; err == ERR_OK && i < reader.count; i++) {
        section_go(&reader, i);
        if (reader.section.is_mixed)
            err = add_mixed(tables, &reader);
        else
            add_values(tables, &source, catalog_view_find_table(view, reader.section.table_key),
                       (double)block->points * reader.section.rows / block->rows);
    }
    section_fini(&reader);
    return err;
}

static enum err put_table(struct columns *columns, struct slice stored, const struct extent *extent)
{
    char buffer[NAME_SIZE_MAX];
    struct slice name = shown_name(stored, buffer);
    uint32_t at = 0;
    enum err err = columns_row(columns);

    if (err == ERR_OK)
        err = columns_column(columns, slice_from_text("table"), COLUMN_TAG, FIELD_STRING, &at);
    if (err == ERR_OK)
        err = columns_set_string(columns, at, name.data, name.size);
    if (err == ERR_OK)
        err = columns_set_field(columns, "values", FIELD_UINT, extent->values);
    if (err == ERR_OK)
        err = columns_set_field(columns, "time_min", FIELD_INT, (uint64_t)extent->time_min_ns);
    if (err == ERR_OK)
        err = columns_set_field(columns, "time_max", FIELD_INT, (uint64_t)extent->time_max_ns);
    return err;
}

static enum err put_tables(const struct tables *tables, struct slice database, scan_batch_cb take,
                           void *arg)
{
    const struct catalog_view *view = tables->snapshot->series;
    struct columns columns = {0};
    enum err err = ERR_OK;

    for (uint32_t at = 0; at < view->tables && err == ERR_OK; at++) {
        uint32_t table = catalog_view_table_number(view, at);
        struct key_parts parts;
        struct slice key;

        if (tables->extents[at].values == 0)
            continue;
        key = catalog_view_table_key(view, table);
        if (key_parse(key.data, key.size, &parts) != 0)
            err = err_set(ERR_CORRUPT, "table %" PRIu32 " has no canonical key", table);
        else if (slice_equal(parts.database, database))
            err = put_table(&columns, parts.table, &tables->extents[at]);
        if (err == ERR_OK && columns.rows == BATCH_ROWS) {
            err = take(arg, &columns);
            columns_clear(&columns);
        }
    }
    if (err == ERR_OK && columns.rows > 0)
        err = take(arg, &columns);
    columns_fini(&columns);
    return err;
}

enum err scan_changes_tables(const struct snapshot *snapshot, const struct query *query,
                             const struct scan_limits *limits, scan_batch_cb take, void *arg)
{
    struct slice database = slice_from_text(query->database);
    int64_t cutoff_ns = snapshot_cutoff(snapshot, database);
    struct tables tables = {
        .snapshot = snapshot,
        .from_ns = query->from_ns > cutoff_ns ? query->from_ns : cutoff_ns,
        .last_ns = query->to_ns == INT64_MAX ? INT64_MAX : query->to_ns - 1,
        .extents = calloc((size_t)snapshot->series->tables + 1, sizeof *tables.extents),
    };
    enum err err = ERR_OK;

    if (tables.extents == NULL)
        return err_set(ERR_NO_MEMORY, "scan: %u tables", snapshot->series->tables);
    for (uint32_t i = 0; i < snapshot->segment_count && err == ERR_OK; i++) {
        err = scan_check(limits);
        if (err == ERR_OK)
            err = add_segment(&tables, snapshot->segments[i]);
    }
    for (uint32_t i = 0; i < snapshot->head.count && err == ERR_OK; i++) {
        if (i % BLOCKS_A_CHECK == 0)
            err = scan_check(limits);
        if (err == ERR_OK)
            err = add_block(&tables, &snapshot->head.blocks[i]);
    }
    if (err == ERR_OK)
        err = put_tables(&tables, database, take, arg);
    free(tables.extents);
    return err;
}

/* ---- Series -------------------------------------------------------------------------------- */

/* The sets below have positions in the catalog, since a range of IDs may be mostly holes. */
static void add_range(const struct catalog_view *view, uint32_t id_min, uint32_t id_max,
                      roaring_bitmap_t *series)
{
    uint32_t first = catalog_view_seek(view, id_min);

    if (id_min <= id_max && first < view->series)
        roaring_bitmap_add_range(
            series, first,
            first + (uint64_t)scan_match_span(view, id_min, min_u32(id_max, view->count - 1)));
}

static bool block_may_match(const struct head_block *block, const struct query *query,
                            uint32_t table)
{
    return (block->table_bits & head_bit(table)) != 0 && block->rows > 0 &&
           block->time_max_ns >= query->from_ns && block->time_min_ns <= query->to_ns;
}

/* About how many series the sources have, if each counts once for each source. */
static uint64_t count_changed(const struct snapshot *snapshot, const struct query *query,
                              uint32_t table)
{
    uint64_t count = 0;

    for (uint32_t i = 0; i < snapshot->source_count; i++)
        count += snapshot->sources[i].series_max - snapshot->sources[i].series_min + UINT64_C(1);
    for (uint32_t i = 0; i < snapshot->head.count; i++) {
        const struct head_block *block = &snapshot->head.blocks[i];

        if (block_may_match(block, query, table))
            count += min_u32(block->rows, block->series_max - block->series_min + 1);
    }
    return count;
}

static void add_head_series(const struct snapshot *snapshot, const struct query *query,
                            uint32_t table, roaring_bitmap_t *series)
{
    const struct head_view *head = &snapshot->head;
    uint32_t singles_left = SINGLE_IDS_MAX;

    for (uint32_t i = 0; i < head->count; i++) {
        const struct head_block *block = &head->blocks[i];
        struct block_view view;
        uint32_t places;

        if (!block_may_match(block, query, table))
            continue;
        view = block_view_again(block->entry->bytes + sizeof(struct entry_header), block->size);
        places = view.header.known + view.header.fresh;
        if (places > singles_left) {
            add_range(snapshot->series, block->series_min, block->series_max, series);
            continue;
        }
        singles_left -= places;
        for (uint32_t place = 0; place < places; place++) {
            uint32_t position =
                catalog_view_position(snapshot->series, block_view_id(&view, place));

            if (position != CATALOG_NONE)
                roaring_bitmap_add(series, position);
        }
    }
}

static enum err match_few(const struct snapshot *snapshot, const struct query *query,
                          const struct scan_limits *limits, const roaring_bitmap_t *series,
                          struct scan_match *ret_match)
{
    uint32_t count = (uint32_t)roaring_bitmap_get_cardinality(series);
    uint32_t *ids = calloc((size_t)count + 1, sizeof *ids);
    enum err err;

    if (ids == NULL)
        return err_set(ERR_NO_MEMORY, "scan: no memory for the ids of %u series", count);
    roaring_bitmap_to_uint32_array(series, ids);
    for (uint32_t i = 0; i < count; i++)
        ids[i] = catalog_view_id(snapshot->series, ids[i]);
    err = scan_match_find_among(snapshot->series, ids, count, query, limits, ret_match);
    free(ids);
    return err;
}

static enum err match_many(const struct snapshot *snapshot, const struct query *query,
                           const struct scan_limits *limits, const roaring_bitmap_t *series,
                           struct scan_match *ret_match)
{
    enum err err = scan_match_find(snapshot->series, query, limits, ret_match);
    uint32_t kept = 0;

    if (err != ERR_OK)
        return err;
    for (uint32_t i = 0; i < ret_match->count; i++)
        if (roaring_bitmap_contains(series,
                                    catalog_view_position(snapshot->series, ret_match->ids[i])))
            ret_match->ids[kept++] = ret_match->ids[i];
    ret_match->count = kept;
    return ERR_OK;
}

static enum err match_changed(const struct snapshot *snapshot, const struct query *query,
                              uint32_t table, const struct scan_limits *limits,
                              struct scan_match *ret_match)
{
    const struct catalog_view *view = snapshot->series;
    roaring_bitmap_t *series = roaring_bitmap_create();
    enum err err;

    if (series == NULL)
        return err_set(ERR_NO_MEMORY, "scan: no memory for a set of series");
    for (uint32_t i = 0; i < snapshot->source_count; i++)
        add_range(view, snapshot->sources[i].series_min, snapshot->sources[i].series_max, series);
    add_head_series(snapshot, query, table, series);
    roaring_bitmap_remove_range(series, 0, catalog_view_seek(view, query->page.series_first));
    if (query->page.series_last < view->count)
        roaring_bitmap_remove_range(series, catalog_view_seek(view, query->page.series_last + 1),
                                    view->series);
    if (roaring_bitmap_get_cardinality(series) <= SINGLE_IDS_MAX && query->filter.size == 0)
        err = match_few(snapshot, query, limits, series, ret_match);
    else
        err = match_many(snapshot, query, limits, series, ret_match);
    roaring_bitmap_free(series);
    return err;
}

enum err scan_changes_match(const struct snapshot *snapshot, const struct query *query,
                            const struct scan_limits *limits, struct scan_match *ret_match)
{
    const struct catalog_view *view = snapshot->series;
    uint32_t table = CATALOG_NONE;
    uint64_t changed =
        scan_match_table(view, query, &table) ? count_changed(snapshot, query, table) : 0;
    enum err err = ERR_END;

    if (changed > view->series / (query->where_count > 0 ? POSTED_PER_KEY : PASSED_PER_KEY))
        err = scan_match_find_few(view, query, (uint32_t)min_u64(changed, SINGLE_IDS_MAX), limits,
                                  ret_match);
    return err == ERR_END ? match_changed(snapshot, query, table, limits, ret_match) : err;
}
