#include "storage/snapshot/section.h"

#include <stdlib.h>
#include <string.h>

#include "storage/base/check.h"
#include "storage/base/integers.h"
#include "storage/query/marker.h"
#include "storage/snapshot/section_mask.h"
#include "storage/snapshot/section_mixed.h"

/* To look for a series costs about as much as to pass over a table. So many are always worth it. */
enum { SOUGHT_MAX = 16 };

void section_fini(struct section_reader *reader)
{
    block_free(reader->block);
    segment_cursor_fini(&reader->cursor);
    while (reader->parked_count > 0)
        segment_cursor_fini(&reader->parked[--reader->parked_count]);
    free(reader->parked);
    reader->parked = NULL;
    section_mask_free(reader->mask);
    reader->mask = NULL;
    reader->masked = 0;
    reader->block = NULL;
    reader->source = NULL;
}

bool section_keep_open(struct section_reader *reader, uint32_t segments)
{
    CHECK(reader->parked == NULL && segments > 0);
    reader->parked = calloc(segments, sizeof *reader->parked);
    reader->parked_count = reader->parked != NULL ? segments : 0;
    return reader->parked != NULL;
}

bool section_may_have(const struct snapshot_source *source, const uint32_t *ids, uint32_t count)
{
    struct block_view view;

    if (source->segment != NULL)
        return true;
    view = block_view_again(source->entry->bytes + source->offset, source->size);
    return (count > SOUGHT_MAX && count > view.header.tables) ||
           block_view_may_have(&view, ids, count);
}

void section_prefetch(const struct snapshot_source *source)
{
    for (uint32_t at = 0; source->segment == NULL && at < 3 * CACHE_LINE; at += CACHE_LINE)
        __builtin_prefetch(source->entry->bytes + source->offset + min_u32(at, source->size));
}

static enum err open_block(struct section_reader *reader, uint32_t table, bool splits)
{
    const struct snapshot_source *source = reader->source;
    /* The body was checked when the entry was applied, and has not left memory since. */
    enum err err = block_view_intact(source->entry->bytes + source->offset, source->size, false,
                                     &reader->view);

    reader->only_key = table != CATALOG_NONE ? catalog_view_table_key(reader->series, table)
                                             : (struct slice){"", 0};
    if (err == ERR_OK && table != CATALOG_NONE &&
        (reader->view.header.tables > 1 || reader->view.header.version >= BLOCK_VERSION_MIXED))
        err = block_load_table(&reader->view, reader->only_key, &reader->block);
    else if (err == ERR_OK)
        err = block_load(&reader->view, &reader->block);
    if (err == ERR_OK && splits)
        err = section_mixed_split(reader->block, reader->series);
    if (err == ERR_OK)
        reader->count = block_sections(reader->block);
    return err;
}

/* Switch to the cursor of the source's segment, or else to an unused one, or else to the last.
 * Returns whether it has the source's group open. */
static bool resume_group(struct section_reader *reader)
{
    const struct snapshot_source *source = reader->source;
    struct segment_cursor *cursor = &reader->cursor, *parked = reader->parked;

    if (cursor->segment != source->segment && cursor->segment != NULL) {
        while (parked < reader->parked + reader->parked_count - 1 && parked->segment != NULL &&
               parked->segment != source->segment)
            parked++;
        segment_cursor_swap(cursor, parked);
    }
    return cursor->segment == source->segment &&
           cursor->group == segment_group(source->segment, source->group);
}

static enum err open_group(struct section_reader *reader)
{
    const struct snapshot_source *source = reader->source;
    enum err err = reader->parked != NULL && resume_group(reader)
                       ? ERR_OK
                       : segment_cursor_open(&reader->cursor, source->segment, source->group);
    uint32_t table;

    if (err != ERR_OK)
        return err;
    table = reader->cursor.table->number;
    if (table >= reader->series->table_end)
        return err_set(ERR_CORRUPT, "%s: it has table %u of %u", segment_path(source->segment),
                       table, reader->series->table_end);
    reader->table = reader->cursor.table;
    /* All rows of a forgotten table are hidden, and this replica has yet to erase them. */
    if (catalog_view_table_position(reader->series, table) != CATALOG_NONE)
        reader->count = reader->cursor.group->chunks;
    return ERR_OK;
}

static enum err open_source(struct section_reader *reader, const struct snapshot_source *source,
                            const struct catalog_view *series, uint32_t table, bool splits)
{
    block_free(reader->block);
    reader->block = NULL;
    reader->table = NULL;
    reader->count = 0;
    reader->masked = 0;
    reader->has_row_stats = false;
    reader->source = source;
    reader->series = series;
    return source->segment != NULL ? open_group(reader) : open_block(reader, table, splits);
}

