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
#include "storage/segment/segment_pack.h"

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
    bytes_fini(&cursor->list_bytes);
    segment_list_fini(&cursor->list);
    free(cursor->absent);
    cursor->absent = NULL;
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
    uint64_t end = group->index_offset + segment_index_size(group, cursor->table->field_count);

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
static enum err read_piece(struct segment_cursor *cursor, uint64_t offset, uint32_t entries,
                           struct reader *ret_piece)
{
    return read_checked(cursor, offset, segment_piece_size(entries), &cursor->piece,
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
        err = read_piece(cursor, cursor->group->index_offset, cursor->group->chunks, &reader);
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
    cursor->has_list = cursor->has_sparse = false;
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

/* ---- The field list ------------------------------------------------------------------------ */

enum err segment_cursor_load_list(struct segment_cursor *cursor)
{
    const struct segment_group *group = cursor->group;
    struct reader reader;
    enum err err;

    if (cursor->has_list || group->list_size == 0)
        return ERR_OK;
    err = read_checked(cursor, segment_list_offset(group), group->list_size, &cursor->list_bytes,
                       "checksum of a field list", &reader);
    if (err != ERR_OK)
        return err;
    err = segment_list_read(&cursor->list, reader, group, cursor->table->field_count);
    if (err == ERR_CORRUPT)
        return corrupt(cursor, segment_list_offset(group), "field list");
    if (err == ERR_OK)
        err = grow_columns(cursor,
                           SEGMENT_COLUMNS + cursor->table->field_count + cursor->list.frame_count);
    if (err == ERR_OK && cursor->absent == NULL &&
        (cursor->absent = malloc(SEGMENT_GROUP_CHUNKS * sizeof *cursor->absent)) == NULL)
        err = no_memory(cursor, SEGMENT_GROUP_CHUNKS * sizeof *cursor->absent);
    for (uint32_t i = 0; i < group->chunks && err == ERR_OK; i++) {
        cursor->first_rows[i] = i > 0 ? cursor->first_rows[i - 1] + cursor->chunks[i - 1].rows : 0;
        cursor->absent[i] = (struct segment_stats){.sum_form = SEGMENT_SUM_NONE};
    }
    cursor->has_list = err == ERR_OK;
    return err;
}

static enum err load_sparse_frame(struct segment_cursor *cursor, uint32_t at,
                                  struct segment_cursor_column **ret_column)
{
    const struct segment_list_frame *frame = &cursor->list.frames[at];
    enum err err =
        find_column(cursor, SEGMENT_COLUMNS + cursor->table->field_count + at, ret_column);

    if (err != ERR_OK)
        return err;
    (*ret_column)->offset = frame->offset;
    (*ret_column)->size = frame->size;
    return load_frame(cursor, *ret_column, frame->raw_size);
}

static enum err load_sparse(struct segment_cursor *cursor, struct segment_listed *entry)
{
    struct segment_cursor_column *frame = NULL;
    enum err err;

    if (entry->count == 0 || entry->rows != NULL)
        return ERR_OK;
    err = load_sparse_frame(cursor, entry->frame, &frame);
    if (err != ERR_OK)
        return err;
    err = segment_list_decode(&cursor->list, entry, cursor->table->fields[entry->field].type,
                              frame->raw, cursor->chunks, cursor->group->chunks);
    return err == ERR_CORRUPT ? corrupt(cursor, frame->offset, "sparse column") : err;
}

/* Find a field in a group with a field list. *ret_entry is NULL if the group lacks it. */
static enum err find_listed(struct segment_cursor *cursor, uint32_t field,
                            struct segment_listed **ret_entry)
{
    struct segment_list *list = &cursor->list;
    enum err err = segment_cursor_load_list(cursor);
    uint32_t at;

    if (err != ERR_OK)
        return err;
    at = segment_list_from(list, field);
    *ret_entry = at < list->count && list->entries[at].field == field ? &list->entries[at] : NULL;
    return ERR_OK;
}

/* The values that a field has in a chunk, unless they are in a column of that chunk. */
struct sparse_part {
    bool has_column;
    uint32_t count;
    const uint16_t *rows; /* In the group. */
    const uint64_t *values;
    const char *text;
};

static enum err find_sparse(struct segment_cursor *cursor, uint32_t chunk, uint32_t field,
                            struct sparse_part *ret_part)
{
    struct segment_listed *entry = NULL;
    uint32_t first;
    enum err err;

    CHECK(cursor->segment != NULL);
    CHECK(chunk < cursor->group->chunks);
    CHECK(field < cursor->table->field_count);
    *ret_part =
        (struct sparse_part){.has_column = cursor->group->list_size == 0,
                             .text = cursor->table->fields[field].type == FIELD_STRING ? "" : NULL};
    if (ret_part->has_column)
        return ERR_OK;
    err = find_listed(cursor, field, &entry);
    if (err != ERR_OK || entry == NULL)
        return err;
    ret_part->has_column = entry->chunks >> chunk & 1;
    err = ret_part->has_column ? ERR_OK : load_sparse(cursor, entry);
    if (err != ERR_OK || (entry->sparse_chunks >> chunk & 1) == 0)
        return err;
    first = segment_list_value_from(entry, cursor->first_rows[chunk]);
    ret_part->count =
        segment_list_value_from(entry, cursor->first_rows[chunk] + cursor->chunks[chunk].rows) -
        first;
    ret_part->rows = entry->rows + first;
    ret_part->values = entry->values + first;
    ret_part->text = entry->text;
    return ERR_OK;
}

enum err segment_cursor_skip_fields(struct segment_cursor *cursor, uint32_t chunk, uint32_t *field)
{
    struct segment_list *list = &cursor->list;
    uint32_t at;
    enum err err;

    CHECK(chunk < cursor->group->chunks);
    if (cursor->group->list_size == 0)
        return ERR_OK;
    err = segment_cursor_load_list(cursor);
    for (at = 0; err == ERR_OK && !cursor->has_sparse && at < list->count; at++)
        err = load_sparse(cursor, &list->entries[at]);
    if (err != ERR_OK)
        return err;
    cursor->has_sparse = true;
    at = segment_list_from(list, *field);
    while (at < list->count &&
           ((list->entries[at].chunks | list->entries[at].sparse_chunks) >> chunk & 1) == 0)
        at++;
    list->found = at;
    *field = at < list->count ? list->entries[at].field : cursor->table->field_count;
    return ERR_OK;
}

/* ---- The index of a field ------------------------------------------------------------------ */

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

/* Read the entries that the file has. Those of other chunks say that they have no values. */
static enum err read_stats(struct segment_cursor *cursor, struct segment_cursor_column *column)
{
    uint32_t chunks = cursor->group->chunks, count = (uint32_t)__builtin_popcountll(column->chunks);
    struct reader reader = reader_on("", 0);
    const char *fault;
    enum err err = count > 0 ? read_piece(cursor, column->piece_offset, count, &reader) : ERR_OK;

    if (err != ERR_OK)
        return err;
    column->size = count > 0 ? reader_u32(&reader) : 0;
    column->offset = count > 0 ? reader_u64(&reader) : 0;
    if (count == chunks)
        memcpy(column->stats, reader.at, chunks * sizeof *column->stats);
    for (uint32_t i = 0, end = 0; i < chunks && count < chunks; end = column->stats[i++].end) {
        column->stats[i] = (struct segment_stats){.sum_form = SEGMENT_SUM_NONE, .end = end};
        if (column->chunks >> i & 1)
            memcpy(&column->stats[i], reader_take(&reader, sizeof *column->stats),
                   sizeof *column->stats);
    }
    fault = stats_fault(cursor, column);
    return fault == NULL ? ERR_OK : corrupt(cursor, column->piece_offset, fault);
}

/* Read a field's piece of the index. *ret_column is NULL if the group lacks the field. */
static enum err load_stats(struct segment_cursor *cursor, uint32_t field,
                           struct segment_cursor_column **ret_column)
{
    const struct segment_group *group = cursor->group;
    struct segment_cursor_column *column = cursor->columns[SEGMENT_COLUMNS + field];
    struct segment_listed *entry = NULL;
    enum err err;

    *ret_column = column != NULL && column->has_stats ? column : NULL;
    if (*ret_column != NULL)
        return ERR_OK;
    err = group->list_size > 0 ? find_listed(cursor, field, &entry) : ERR_OK;
    if (err != ERR_OK || (group->list_size > 0 && entry == NULL))
        return err;
    err = find_column(cursor, SEGMENT_COLUMNS + field, &column);
    if (err != ERR_OK)
        return err;
    column->chunks = entry != NULL ? entry->chunks : segment_all_chunks(group->chunks);
    column->piece_offset =
        entry != NULL ? entry->piece_offset : segment_piece_offset(group, SEGMENT_COLUMNS + field);
    column->lacks_stats = entry != NULL && entry->count > 0;
    err = read_stats(cursor, column);
    column->has_stats = err == ERR_OK;
    *ret_column = column;
    return err;
}

/* Compute the entries of the chunks whose values are in the sparse column. */
static enum err add_sparse_stats(struct segment_cursor *cursor, uint32_t field,
                                 struct segment_cursor_column *column)
{
    for (uint32_t i = 0; i < cursor->group->chunks; i++) {
        uint32_t end = column->stats[i].end;
        struct sparse_part sparse;
        enum err err = find_sparse(cursor, i, field, &sparse);

        if (err != ERR_OK)
            return err;
        if (sparse.count == 0)
            continue;
        column->stats[i] =
            segment_pack_stats(cursor->table->fields[field].type, sparse.values, sparse.count);
        column->stats[i].end = end;
    }
    column->lacks_stats = false;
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
    if (err == ERR_OK && column != NULL && column->lacks_stats)
        err = add_sparse_stats(cursor, field, column);
    if (err == ERR_OK)
        *ret_stats = column != NULL ? &column->stats[chunk] : &cursor->absent[chunk];
    return err;
}

enum err segment_cursor_count(struct segment_cursor *cursor, uint32_t chunk, uint32_t field,
                              uint32_t *ret_count)
{
    struct segment_cursor_column *column = NULL;
    struct sparse_part sparse;
    enum err err = find_sparse(cursor, chunk, field, &sparse);

    if (err == ERR_OK && sparse.has_column)
        err = load_stats(cursor, field, &column);
    if (err == ERR_OK)
        *ret_count = column != NULL ? column->stats[chunk].count : sparse.count;
    return err;
}

/* ---- Whole groups -------------------------------------------------------------------------- */

/* Read the piece of a field, and the frame of its columns. */
static enum err load_field(struct segment_cursor *cursor, uint32_t field)
{
    struct segment_cursor_column *column = NULL;
    enum err err = load_stats(cursor, field, &column);
    uint32_t end =
        err == ERR_OK && column != NULL ? column->stats[cursor->group->chunks - 1].end : 0;

    return end > 0 ? load_frame(cursor, column, end) : err;
}

static enum err load_listed(struct segment_cursor *cursor)
{
    const struct segment_list *list = &cursor->list;
    struct segment_cursor_column *frame = NULL;
    enum err err = segment_cursor_load_list(cursor);

    for (uint32_t i = 0; err == ERR_OK && i < list->count; i++)
        if (list->entries[i].chunks != 0)
            err = load_field(cursor, list->entries[i].field);
    for (uint32_t i = 0; err == ERR_OK && i < list->frame_count; i++)
        err = load_sparse_frame(cursor, i, &frame);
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
    if (err == ERR_OK && cursor->group->list_size > 0)
        return load_listed(cursor);
    for (uint32_t i = 0; i < cursor->table->field_count && err == ERR_OK; i++)
        err = load_field(cursor, i);
    return err;
}

enum err segment_cursor_sizes(struct segment_cursor *cursor, uint32_t at,
                              struct segment_sizes *ret_sizes)
{
    const struct segment_chunk *last = &cursor->chunks[cursor->group->chunks - 1];
    struct segment_cursor_column *column = NULL;
    struct segment_listed *entry = NULL;
    struct segment_sizes sizes = {0};
    enum err err;

    if (at < SEGMENT_COLUMNS) {
        *ret_sizes = (struct segment_sizes){cursor->columns[at]->size,
                                            at == 0 ? last->runs_end : last->times_end};
        return ERR_OK;
    }
    err = load_stats(cursor, at - SEGMENT_COLUMNS, &column);
    if (err == ERR_OK && cursor->group->list_size > 0)
        err = find_listed(cursor, at - SEGMENT_COLUMNS, &entry);
    if (err != ERR_OK)
        return err;
    if (column != NULL)
        sizes = (struct segment_sizes){column->size, column->stats[cursor->group->chunks - 1].end};
    if (entry != NULL && entry->count > 0) {
        const struct segment_list_frame *frame = &cursor->list.frames[entry->frame];
        uint64_t start = entry->start, end = start + entry->size;

        sizes.stored += end * frame->size / frame->raw_size - start * frame->size / frame->raw_size;
        sizes.packed += entry->size;
    }
    *ret_sizes = sizes;
    return ERR_OK;
}

/* ---- Columns of a chunk -------------------------------------------------------------------- */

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

/* A field of a chunk, not decoded. */
struct field_part {
    struct sparse_part sparse;
    /* If the chunk has a column with values; otherwise `presence.values` is 0. */
    struct column_presence presence;
    struct reader values;
    uint64_t offset; /* That of its frame. */
};

static enum err find_part(struct segment_cursor *cursor, uint32_t at, uint32_t field,
                          struct field_part *ret_part)
{
    struct segment_cursor_column *column = NULL;
    enum err err = find_sparse(cursor, at, field, &ret_part->sparse);

    ret_part->presence.values = 0;
    ret_part->values = reader_on("", 0);
    if (err == ERR_OK && ret_part->sparse.has_column)
        err = load_stats(cursor, field, &column);
    if (err != ERR_OK || column == NULL || column->stats[at].count == 0)
        return err;
    err = load_frame(cursor, column, column->stats[cursor->group->chunks - 1].end);
    if (err != ERR_OK)
        return err;
    ret_part->offset = column->offset;
    ret_part->values = part(column, at == 0 ? 0 : column->stats[at - 1].end, column->stats[at].end);
    column_find_presence(&ret_part->values, cursor->chunks[at].rows, &ret_part->presence);
    if (ret_part->values.bad || ret_part->presence.values != column->stats[at].count)
        return corrupt(cursor, column->offset, "presence");
    return ERR_OK;
}

enum err segment_cursor_packed(struct segment_cursor *cursor, uint32_t chunk, uint32_t field,
                               struct reader *ret_values)
{
    struct field_part found;
    enum err err = find_part(cursor, chunk, field, &found);

    if (err != ERR_OK)
        return err;
    CHECK(found.presence.values + found.sparse.count > 0);
    *ret_values = found.values;
    return ERR_OK;
}

enum err segment_cursor_field(struct segment_cursor *cursor, uint32_t at, uint32_t field,
                              uint8_t *present, uint64_t *values, const char **ret_strings)
{
    uint32_t rows = cursor->chunks[at].rows;
    struct field_part found;
    enum err err = find_part(cursor, at, field, &found);

    if (err != ERR_OK)
        return err;
    *ret_strings = found.sparse.text;
    if (found.presence.values == 0) {
        memset(present, 0, rows);
        memset(values, 0, rows * sizeof *values);
        for (uint32_t i = 0; i < found.sparse.count; i++) {
            uint32_t row = found.sparse.rows[i] - cursor->first_rows[at];

            present[row] = 1;
            values[row] = found.sparse.values[i];
        }
        return ERR_OK;
    }
    if (!column_get_presence(&found.presence, rows, present))
        return corrupt(cursor, found.offset, "presence");
    column_get_values(&found.values, cursor->table->fields[field].type, found.presence.values,
                      values, ret_strings);
    if (!reader_done(&found.values))
        return corrupt(cursor, found.offset, "values");
    column_spread(present, rows, found.presence.values, values);
    return ERR_OK;
}

enum err segment_cursor_present(struct segment_cursor *cursor, uint32_t at, uint32_t field,
                                struct column_present *present)
{
    struct field_part found;
    enum err err = find_part(cursor, at, field, &found);

    if (err != ERR_OK)
        return err;
    if (found.presence.values > 0)
        return column_get_present(&found.presence, cursor->chunks[at].rows, found.values,
                                  cursor->table->fields[field].type, present)
                   ? ERR_OK
                   : corrupt(cursor, found.offset, "values");
    present->count = found.sparse.count;
    present->text = found.sparse.text;
    for (uint32_t i = 0; i < found.sparse.count; i++) {
        present->rows[i] = found.sparse.rows[i] - cursor->first_rows[at];
        if (present->values != NULL)
            present->values[i] = found.sparse.values[i];
    }
    return ERR_OK;
}

enum err segment_cursor_some_values(struct segment_cursor *cursor, uint32_t at, uint32_t field,
                                    uint32_t first, uint32_t end, uint8_t *present,
                                    uint64_t *values, const char **ret_strings)
{
    uint32_t rows = cursor->chunks[at].rows;
    const struct segment_stats *stats;
    enum err err;

    if (end - first != 1 || (first > 0 && end < rows) ||
        cursor->table->fields[field].type == FIELD_STRING)
        return segment_cursor_field(cursor, at, field, present, values, ret_strings);
    err = segment_cursor_stats(cursor, at, field, &stats);
    if (err != ERR_OK)
        return err;
    if (stats->count < rows)
        return segment_cursor_field(cursor, at, field, present, values, ret_strings);
    present[first] = 1;
    values[first] = first == 0 ? stats->first : stats->last;
    *ret_strings = NULL;
    return ERR_OK;
}
