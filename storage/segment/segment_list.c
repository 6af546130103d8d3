#include "storage/segment/segment_list.h"

#include "storage/base/check.h"
#include "storage/codec/column.h"
#include "storage/codec/column_int.h"
#include "storage/segment/segment_format.h"

enum { ENTRY_SIZE_MIN = 3 };

static_assert(SEGMENT_GROUP_CHUNKS * SEGMENT_CHUNK_ROWS <= 1 << 16, "a row is kept in 16 bits");
static_assert(SEGMENT_GROUP_CHUNKS <= 64, "a set of chunks is kept in 64 bits");

void segment_list_fini(struct segment_list *list)
{
    block_arena_fini(&list->arena);
    *list = (struct segment_list){0};
}

void segment_list_put(const struct segment_listed *entry, uint32_t next, struct bytes *out)
{
    CHECK(entry->field >= next);
    CHECK(entry->chunks != 0 || entry->count > 0);
    bytes_put_varint(out, entry->field - next);
    bytes_put_varint(out, entry->chunks);
    bytes_put_varint(out, entry->count);
    if (entry->count > 0)
        bytes_put_varint(out, entry->size);
}

/* ---- Reading the list ---------------------------------------------------------------------- */

/* `next` is the lowest field that it may have. */
static bool take_entry(struct reader *reader, const struct segment_group *group, uint32_t next,
                       uint32_t field_count, struct segment_listed *ret_entry)
{
    uint64_t skipped = reader_varint(reader), chunks = reader_varint(reader);
    uint64_t count = reader_varint(reader), size = count > 0 ? reader_varint(reader) : 0;

    *ret_entry = (struct segment_listed){.chunks = chunks,
                                         .field = next + (uint32_t)skipped,
                                         .count = (uint32_t)count,
                                         .size = (uint32_t)size};
    return !reader->bad && skipped < field_count - next &&
           (chunks & ~segment_all_chunks(group->chunks)) == 0 && (chunks != 0 || count > 0) &&
           count <= SEGMENT_SPARSE_VALUES_MAX && count <= group->rows &&
           (size > 0) == (count > 0) && size <= SEGMENT_FRAME_MAX;
}

static void add_to_frame(struct segment_list *list, struct segment_listed *entry)
{
    struct segment_list_frame *frame;

    if (list->frame_count == 0 ||
        list->frames[list->frame_count - 1].raw_size >= SEGMENT_LIST_FRAME_BYTES)
        list->frames[list->frame_count++] = (struct segment_list_frame){0};
    entry->frame = list->frame_count - 1;
    frame = &list->frames[entry->frame];
    entry->start = frame->raw_size;
    frame->raw_size += entry->size;
}

static bool take_entries(struct segment_list *list, struct reader *reader, uint32_t count,
                         const struct segment_group *group, uint32_t field_count)
{
    uint64_t offset = segment_list_offset(group) + group->list_size, values = 0;

    for (uint32_t at = 0, next = 0; at < count; next = list->entries[at++].field + 1) {
        struct segment_listed *entry = &list->entries[at];

        if (!take_entry(reader, group, next, field_count, entry))
            return false;
        entry->piece_offset = offset;
        if (entry->chunks != 0)
            offset += segment_piece_size((uint32_t)__builtin_popcountll(entry->chunks));
        if (entry->count > 0)
            add_to_frame(list, entry);
        values += entry->count;
    }
    return offset == group->index_offset + group->index_size && values <= SEGMENT_SPARSE_GROUP_MAX;
}

/* The frames of sparse columns are the last before the index. */
static bool take_frames(struct segment_list *list, struct reader *reader,
                        const struct segment_group *group)
{
    uint64_t size = 0, offset;

    for (uint32_t at = 0; at < list->frame_count; at++) {
        list->frames[at].size = reader_u32(reader);
        size += list->frames[at].size;
    }
    if (!reader_done(reader) || size > group->index_offset - group->offset)
        return false;
    offset = group->index_offset - size;
    for (uint32_t at = 0; at < list->frame_count; offset += list->frames[at++].size)
        list->frames[at].offset = offset;
    return true;
}