enum err section_open(struct section_reader *reader, const struct snapshot_source *source,
                      const struct catalog_view *series)
{
    return open_source(reader, source, series, CATALOG_NONE, true);
}

enum err section_open_mixed(struct section_reader *reader, const struct snapshot_source *source,
                            const struct catalog_view *series)
{
    return open_source(reader, source, series, CATALOG_NONE, false);
}

enum err section_open_table(struct section_reader *reader, const struct snapshot_source *source,
                            const struct catalog_view *series, uint32_t table)
{
    return open_source(reader, source, series, table, table == CATALOG_NONE);
}

static void go_in_block(struct section_reader *reader)
{
    const struct snapshot_source *source = reader->source;
    const struct block_section *info = block_section(reader->block, reader->at);

    reader->section = (struct section){
        .table_key = {info->table_key, info->table_key_size},
        .rows = info->rows,
        .runs = info->runs,
        .fields = info->fields,
        .series_min = source->series_min,
        .series_max = source->series_max,
        .time_min_ns = source->time_min_ns,
        .time_max_ns = source->time_max_ns,
        .is_mixed = reader->at < block_mixed_sections(reader->block),
    };
    if (reader->section.is_mixed && reader->only_key.size > 0)
        reader->section.table_key = reader->only_key;
}

static void go_in_group(struct section_reader *reader)
{
    const struct segment_chunk *chunk = &reader->cursor.chunks[reader->at];

    reader->section = (struct section){
        .table_key = catalog_view_table_key(reader->series, reader->cursor.table->number),
        .rows = chunk->rows,
        .runs = chunk->runs,
        .fields = reader->cursor.table->field_count,
        .series_min = chunk->series_min,
        .series_max = chunk->series_max,
        .time_min_ns = chunk->time_min_ns,
        .time_max_ns = chunk->time_max_ns,
        .is_sorted = true,
    };
}

void section_go(struct section_reader *reader, uint32_t at)
{
    CHECK(at < reader->count);
    reader->at = at;
    if (reader->block != NULL)
        go_in_block(reader);
    else
        go_in_group(reader);
}

/* ---- The field that every row has ---------------------------------------------------------- */

static const struct segment_stats *find_row_stats(struct section_reader *reader)
{
    for (uint32_t i = 0; i < reader->count && !reader->has_row_stats; i++)
        reader->row_stats[i] =
            (struct segment_stats){.count = (uint16_t)reader->cursor.chunks[i].rows,
                                   .sum_form = SEGMENT_SUM_NONE,
                                   .min = true,
                                   .max = true,
                                   .first = true,
                                   .last = true};
    reader->has_row_stats = true;
    return &reader->row_stats[reader->at];
}

static enum err read_row_field(uint32_t first, uint32_t end, uint8_t *present, uint64_t *values,
                               const char **ret_strings)
{
    memset(present + first, 1, end - first);
    for (uint32_t row = first; row < end; row++)
        values[row] = true;
    *ret_strings = NULL;
    return ERR_OK;
}

/* ---- Staleness markers --------------------------------------------------------------------- */

static enum err read_markers(struct section_reader *reader, uint32_t field, uint32_t first,
                             uint32_t end, uint8_t *present, uint64_t *values,
                             const char **ret_strings)
{
    enum err err = section_read_some_values(reader, field - SECTION_MARKERS, first, end, present,
                                            values, ret_strings);

    for (uint32_t row = first; row < end && err == ERR_OK; row++)
        values[row] = marker_is(values[row]);
    return err;
}

/* ---- Columns ------------------------------------------------------------------------------- */

struct segment_field section_field(const struct section_reader *reader, uint32_t field)
{
    const struct block_field *own;

    if (field == SECTION_ROW_FIELD)
        return (struct segment_field){reader->row_name, FIELD_BOOL};
    if (section_is_markers(field))
        return (struct segment_field){{"", 0}, FIELD_BOOL};
    CHECK(field < reader->section.fields);
    if (reader->block == NULL)
        return reader->cursor.table->fields[field];
    own = block_field(reader->block, reader->at, field);
    return (struct segment_field){own->name, own->type};
}

enum err section_next_field(struct section_reader *reader, uint32_t *field)
{
    enum err err = reader->block == NULL
                       ? segment_cursor_skip_fields(&reader->cursor, reader->at, field)
                       : ERR_OK;

    return err == ERR_OK && *field >= reader->section.fields ? ERR_END : err;
}

enum err section_values(struct section_reader *reader, uint32_t field, uint32_t *ret_values)
{
    uint32_t hidden, count = 0;
    enum err err;

