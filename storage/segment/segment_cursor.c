#include "storage/segment/segment_cursor.h"

#include <lz4.h>
#include <stdlib.h>
#include <string.h>

#include "storage/base/bytes.h"
#include "storage/base/check.h"
#include "storage/codec/column.h"
#include "storage/codec/column_int.h"
#include "storage/codec/column_time.h"
#include "storage/segment/segment.h"
#include "storage/segment/segment_ahead.h"
#include "storage/segment/segment_format.h"

enum { LZ4_RATIO_MAX = 255 };         /* LZ4 never makes more than 255 bytes of one. */
enum { WHOLE_GROUP_MAX = 16 * 1024 }; /* Bytes of a group that is read in one piece. */

void segment_cursor_fini(struct segment_cursor *cursor)
{
    for (uint32_t i = 0; i < cursor->column_capacity; i++) {
        struct segment_cursor_column *column = cursor->columns[i];

        if (column == NULL)
            continue;
        bytes_fini(&column->stored);
        bytes_fini(&column->decompressed);
        free(column);
    }
    free(cursor->columns);
    bytes_fini(&cursor->whole);
    bytes_fini(&cursor->piece);
    cursor->columns = NULL;
    cursor->column_capacity = 0;
    segment_release(cursor->segment);
    cursor->segment = NULL;
}

void segment_cursor_swap(struct segment_cursor *one, struct segment_cursor *other)
{
    uint8_t kept[offsetof(struct segment_cursor, numbers)];

    one->counted = other->counted = 0;
    memcpy(kept, one, sizeof kept);
    memcpy(one, other, sizeof kept);
    memcpy(other, kept, sizeof kept);
}

static enum err no_memory(const struct segment_cursor *cursor, size_t size)
{
    return err_set(ERR_NO_MEMORY, "%s: %zu bytes of the group at offset %" PRIu64,
                   segment_path(cursor->segment), size, cursor->group->offset);
}

static enum err corrupt(const struct segment_cursor *cursor, uint64_t offset, const char *what)
{
    segment_set_damaged(cursor->segment);
    return err_set(ERR_CORRUPT, "%s: offset %" PRIu64 ": bad %s", segment_path(cursor->segment),
                   offset, what);
}

/* The state of a column. It is made when first needed, because most queries need few of many
 * fields. */
static enum err find_column(struct segment_cursor *cursor, uint32_t at,
                            struct segment_cursor_column **ret_column)
{
    if (cursor->columns[at] == NULL) {
        cursor->columns[at] = calloc(1, sizeof **ret_column);
        if (cursor->columns[at] == NULL)
            return no_memory(cursor, sizeof **ret_column);
    }
    *ret_column = cursor->columns[at];
    return ERR_OK;
}

/* ---- Reading ------------------------------------------------------------------------------- */

static enum err read_into(struct segment_cursor *cursor, uint64_t offset, size_t size,
                          struct bytes *into)
{
    enum err err;

    bytes_clear(into);
    if (bytes_add(into, size) == NULL)
        return no_memory(cursor, size);
    err = segment_ahead_read(cursor->ahead, cursor->segment, offset, into->data, size);
    if (err != ERR_OK)
        bytes_clear(into);
    return err;
}

static enum err read_if_small(struct segment_cursor *cursor)
{
    const struct segment_group *group = cursor->group;
    uint64_t end = segment_piece_offset(group, SEGMENT_COLUMNS + cursor->table->field_count);

    bytes_clear(&cursor->whole);
    if (end - group->offset > WHOLE_GROUP_MAX)
        return ERR_OK;
    return read_into(cursor, group->offset, (size_t)(end - group->offset), &cursor->whole);
}

/* Find a frame or piece of the open group, reading it into `room` if necessary, and verify its
 * checksum. `what` names the checksum in an error. */
static enum err read_checked(struct segment_cursor *cursor, uint64_t offset, size_t size,
                             struct bytes *room, const char *what, struct reader *ret_after_crc)
{
    uint64_t at = offset - cursor->group->offset;
    const uint8_t *bytes;
    uint32_t crc;

    if (at < cursor->whole.size && size <= cursor->whole.size - at) {
        bytes = cursor->whole.data + at;
    } else {
        enum err err = read_into(cursor, offset, size, room);

        if (err != ERR_OK)
            return err;
        bytes = room->data;
    }
    memcpy(&crc, bytes, sizeof crc);
    *ret_after_crc = reader_on(bytes + sizeof crc, size - sizeof crc);
    return crc == segment_crc(offset, bytes, size) ? ERR_OK : corrupt(cursor, offset, what);
}

