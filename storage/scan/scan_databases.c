#include "storage/scan/scan_databases.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "storage/base/audit_key.h"
#include "storage/base/integers.h"
#include "storage/block/block_reader.h"
#include "storage/catalog/database_map.h"
#include "storage/segment/segment.h"
#include "storage/segment/segment_cursor.h"

enum { SERIES_A_CHECK = 65536, BLOCKS_A_CHECK = 16 };

struct figures {
    uint64_t series, rows, head_rows, segments, bytes;
    int64_t time_min_ns, time_max_ns;
    int64_t cutoff_ns;
};

struct databases {
    const struct snapshot *snapshot;
    const struct scan_limits *limits;
    struct database_map map;
    struct figures *figures; /* Owned: by database number. */
};

static void add_rows(struct figures *figures, uint64_t rows, int64_t time_min_ns,
                     int64_t time_max_ns)
{
    figures->rows += rows;
    if (rows == 0)
        return;
    if (time_min_ns < figures->time_min_ns)
        figures->time_min_ns = time_min_ns;
    if (time_max_ns > figures->time_max_ns)
        figures->time_max_ns = time_max_ns;
}

/* ---- Series, segments ---------------------------------------------------------------------- */

static enum err count_series(struct databases *databases)
{
    const struct catalog_view *view = databases->snapshot->series;
    enum err err = ERR_OK;

    for (uint32_t position = 0; position < view->series && err == ERR_OK; position++) {
        uint32_t database =
            catalog_view_database(view, catalog_view_table(view, catalog_view_id(view, position)));

        if (position % SERIES_A_CHECK == 0)
            err = scan_check(databases->limits);
        if (database != CATALOG_NONE && !retired_has(databases->snapshot->retired, position))
            databases->figures[database].series++;
    }
    return err;
}

/* The time before which rows of the segment have expired. If the retention was extended since, a
 * tombstone of the whole database keeps them hidden (tombstone.h). */
static int64_t expired_before(const struct databases *databases, const struct segment *segment)
{
    const struct snapshot *snapshot = databases->snapshot;
    uint32_t number = segment_info(segment)->database;
    int64_t before_ns = databases->figures[number].cutoff_ns;

    for (uint32_t i = 0; i < snapshot->tombstone_count; i++) {
        const struct tombstone *tombstone = &snapshot->tombstones[i];

        if (tombstone->index > segment_clean_index(segment) && tombstone->last_ns < INT64_MAX &&
            tombstone_form(tombstone) == TOMBSTONE_OF_DATABASE &&
            slice_equal(database_map_name(tombstone->table_key), databases->map.names[number]))
            before_ns = max_i64(before_ns, tombstone->last_ns + 1);
    }
    return before_ns;
}

static enum err count_chunk(struct segment_cursor *cursor, uint32_t at, int64_t from_ns,
                            struct figures *figures)
{
    const struct segment_chunk *chunk = &cursor->chunks[at];
    int64_t times_ns[SEGMENT_CHUNK_ROWS];
    enum err err;

    if (chunk->time_min_ns >= from_ns)
        add_rows(figures, chunk->rows, chunk->time_min_ns, chunk->time_max_ns);
    if (chunk->time_min_ns >= from_ns || chunk->time_max_ns < from_ns)
        return ERR_OK;
    err = segment_cursor_times(cursor, at, times_ns);
    for (uint32_t row = 0; row < chunk->rows && err == ERR_OK; row++)
        add_rows(figures, times_ns[row] >= from_ns, times_ns[row], times_ns[row]);
    return err;
}

/* Add the rows from `from_ns` on. After an error, the figures are unchanged. */
static enum err count_retained(const struct databases *databases, const struct segment *segment,
                               int64_t from_ns, struct figures *figures)
{
    struct segment_cursor *cursor = calloc(1, sizeof *cursor);
    struct figures sum = *figures;
    enum err err = ERR_OK;

    if (cursor == NULL)
        return err_set(ERR_NO_MEMORY, "a cursor for %s", segment_path(segment));
    for (uint32_t group = 0; group < segment_info(segment)->groups && err == ERR_OK; group++) {
        err = scan_check(databases->limits);
        if (err == ERR_OK)
            err = segment_cursor_open(cursor, segment, group);
        for (uint32_t at = 0; err == ERR_OK && at < cursor->group->chunks; at++)
            err = count_chunk(cursor, at, from_ns, &sum);
    }
    segment_cursor_fini(cursor);
    free(cursor);
    if (err == ERR_OK)
        *figures = sum;
    return err;
}

static enum err count_segment(struct databases *databases, const struct segment *segment)
{
    const struct segment_info *info = segment_info(segment);
    struct figures *figures;
    int64_t from_ns;

    if (info->database >= databases->map.count)
        return ERR_OK;
    figures = &databases->figures[info->database];
    figures->segments++;
    figures->bytes += info->size;
    from_ns = expired_before(databases, segment);
    if (from_ns > info->time_max_ns)
        return ERR_OK;
    if (from_ns > info->time_min_ns) {
        enum err err = count_retained(databases, segment, from_ns, figures);

        if (err != ERR_CORRUPT && err != ERR_IO)
            return err;
    }
    add_rows(figures, info->rows, max_i64(info->time_min_ns, from_ns), info->time_max_ns);
    return ERR_OK;
}

/* ---- The head ------------------------------------------------------------------------------ */

static enum err count_section(struct databases *databases, const struct snapshot_source *source,
                              struct block *block, uint32_t at)
{
    const struct block_section *section = block_section(block, at);
    struct slice key = {section->table_key, section->table_key_size};
    uint32_t number = database_map_find(&databases->map, database_map_name(key));
    int64_t time_min_ns = source->time_min_ns, time_max_ns = source->time_max_ns;
    int64_t *times_ns;
    enum err err = ERR_OK;

