#include "storage/scan/scan_deleted.h"

#include <stdlib.h>
#include <string.h>

#include "storage/base/check.h"
#include "storage/base/shown_name.h"
#include "storage/block/removal.h"
#include "storage/block/row_set.h"
#include "storage/block/series_selector.h"
#include "storage/catalog/catalog_deleted.h"
#include "storage/scan/scan_regions.h"
#include "storage/scan/scan_stream.h"
#include "storage/segment/segment.h"

enum { PIECE_ROWS = 512 }; /* Rows that are hashed at a time. */

struct finder {
    struct snapshot
        view; /* A shallow copy with the sources of the part. It owns only that array. */
    const struct tombstone *tombstone;
    const struct scan_limits *limits;
    struct catalog_deleted *deleted;
    scan_deleted_cb take;
    void *arg;
    struct query query;
    uint32_t table;
    struct scan_regions regions;
    struct scan_stream stream;
};

/* ---- Sources ------------------------------------------------------------------------------- */

void scan_deleted_narrow(struct snapshot *snapshot, const struct tombstone *tombstone)
{
    uint32_t segments = 0, blocks = 0;

    CHECK(!snapshot->loaded);
    for (uint32_t i = 0; i < snapshot->segment_count; i++) {
        const struct segment_info *info = segment_info(snapshot->segments[i]);

        if (info->time_min_ns <= tombstone->last_ns && info->time_max_ns >= tombstone->first_ns)
            snapshot->segments[segments++] = snapshot->segments[i];
        else
            segment_unref(snapshot->segments[i]);
    }
    for (uint32_t i = 0; i < snapshot->source_count; i++) {
        const struct snapshot_source *block = &snapshot->sources[i];

        if (block->time_min_ns <= tombstone->last_ns && block->time_max_ns >= tombstone->first_ns)
            snapshot->sources[blocks++] = *block;
        else
            buf_unref(block->entry);
    }
    snapshot->segment_count = segments;
    snapshot->source_count = blocks;
}

static bool is_in_part(const struct snapshot_source *source, const struct scan_deleted_part *part)
{
    uint64_t first = source->segment ? segment_info(source->segment)->first_index : source->index;

    return source->index > part->since && (part->upto == 0 || first <= part->upto) &&
           source->time_min_ns <= part->last_ns && source->time_max_ns >= part->first_ns;
}

/* ---- Rows ---------------------------------------------------------------------------------- */

static enum err take_piece(struct finder *finder, uint32_t id, const struct scan_chunk *chunk,
                           uint32_t start, uint32_t rows)
{
    const struct tombstone *tombstone = finder->tombstone;
    const int64_t *times_ns = chunk->times_ns + start;
    uint64_t digests[PIECE_ROWS];
    bool has_value[PIECE_ROWS];
    enum err err = ERR_OK;

    DCHECK(rows <= PIECE_ROWS);
    memset(digests, 0, rows * sizeof *digests);
    memset(has_value, 0, rows * sizeof *has_value);
    for (const struct scan_values *field = chunk->fields;
         field < chunk->fields + chunk->field_count; field++) {
        if (tombstone->fields.size > 0 &&
            !series_selector_set_has(tombstone->fields,
                                     finder->regions.decode.columns[field->column].name))
            continue;
        for (uint32_t i = 0; i < rows; i++) {
            uint64_t bits;

            if (!field->present[start + i])
                continue;
            bits = field->bits[start + i];
            if (field->text != NULL)
                bits = key_hash(field->text + (uint32_t)bits, (size_t)(bits >> 32));
            digests[i] += removal_hash(times_ns[i], bits);
            has_value[i] = true;
        }
    }
    for (uint32_t i = 0; i < rows && err == ERR_OK; i++) {
        if (has_value[i] &&
            (tombstone->rows.size == 0 || row_set_has(tombstone->rows, id, times_ns[i])))
            err = finder->take(finder->arg, &(struct scan_deleted_row){finder->table, id,
                                                                       times_ns[i], digests[i]});
    }
    return err;
}

static enum err take_rows(void *arg, uint32_t id, const struct scan_chunk *chunk, uint32_t start,
                          uint32_t rows)
{
    enum err err = ERR_OK;

    for (uint32_t done = 0; done < rows && err == ERR_OK; done += PIECE_ROWS)
        err = take_piece(arg, id, chunk, start + done,
                         rows - done < PIECE_ROWS ? rows - done : PIECE_ROWS);
    return err;
}