/* ---- Index --------------------------------------------------------------------------------- */

/* *ret_piece is valid until the next piece is read. */
static enum err read_piece(struct segment_cursor *cursor, uint32_t column, struct reader *ret_piece)
{
    return read_checked(cursor, segment_piece_offset(cursor->group, column),
                        segment_piece_size(cursor->group->chunks), &cursor->piece,
                        "checksum of an index", ret_piece);
}

/* Check that the chunks follow each other, and that together they are the group. */
static const char *chunks_fault(const struct segment_cursor *cursor)
{
    const struct segment_group *group = cursor->group;
    uint64_t rows = 0, points = 0;

    for (uint32_t i = 0; i < group->chunks; i++) {
        const struct segment_chunk *chunk = &cursor->chunks[i];
        const struct segment_chunk *before = i > 0 ? chunk - 1 : NULL;

        if (chunk->rows < 1 || chunk->rows > SEGMENT_CHUNK_ROWS || chunk->runs < 1 ||
            chunk->runs > chunk->rows ||
            (chunk->runs == 1) != (chunk->series_min == chunk->series_max))
            return "number of rows";
        if (chunk->series_min > chunk->series_max || chunk->series_max > group->series_max ||
            chunk->series_min < (before != NULL ? before->series_max : group->series_min))
            return "order of series";
        if (chunk->time_min_ns > chunk->time_max_ns || chunk->time_min_ns < group->time_min_ns ||
            chunk->time_max_ns > group->time_max_ns)
            return "range of times";
        if (chunk->runs_end < (before != NULL ? before->runs_end : 0) ||
            chunk->times_end <= (before != NULL ? before->times_end : 0))
            return "places in a frame";
        rows += chunk->rows;
        points += chunk->points;
    }
    return rows == group->rows && points == group->points ? NULL : "sums";
}

static enum err grow_columns(struct segment_cursor *cursor, uint32_t count)
{
    if (!ARRAY_RESERVE_ZEROED(cursor->columns, cursor->column_capacity, count))
        return no_memory(cursor, count * sizeof(*cursor->columns));
    return ERR_OK;
}

static enum err take_chunks(struct segment_cursor *cursor)
{
    struct reader reader;
    struct segment_cursor_column *runs = NULL, *times = NULL;
    const char *fault;
    enum err err = find_column(cursor, 0, &runs);

    if (err == ERR_OK)
        err = find_column(cursor, 1, &times);
    if (err == ERR_OK)
        err = read_piece(cursor, 1, &reader);
    if (err != ERR_OK)
        return err;
    runs->offset = cursor->group->offset;
    runs->size = reader_u32(&reader);
    times->offset = runs->offset + runs->size;
    times->size = reader_u32(&reader);
    (void)reader_u32(&reader);
    memcpy(cursor->chunks, reader.at, cursor->group->chunks * sizeof *cursor->chunks);
    fault = chunks_fault(cursor);
    return fault == NULL ? ERR_OK : corrupt(cursor, segment_piece_offset(cursor->group, 1), fault);
}

enum err segment_cursor_open(struct segment_cursor *cursor, const struct segment *segment,
                             uint32_t group)
{
    enum err err;

    if (segment != cursor->segment) {
        segment_release(cursor->segment);
        cursor->segment = NULL;
        err = segment_hold(segment);
        if (err != ERR_OK)
            return err;
        cursor->segment = segment;
    }
    cursor->counted = 0;
    cursor->group = segment_group(segment, group);
    cursor->table = segment_table(segment, group);
    for (uint32_t i = 0; i < cursor->column_capacity; i++)
        if (cursor->columns[i] != NULL)
            cursor->columns[i]->has_stats = cursor->columns[i]->has_frame = false;
    err = grow_columns(cursor, SEGMENT_COLUMNS + cursor->table->field_count);
    if (err == ERR_OK)
        err = read_if_small(cursor);
    return err == ERR_OK ? take_chunks(cursor) : err;
}