enum err segment_list_read(struct segment_list *list, struct reader reader,
                           const struct segment_group *group, uint32_t field_count)
{
    const uint8_t *start = reader.at;
    uint64_t count = reader_varint(&reader);
    bool is_good = !reader.bad && count <= reader_left(&reader) / ENTRY_SIZE_MIN;

    block_arena_reset(&list->arena);
    *list = (struct segment_list){.arena = list->arena};
    if (is_good) {
        list->entries = block_arena_take(&list->arena, (size_t)count * sizeof *list->entries);
        list->frames = block_arena_take(&list->arena, (size_t)count * sizeof *list->frames);
        if (list->entries == NULL || list->frames == NULL)
            return err_set(ERR_NO_MEMORY, "a list of %" PRIu64 " fields", count);
        is_good = take_entries(list, &reader, (uint32_t)count, group, field_count);
    }
    list->encoded = reader_on(start, (size_t)(reader.at - start));
    if (!is_good || !take_frames(list, &reader, group)) {
        list->frame_count = 0;
        return err_set(ERR_CORRUPT, "bad list of fields");
    }
    list->count = (uint32_t)count;
    return ERR_OK;
}

uint32_t segment_list_from(struct segment_list *list, uint32_t field)
{
    const struct segment_listed *entries = list->entries;
    uint32_t low = 0, high = list->count;

    for (uint32_t at = list->found; at <= list->found + 1 && at <= list->count; at++)
        if ((at == 0 || entries[at - 1].field < field) &&
            (at == list->count || entries[at].field >= field))
            return list->found = at;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;

        if (entries[middle].field < field)
            low = middle + 1;
        else
            high = middle;
    }
    return list->found = low;
}

/* ---- Sparse columns ------------------------------------------------------------------------ */

/* Check that the rows ascend within the group, and find their chunks. 0: they do not. */
static uint64_t take_rows(const uint64_t *numbers, uint32_t count,
                          const struct segment_chunk *chunks, uint32_t chunk_count,
                          uint16_t *ret_rows)
{
    uint64_t found = 0, next = 0, end = chunks[0].rows;

    for (uint32_t at = 0, chunk = 0; at < count; next = numbers[at++] + 1) {
        while (numbers[at] >= end && chunk + 1 < chunk_count)
            end += chunks[++chunk].rows;
        if (numbers[at] < next || numbers[at] >= end)
            return 0;
        ret_rows[at] = (uint16_t)numbers[at];
        found |= UINT64_C(1) << chunk;
    }
    return found;
}

enum err segment_list_decode(struct segment_list *list, struct segment_listed *entry,
                             enum field_type type, const uint8_t *frame,
                             const struct segment_chunk *chunks, uint32_t chunk_count)
{
    struct reader reader = reader_on(frame + entry->start, entry->size);
    uint64_t *values = block_arena_take(&list->arena, entry->count * sizeof *values), found = 0;
    uint16_t *rows = block_arena_take(&list->arena, entry->count * sizeof *rows);

    CHECK(entry->count > 0);
    if (values == NULL || rows == NULL)
        return err_set(ERR_NO_MEMORY, "a sparse column of %u values", entry->count);
    column_int_get(&reader, entry->count, values);
    if (!reader.bad)
        found = take_rows(values, entry->count, chunks, chunk_count, rows);
    if (found != 0)
        column_get_values(&reader, type, entry->count, values, &entry->text);
    if (found == 0 || (found & entry->chunks) != 0 || !reader_done(&reader))
        return err_set(ERR_CORRUPT, "bad sparse column");
    entry->sparse_chunks = found;
    entry->rows = rows;
    entry->values = values;
    return ERR_OK;
}

uint32_t segment_list_value_from(const struct segment_listed *entry, uint32_t row)
{
    uint32_t low = 0, high = entry->count;

    while (low < high) {
        uint32_t middle = low + (high - low) / 2;

        if (entry->rows[middle] < row)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}