static enum err scan_region(void *arg, const struct scan_region *region, enum scan_fit *ret_fit)
{
    struct finder *finder = arg;

    if (scan_stream_fits(&finder->regions.decode, region))
        return scan_stream_region(&finder->stream, &finder->regions.decode, region);
    return scan_regions_collect(&finder->regions, region, take_rows, finder, ret_fit);
}

/* ---- Tables -------------------------------------------------------------------------------- */

/* The query has matched all series of the table. Keep only those that the tombstone selects. */
static enum err keep_deleted_series(struct finder *finder)
{
    struct scan_match *match = &finder->regions.match;
    uint32_t kept = 0;
    enum err err = ERR_OK;

    for (uint32_t i = 0; i < match->count && err == ERR_OK; i++) {
        bool has = false;

        err = catalog_deleted_has(finder->deleted, finder->tombstone, match->ids[i], &has);
        if (has)
            match->ids[kept++] = match->ids[i];
    }
    match->count = kept;
    return err;
}

static void read_name(struct reader *key, char ret_name[NAME_SIZE_MAX + 1])
{
    struct slice name = shown_name(reader_slice(key, NAME_SIZE_MAX), ret_name);

    memmove(ret_name, name.data, name.size);
    ret_name[name.size] = '\0';
}

static enum err scan_table(struct finder *finder, struct slice table_key)
{
    struct reader key = reader_on(table_key.data, table_key.size);
    char database[NAME_SIZE_MAX + 1], table[NAME_SIZE_MAX + 1];
    enum err err;

    read_name(&key, database);
    read_name(&key, table);
    finder->query.database = database;
    finder->query.table = table;
    err = scan_regions_init(&finder->regions, &finder->view, &finder->query, finder->limits);
    if (err == ERR_OK) {
        scan_stream_init(&finder->stream, take_rows, finder);
        err = keep_deleted_series(finder);
        if (err == ERR_OK)
            err = scan_regions_run(&finder->regions, SCAN_BY_SERIES, scan_region, finder);
        scan_stream_fini(&finder->stream);
        scan_regions_fini(&finder->regions);
    }
    finder->query.database = finder->query.table = NULL;
    return err;
}

static enum err scan_tables(struct finder *finder)
{
    const struct catalog_view *series = finder->view.series;
    enum err err = catalog_deleted_new(series, finder->tombstone, 1, &finder->deleted);

    for (uint32_t at = 0; err == ERR_OK && at < series->tables; at++) {
        struct slice table_key;

        finder->table = catalog_view_table_number(series, at);
        table_key = catalog_view_table_key(series, finder->table);
        if (tombstone_has_table(finder->tombstone, table_key))
            err = scan_table(finder, table_key);
    }
    catalog_deleted_free(finder->deleted);
    return err;
}

enum err scan_deleted(const struct snapshot *snapshot, const struct tombstone *tombstone,
                      struct scan_deleted_part part, const struct scan_limits *limits,
                      scan_deleted_cb take, void *arg)
{
    struct snapshot_source *sources = calloc((size_t)snapshot->source_count + 1, sizeof *sources);
    struct finder *finder = calloc(1, sizeof *finder);
    uint32_t count = 0;
    enum err err = ERR_OK;

    CHECK(snapshot->loaded && snapshot->head.count == 0);
    part.first_ns = part.first_ns > tombstone->first_ns ? part.first_ns : tombstone->first_ns;
    part.last_ns = part.last_ns < tombstone->last_ns ? part.last_ns : tombstone->last_ns;
    if (sources == NULL || finder == NULL) {
        free(sources);
        free(finder);
        return err_set(ERR_NO_MEMORY, "scan: no memory to find deleted rows");
    }
    for (uint32_t i = 0; i < snapshot->source_count && part.first_ns <= part.last_ns; i++) {
        if (is_in_part(&snapshot->sources[i], &part))
            sources[count++] = snapshot->sources[i];
    }
    finder->view = *snapshot;
    finder->view.sources = sources;
    finder->view.source_count = count;
    finder->tombstone = tombstone;
    finder->limits = limits;
    finder->take = take;
    finder->arg = arg;
    finder->query.from_ns = part.first_ns;
    finder->query.to_ns = part.last_ns + (part.last_ns < INT64_MAX);
    if (count > 0)
        err = scan_tables(finder);
    free(sources);
    free(finder);
    return err;
}