static const char *stats_fault(const struct segment_cursor *cursor,
                               const struct segment_cursor_column *column)
{
    uint32_t end = 0;

    for (uint32_t i = 0; i < cursor->group->chunks; i++) {
        const struct segment_stats *stats = &column->stats[i];

        if (stats->count > cursor->chunks[i].rows)
            return "number of values";
        if (stats->count == 0 ? stats->end != end : stats->end <= end)
            return "places in a frame";
        if (stats->sum_form > SEGMENT_SUM_DECIMAL_MAX && stats->sum_form != SEGMENT_SUM_NONE)
            return "form of a sum";
        end = stats->end;
    }
    return NULL;
}

static enum err load_stats(struct segment_cursor *cursor, uint32_t field,
                           struct segment_cursor_column **ret_column)
{
    struct segment_cursor_column *column = NULL;
    struct reader reader;
    const char *fault;
    enum err err = find_column(cursor, SEGMENT_COLUMNS + field, &column);

    *ret_column = column;
    if (err != ERR_OK || column->has_stats)
        return err;
    err = read_piece(cursor, SEGMENT_COLUMNS + field, &reader);
    if (err != ERR_OK)
        return err;
    column->size = reader_u32(&reader);
    column->offset = reader_u64(&reader);
    memcpy(column->stats, reader.at, cursor->group->chunks * sizeof *column->stats);
    fault = stats_fault(cursor, column);
    if (fault != NULL)
        return corrupt(cursor, segment_piece_offset(cursor->group, SEGMENT_COLUMNS + field), fault);
    column->has_stats = true;
    return ERR_OK;
}

enum err segment_cursor_stats(struct segment_cursor *cursor, uint32_t chunk, uint32_t field,
                              const struct segment_stats **ret_stats)
{
    struct segment_cursor_column *column = NULL;
    enum err err;

    CHECK(cursor->segment != NULL);
    CHECK(chunk < cursor->group->chunks);
    CHECK(field < cursor->table->field_count);
    err = load_stats(cursor, field, &column);
    if (err == ERR_OK)
        *ret_stats = &column->stats[chunk];
    return err;
}

/* ---- Frames -------------------------------------------------------------------------------- */

static enum err decompress(struct segment_cursor *cursor, struct segment_cursor_column *column,
                           const uint8_t *stored)
{
    uint32_t stored_size = column->size - SEGMENT_FRAME_HEADER;
    int size;

    column->raw = stored;
    if (stored_size == column->raw_size)
        return ERR_OK;
    bytes_clear(&column->decompressed);
    if (bytes_add(&column->decompressed, column->raw_size) == NULL)
        return no_memory(cursor, column->raw_size);
    size = LZ4_decompress_safe((const char *)stored, (char *)column->decompressed.data,
                               (int)stored_size, (int)column->raw_size);
    if (size < 0 || (uint32_t)size != column->raw_size)
        return corrupt(cursor, column->offset, "LZ4 of a frame");
    column->raw = column->decompressed.data;
    return ERR_OK;
}

/* Read a column's frame. According to the index, its last chunk ends at `end`. */
static enum err load_frame(struct segment_cursor *cursor, struct segment_cursor_column *column,
                           uint32_t end)
{
    const struct segment_group *group = cursor->group;
    struct reader frame;
    enum err err;

    if (column->has_frame)
        return ERR_OK;
    if (column->size < SEGMENT_FRAME_HEADER || column->offset < group->offset ||
        column->offset > group->index_offset || column->size > group->index_offset - column->offset)
        return corrupt(cursor, column->offset, "place of a frame");
    err = read_checked(cursor, column->offset, column->size, &column->stored, "checksum of a frame",
                       &frame);
    if (err != ERR_OK)
        return err;
    column->raw_size = reader_u32(&frame);
    if (column->raw_size != end || column->raw_size > SEGMENT_FRAME_MAX ||
        column->raw_size < column->size - SEGMENT_FRAME_HEADER ||
        column->raw_size > (uint64_t)(column->size - SEGMENT_FRAME_HEADER) * LZ4_RATIO_MAX)
        return corrupt(cursor, column->offset, "size of a frame");
    err = decompress(cursor, column, frame.at);
    column->has_frame = err == ERR_OK;
    return err;
}

enum err segment_cursor_load(struct segment_cursor *cursor)
{
    const struct segment_chunk *last = &cursor->chunks[cursor->group->chunks - 1];
    enum err err = ERR_OK;