    if (field == SECTION_ROW_FIELD) {
        *ret_values = reader->section.rows;
        return ERR_OK;
    }
    field &= ~SECTION_MARKERS;
    hidden = section_mask_count(reader, field);
    if (reader->block != NULL) {
        *ret_values = block_field(reader->block, reader->at, field)->values - hidden;
        return ERR_OK;
    }
    err = segment_cursor_count(&reader->cursor, reader->at, field, &count);
    if (err == ERR_OK)
        *ret_values = count - hidden;
    return err;
}

enum err section_stats(struct section_reader *reader, uint32_t field,
                       const struct segment_stats **ret_stats)
{
    *ret_stats = NULL;
    if (reader->block == NULL && field == SECTION_ROW_FIELD)
        *ret_stats = find_row_stats(reader);
    if (reader->block != NULL || field == SECTION_ROW_FIELD || section_is_markers(field) ||
        section_mask_count(reader, field) > 0)
        return ERR_OK;
    return segment_cursor_stats(&reader->cursor, reader->at, field, ret_stats);
}

enum err section_read_runs(struct section_reader *reader, uint32_t *ids, uint32_t *counts)
{
    struct block_part all;

    return section_read_some_runs(reader, 0, UINT32_MAX, ids, counts, &all);
}

enum err section_read_times(struct section_reader *reader, int64_t *times_ns)
{
    if (reader->block == NULL)
        return segment_cursor_times(&reader->cursor, reader->at, times_ns);
    return block_read_times(reader->block, reader->at, times_ns);
}

enum err section_packed_times(struct section_reader *reader, struct reader *ret_times)
{
    if (reader->block == NULL)
        return segment_cursor_packed_times(&reader->cursor, reader->at, ret_times);
    *ret_times = block_packed_times(reader->block, reader->at);
    return ERR_OK;
}

enum err section_packed(struct section_reader *reader, uint32_t field, struct reader *ret_values)
{
    if (reader->block == NULL)
        return segment_cursor_packed(&reader->cursor, reader->at, field, ret_values);
    *ret_values = block_packed_field(reader->block, reader->at, field);
    return ERR_OK;
}

enum err section_read_field(struct section_reader *reader, uint32_t field, uint8_t *present,
                            uint64_t *values, const char **ret_strings)
{
    enum err err;

    if (field == SECTION_ROW_FIELD)
        return read_row_field(0, reader->section.rows, present, values, ret_strings);
    if (section_is_markers(field))
        return read_markers(reader, field, 0, reader->section.rows, present, values, ret_strings);
    if (reader->block == NULL)
        err =
            segment_cursor_field(&reader->cursor, reader->at, field, present, values, ret_strings);
    else
        err = block_read_field(reader->block, reader->at, field, present, values, ret_strings);
    return err != ERR_OK
               ? err
               : section_mask_clear(reader, field, 0, reader->section.rows, present, values);
}

enum err section_read_present(struct section_reader *reader, uint32_t field,
                              struct column_present *present)
{
    enum err err = reader->block == NULL
                       ? segment_cursor_present(&reader->cursor, reader->at, field, present)
                       : block_read_present(reader->block, reader->at, field, present);

    return err != ERR_OK ? err : section_mask_remove(reader, field, present);
}

/* ---- A part of a block --------------------------------------------------------------------- */

enum err section_read_some_runs(struct section_reader *reader, uint32_t id_min, uint32_t id_max,
                                uint32_t *ids, uint32_t *counts, struct block_part *ret_part)
{
    if (reader->block != NULL)
        return block_read_series(reader->block, reader->at, id_min, id_max, ids, counts, ret_part);
    *ret_part = (struct block_part){0, reader->section.runs, 0, reader->section.rows};
    return segment_cursor_runs(&reader->cursor, reader->at, ids, counts);
}

enum err section_read_some_times(struct section_reader *reader, uint32_t first, uint32_t end,
                                 int64_t *times_ns)
{
    if (reader->block == NULL)
        return segment_cursor_some_times(&reader->cursor, reader->at, first, end, times_ns);
    return block_read_some_times(reader->block, reader->at, first, end, times_ns);
}

enum err section_read_some_values(struct section_reader *reader, uint32_t field, uint32_t first,
                                  uint32_t end, uint8_t *present, uint64_t *values,
                                  const char **ret_strings)
{
    enum err err;

    if (field == SECTION_ROW_FIELD)
        return read_row_field(first, end, present, values, ret_strings);
    if (section_is_markers(field))
        return read_markers(reader, field, first, end, present, values, ret_strings);
    if (reader->block == NULL)
        err = segment_cursor_some_values(&reader->cursor, reader->at, field, first, end, present,
                                         values, ret_strings);
    else
        err = block_read_some_values(reader->block, reader->at, field, first, end, present, values,
                                     ret_strings);
    return err != ERR_OK ? err : section_mask_clear(reader, field, first, end, present, values);
}