    if (number == DATABASE_NONE || snapshot_is_gone(databases->snapshot, source, key))
        return ERR_OK;
    if (block_sections(block) > 1) {
        times_ns = malloc(section->rows * sizeof *times_ns);
        if (times_ns == NULL)
            return err_set(ERR_NO_MEMORY, "times of %" PRIu32 " rows", section->rows);
        err = block_read_times(block, at, times_ns);
        time_min_ns = INT64_MAX;
        time_max_ns = INT64_MIN;
        for (uint32_t i = 0; i < section->rows && err == ERR_OK; i++) {
            time_min_ns = times_ns[i] < time_min_ns ? times_ns[i] : time_min_ns;
            time_max_ns = times_ns[i] > time_max_ns ? times_ns[i] : time_max_ns;
        }
        free(times_ns);
    }
    add_rows(&databases->figures[number], section->rows, time_min_ns, time_max_ns);
    databases->figures[number].head_rows += section->rows;
    return err;
}

static enum err count_block(struct databases *databases, const struct snapshot_source *source)
{
    struct block_view view;
    struct block *block = NULL;
    enum err err = block_view(source->entry->bytes + source->offset, source->size, false, &view);

    if (err == ERR_OK)
        err = block_load(&view, &block);
    for (uint32_t i = 0; err == ERR_OK && i < block_sections(block); i++)
        err = count_section(databases, source, block, i);
    block_free(block);
    return err;
}

static enum err count_sources(struct databases *databases)
{
    const struct snapshot *snapshot = databases->snapshot;
    enum err err = ERR_OK;

    for (uint32_t i = 0; i < snapshot->segment_count && err == ERR_OK; i++)
        err = count_segment(databases, snapshot->segments[i]);
    for (uint32_t i = 0; i < snapshot->source_count && err == ERR_OK; i++) {
        const struct snapshot_source *source = &snapshot->sources[i];

        if (i % BLOCKS_A_CHECK == 0)
            err = scan_check(databases->limits);
        if (err == ERR_OK && source->segment == NULL && source->rows > 0)
            err = count_block(databases, source);
    }
    return err;
}

/* ---- The answer ---------------------------------------------------------------------------- */

static enum err put_database(struct columns *columns, struct slice name,
                             const struct figures *figures)
{
    uint32_t at = 0;
    enum err err =
        columns_column(columns, (struct slice){"database", 8}, COLUMN_TAG, FIELD_STRING, &at);

    if (err == ERR_OK)
        err = columns_row(columns);
    if (err == ERR_OK)
        err = columns_set_string(columns, at, name.data, name.size);
    if (err == ERR_OK)
        err = columns_set_field(columns, "series", FIELD_UINT, figures->series);
    if (err == ERR_OK)
        err = columns_set_field(columns, "rows", FIELD_UINT, figures->rows);
    if (err == ERR_OK)
        err = columns_set_field(columns, "head_rows", FIELD_UINT, figures->head_rows);
    if (err == ERR_OK)
        err = columns_set_field(columns, "segments", FIELD_UINT, figures->segments);
    if (err == ERR_OK)
        err = columns_set_field(columns, "bytes", FIELD_UINT, figures->bytes);
    if (err == ERR_OK && figures->rows > 0)
        err = columns_set_field(columns, "time_min", FIELD_INT, (uint64_t)figures->time_min_ns);
    if (err == ERR_OK && figures->rows > 0)
        err = columns_set_field(columns, "time_max", FIELD_INT, (uint64_t)figures->time_max_ns);
    return err;
}

/* The storage name of a retention policy is "database/policy". */
static bool is_within(struct slice storage, const char *database)
{
    size_t size = strlen(database);

    return slice_starts_with(storage, database) &&
           (storage.size == size || storage.data[size] == '/');
}

static enum err put_databases(const struct databases *databases, const char *only, bool with_audit,
                              scan_batch_cb take, void *arg)
{
    struct columns columns = {0};
    enum err err = ERR_OK;

    for (uint32_t i = 0; i < databases->map.count && err == ERR_OK; i++) {
        if (databases->map.names[i].size > 0 &&
            (only == NULL || is_within(databases->map.names[i], only)) &&
            (with_audit || !audit_key_is_storage(databases->map.names[i])))
            err = put_database(&columns, databases->map.names[i], &databases->figures[i]);
    }
    if (err == ERR_OK && columns.rows > 0)
        err = take(arg, &columns);
    columns_fini(&columns);
    return err;
}

enum err scan_databases(const struct snapshot *snapshot, const struct scan_limits *limits,
                        const char *only, bool with_audit, scan_batch_cb batch, void *arg)
{
    struct databases databases = {.snapshot = snapshot, .limits = limits};
    enum err err = database_map_extend(&databases.map, snapshot->series);

    if (err == ERR_OK) {
        databases.figures = calloc(databases.map.count + 1u, sizeof *databases.figures);
        if (databases.figures == NULL)
            err = err_set(ERR_NO_MEMORY, "figures of %" PRIu32 " databases", databases.map.count);
    }
    for (uint32_t i = 0; err == ERR_OK && i < databases.map.count; i++) {
        databases.figures[i].time_min_ns = INT64_MAX;
        databases.figures[i].time_max_ns = INT64_MIN;
        databases.figures[i].cutoff_ns = snapshot_cutoff(snapshot, databases.map.names[i]);
    }
    if (err == ERR_OK)
        err = count_series(&databases);
    if (err == ERR_OK)
        err = count_sources(&databases);
    if (err == ERR_OK)
        err = put_databases(&databases, only, with_audit, batch, arg);
    free(databases.figures);
    database_map_fini(&databases.map);
    return err;
}