    if (last->runs_end > 0)
        err = load_frame(cursor, cursor->columns[0], last->runs_end);
    if (err == ERR_OK)
        err = load_frame(cursor, cursor->columns[1], last->times_end);
    for (uint32_t i = 0; i < cursor->table->field_count && err == ERR_OK; i++) {
        struct segment_cursor_column *column = NULL;
        uint32_t end;

        err = load_stats(cursor, i, &column);
        end = err == ERR_OK ? column->stats[cursor->group->chunks - 1].end : 0;
        if (end > 0)
            err = load_frame(cursor, column, end);
    }
    return err;
}

static struct reader part(const struct segment_cursor_column *column, uint32_t start, uint32_t end)
{
    CHECK(column->has_frame);
    CHECK(start <= end);
    CHECK(end <= column->raw_size);
    return reader_on(column->raw + start, end - start);
}

/* Decode a chunk's runs into cursor->numbers: the ids, and the counts from SEGMENT_CHUNK_ROWS
 * on. */
static enum err load_runs(struct segment_cursor *cursor, uint32_t at)
{
    const struct segment_chunk *chunk = &cursor->chunks[at];
    struct segment_cursor_column *column = cursor->columns[0];
    uint64_t *ids = cursor->numbers, *counts = cursor->numbers + SEGMENT_CHUNK_ROWS;
    struct reader reader;
    uint64_t rows = 0;
    enum err err;

    CHECK(cursor->segment != NULL);
    CHECK(at < cursor->group->chunks);
    cursor->counted = 0;
    ids[0] = chunk->series_min;
    counts[0] = chunk->rows;
    if (chunk->runs == 1)
        return ERR_OK;
    err = load_frame(cursor, column, cursor->chunks[cursor->group->chunks - 1].runs_end);
    if (err != ERR_OK)
        return err;
    reader = part(column, at == 0 ? 0 : chunk[-1].runs_end, chunk->runs_end);
    column_int_get(&reader, chunk->runs, ids);
    column_int_get(&reader, chunk->runs, counts);
    if (!reader_done(&reader) || ids[0] != chunk->series_min ||
        ids[chunk->runs - 1] != chunk->series_max)
        return corrupt(cursor, column->offset, "runs");
    for (uint32_t i = 0; i < chunk->runs; i++) {
        if ((i > 0 && ids[i] <= ids[i - 1]) || counts[i] < 1 || counts[i] > chunk->rows - rows)
            return corrupt(cursor, column->offset, "runs");
        rows += counts[i];
    }
    if (rows != chunk->rows)
        return corrupt(cursor, column->offset, "runs");
    cursor->counted = at + 1;
    return ERR_OK;
}

enum err segment_cursor_runs(struct segment_cursor *cursor, uint32_t chunk, uint32_t *ids,
                             uint32_t *counts)
{
    enum err err = load_runs(cursor, chunk);

    for (uint32_t i = 0; err == ERR_OK && i < cursor->chunks[chunk].runs; i++) {
        ids[i] = (uint32_t)cursor->numbers[i];
        counts[i] = (uint32_t)cursor->numbers[SEGMENT_CHUNK_ROWS + i];
    }
    return err;
}

enum err segment_cursor_packed_times(struct segment_cursor *cursor, uint32_t at,
                                     struct reader *ret_times)
{
    const struct segment_chunk *chunk = &cursor->chunks[at];
    struct segment_cursor_column *column = cursor->columns[1];
    enum err err = load_frame(cursor, column, cursor->chunks[cursor->group->chunks - 1].times_end);

    CHECK(at < cursor->group->chunks);
    if (err == ERR_OK)
        *ret_times = part(column, at == 0 ? 0 : chunk[-1].times_end, chunk->times_end);
    return err;
}

enum err segment_cursor_some_times(struct segment_cursor *cursor, uint32_t at, uint32_t first,
                                   uint32_t end, int64_t *times_ns)
{
    const uint64_t *counts = cursor->numbers + SEGMENT_CHUNK_ROWS;
    const struct segment_chunk *chunk = &cursor->chunks[at];
    struct segment_cursor_column *column = cursor->columns[1];
    struct reader reader;
    enum err err = cursor->counted == at + 1 ? ERR_OK : load_runs(cursor, at);

    if (err == ERR_OK)
        err = segment_cursor_packed_times(cursor, at, &reader);
    if (err != ERR_OK)
        return err;
    CHECK(first < end);
    CHECK(end <= chunk->runs);
    column_time_get_some(&reader, counts, chunk->runs, chunk->rows, first, end, cursor->numbers,
                         times_ns);
    if (reader.bad || (end - first == chunk->runs && !reader_done(&reader)))
        return corrupt(cursor, column->offset, "times");
    for (uint32_t run = 0, row = 0; run < end; row += (uint32_t)counts[run++]) {
        /* The times of a run ascend. */
        if (run >= first && (times_ns[row] < chunk->time_min_ns ||
                             times_ns[row + counts[run] - 1] > chunk->time_max_ns))
            return corrupt(cursor, column->offset, "times");
    }
    return ERR_OK;
}

enum err segment_cursor_times(struct segment_cursor *cursor, uint32_t at, int64_t *times_ns)
{
    return segment_cursor_some_times(cursor, at, 0, cursor->chunks[at].runs, times_ns);
}

/* Find the presence and the values of a field that the chunk has. */
static enum err find_part(struct segment_cursor *cursor, uint32_t at, uint32_t field,
                          const struct segment_stats *stats, struct column_presence *ret_presence,
                          struct reader *ret_values)
{
    struct segment_cursor_column *column = cursor->columns[SEGMENT_COLUMNS + field];
    enum err err = load_frame(cursor, column, column->stats[cursor->group->chunks - 1].end);

    if (err != ERR_OK)
        return err;
    *ret_values = part(column, at == 0 ? 0 : stats[-1].end, stats->end);
    column_find_presence(ret_values, cursor->chunks[at].rows, ret_presence);
    if (ret_values->bad || ret_presence->values != stats->count)
        return corrupt(cursor, column->offset, "presence");
    return ERR_OK;
}

enum err segment_cursor_packed(struct segment_cursor *cursor, uint32_t chunk, uint32_t field,
                               struct reader *ret_values)
{
    const struct segment_stats *stats;
    struct column_presence presence;
    enum err err = segment_cursor_stats(cursor, chunk, field, &stats);

    if (err != ERR_OK)
        return err;
    CHECK(stats->count > 0);
    return find_part(cursor, chunk, field, stats, &presence, ret_values);
}

enum err segment_cursor_field(struct segment_cursor *cursor, uint32_t at, uint32_t field,
                              uint8_t *present, uint64_t *values, const char **ret_strings)
{
    const struct segment_chunk *chunk = &cursor->chunks[at];
    struct column_presence presence;
    const struct segment_stats *stats;
    struct reader reader;
    enum err err = segment_cursor_stats(cursor, at, field, &stats);

    if (err != ERR_OK)
        return err;
    *ret_strings = NULL;
    if (stats->count == 0) {
        memset(present, 0, chunk->rows);
        memset(values, 0, chunk->rows * sizeof *values);
        if (cursor->table->fields[field].type == FIELD_STRING)
            *ret_strings = "";
        return ERR_OK;
    }
    err = find_part(cursor, at, field, stats, &presence, &reader);
    if (err != ERR_OK)
        return err;
    if (!column_get_presence(&presence, chunk->rows, present))
        return corrupt(cursor, cursor->columns[SEGMENT_COLUMNS + field]->offset, "presence");
    column_get_values(&reader, cursor->table->fields[field].type, stats->count, values,
                      ret_strings);
    if (!reader_done(&reader))
        return corrupt(cursor, cursor->columns[SEGMENT_COLUMNS + field]->offset, "values");
    column_spread(present, chunk->rows, stats->count, values);
    return ERR_OK;
}

enum err segment_cursor_some_values(struct segment_cursor *cursor, uint32_t at, uint32_t field,
                                    uint32_t first, uint32_t end, uint8_t *present,
                                    uint64_t *values, const char **ret_strings)
{
    uint32_t rows = cursor->chunks[at].rows;
    const struct segment_stats *stats;
    enum err err = segment_cursor_stats(cursor, at, field, &stats);

    if (err != ERR_OK)
        return err;
    if (end - first != 1 || (first > 0 && end < rows) || stats->count < rows ||
        cursor->table->fields[field].type == FIELD_STRING)
        return segment_cursor_field(cursor, at, field, present, values, ret_strings);
    present[first] = 1;
    values[first] = first == 0 ? stats->first : stats->last;
    *ret_strings = NULL;
    return ERR_OK;
}
