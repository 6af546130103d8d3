#include "storage/segment/segment_writer.h"

#include <lz4.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "storage/base/check.h"
#include "storage/base/fault.h"
#include "storage/segment/segment_format.h"
#include "storage/segment/segment_list.h"
#include "storage/segment/segment_pack.h"

enum {
    SYNC_EVERY = 16 << 20, /* Bytes that are written between two syncs. */
    SAVED_PERCENT_MIN = 3, /* If LZ4 saves less, decompressing is not worth the reader's time. */
    SAMPLE_BYTES = 4096,   /* A sample in which LZ4 looks for short repetitions. */
    SKIM_STEP = 32, /* The acceleration with which LZ4 looks for long ones in the whole frame. */
    SAMPLED_MIN = 32 << 10, /* Smaller frames are compressed without those two trials. */
};

struct segment_writer {
    const struct disk *disk;
    struct file *file; /* NULL once it is closed. */
    XXH3_state_t *hash;
    struct segment_info info;
    uint16_t version;
    struct segment_pack pack;
    bool in_table;      /* Between segment_writer_table() and segment_writer_end_table(). */
    uint32_t id;        /* The current series; UINT32_MAX: none yet in this table. */
    bool is_large;      /* The current series has chunks of its own. */
    uint32_t rows_each; /* Rows after which a chunk of the current series ends. */

    struct bytes tables;  /* The directory's list of tables. */
    struct bytes groups;  /* The directory's list of groups. */
    uint32_t table_count; /* How many `tables` there are. */
    struct bytes frame;   /* A frame or piece of the index, as it goes into the file. */
    /* The open group: the entries of its field list, the size in the file of each frame of sparse
     * columns, and the columns of the next such frame. */
    struct bytes entries, sparse_sizes, sparse_frame;
    uint64_t offset; /* Where the file ends. */
    uint64_t synced; /* Where the file ended at the last sync. */
    char dir[SEGMENT_PATH_SIZE];
    char temporary[SEGMENT_PATH_SIZE];
};

/* ---- The file ------------------------------------------------------------------------------ */

void segment_writer_free(struct segment_writer *writer)
{
    if (writer == NULL)
        return;
    if (writer->file != NULL)
        writer->disk->close(writer->file);
    (void)XXH3_freeState(writer->hash);
    segment_pack_fini(&writer->pack);
    bytes_fini(&writer->tables);
    bytes_fini(&writer->groups);
    bytes_fini(&writer->frame);
    bytes_fini(&writer->entries);
    bytes_fini(&writer->sparse_sizes);
    bytes_fini(&writer->sparse_frame);
    free(writer);
}

static enum err append(struct segment_writer *writer, const void *bytes, size_t size)
{
    enum err err;

    CHECK(writer->file != NULL);
    err = writer->disk->write(writer->file, writer->offset, bytes, size);
    if (err == ERR_OK) {
        writer->offset += size;
        if (writer->offset - writer->synced >= SYNC_EVERY) {
            err = writer->disk->sync(writer->file);
            writer->synced = writer->offset;
        }
    }
    return err == ERR_OK ? ERR_OK : err_wrap(err, "%s", writer->temporary);
}

static enum err begin(struct segment_writer *writer, uint32_t shard)
{
    const struct disk *disk = writer->disk;
    struct segment_header header = {.magic = SEGMENT_MAGIC,
                                    .version = writer->version,
                                    .shard = shard,
                                    .number = writer->info.number,
                                    .first_index = writer->info.first_index,
                                    .last_index = writer->info.last_index};
    enum err err;

    if (writer->hash == NULL)
        return err_set(ERR_NO_MEMORY, "%s", writer->temporary);
    (void)XXH3_64bits_reset(writer->hash);
    err = disk->open(disk->ctx, writer->temporary,
                     FILE_WRITE | FILE_CREATE | FILE_TRUNCATE | FILE_ONCE, &writer->file);
    if (err != ERR_OK)
        return err;
    header.crc = segment_header_crc(&header);
    return append(writer, &header, sizeof header);
}

enum err segment_writer_new(const struct disk *disk, const char *dir, uint32_t shard,
                            const struct segment_info *info, uint16_t version,
                            enum column_codec codec, struct segment_writer **ret_writer)
{
    struct segment_writer *writer = calloc(1, sizeof *writer);
    char name[SEGMENT_NAME_SIZE];
    enum err err;
    int size;

    CHECK(version >= SEGMENT_VERSION_DENSE);
    CHECK(version <= SEGMENT_VERSION);
    if (writer == NULL)
        return err_set(ERR_NO_MEMORY, "a segment writer");
    writer->disk = disk;
    writer->version = version;
    writer->pack.codec = version > SEGMENT_VERSION_DENSE ? codec : COLUMN_CODEC_DENSE;
    writer->pack.allows_sparse = version > SEGMENT_VERSION_GRIDS;
    writer->hash = XXH3_createState();
    writer->info = (struct segment_info){.number = info->number,
                                         .first_index = info->first_index,
                                         .last_index = info->last_index,
                                         .time_min_ns = INT64_MAX,
                                         .time_max_ns = INT64_MIN};
    segment_name(info->number, name);
    (void)snprintf(writer->dir, sizeof writer->dir, "%s", dir);
    size = snprintf(writer->temporary, sizeof writer->temporary, "%s/%s.tmp", dir, name);
    if (size < 0 || (size_t)size >= sizeof writer->temporary)
        err = err_set(ERR_INVALID, "the directory name %.64s... is too long", dir);
    else
        err = begin(writer, shard);
    if (err != ERR_OK) {
        segment_writer_free(writer);
        return err;
    }
    *ret_writer = writer;
    return ERR_OK;
}

/* ---- Frames and pieces ----------------------------------------------------------------------- */

static enum err no_memory(const struct segment_writer *writer)
{
    return err_set(ERR_NO_MEMORY, "%s: a group of %u rows", writer->temporary,
                   writer->pack.group.rows);
}

static void put_crc(const struct segment_writer *writer, struct bytes *bytes)
{
    uint32_t crc = segment_crc(writer->offset, bytes->data, bytes->size);

    memcpy(bytes->data, &crc, sizeof crc);
}

/* The largest compressed size that is worth storing. */
static int worthwhile_size(size_t size)
{
    return (int)(size - size * SAVED_PERCENT_MIN / 100 - 1);
}

/* Packed noise does not shrink, and two short trials show that much sooner than compressing it.
 * `scratch` is as large as the columns. */
static bool may_shrink(const struct bytes *columns, char *scratch)
{
    const char *data = (const char *)columns->data;

    return columns->size < SAMPLED_MIN ||
           LZ4_compress_default(data + columns->size / 2, scratch, SAMPLE_BYTES,
                                worthwhile_size(SAMPLE_BYTES)) > 0 ||
           LZ4_compress_fast(data, scratch, (int)columns->size, worthwhile_size(columns->size),
                             SKIM_STEP) > 0;
}

/* Write a frame: its header, then the columns, compressed if that saves enough. Without columns
 * there is no frame, and its size is 0. */
static enum err write_frame(struct segment_writer *writer, const struct bytes *columns,
                            uint32_t *ret_size)
{
    struct bytes *frame = &writer->frame;
    int bound = LZ4_compressBound((int)columns->size);
    int size = 0;
    char *stored;

    *ret_size = 0;
    if (columns->size == 0)
        return ERR_OK;
    CHECK(columns->size <= SEGMENT_FRAME_MAX);
    (void)XXH3_64bits_update(writer->hash, columns->data, columns->size);
    bytes_clear(frame);
    bytes_put_u32(frame, 0);
    bytes_put_u32(frame, (uint32_t)columns->size);
    if (bytes_add(frame, (size_t)bound) == NULL || frame->failed)
        return no_memory(writer);
    stored = (char *)frame->data + SEGMENT_FRAME_HEADER;
    if (may_shrink(columns, stored))
        size = LZ4_compress_default((const char *)columns->data, stored, (int)columns->size, bound);
    if (FAULT("segment.lz4")) /* Stands for a build that compresses in another way. */
        size = 0;
    if (size <= 0 || size > worthwhile_size(columns->size)) {
        size = (int)columns->size;
        memcpy(stored, columns->data, columns->size);
    }
    frame->size = SEGMENT_FRAME_HEADER + (size_t)size;
    put_crc(writer, frame);
    *ret_size = (uint32_t)frame->size;
    return append(writer, frame->data, frame->size);
}

static enum err write_piece(struct segment_writer *writer, const uint32_t words[3],
                            const struct bytes *entries)
{
    struct bytes *piece = &writer->frame;

    (void)XXH3_64bits_update(writer->hash, entries->data, entries->size);
    bytes_clear(piece);
    bytes_put_u32(piece, 0);
    bytes_put(piece, words, 3 * sizeof *words);
    bytes_put(piece, entries->data, entries->size);
    if (piece->failed)
        return no_memory(writer);
    put_crc(writer, piece);
    return append(writer, piece->data, piece->size);
}

/* ---- Sparse columns ------------------------------------------------------------------------ */

static enum err end_sparse_frame(struct segment_writer *writer)
{
    uint32_t size = 0;
    enum err err = writer->sparse_frame.failed ? no_memory(writer)
                                               : write_frame(writer, &writer->sparse_frame, &size);

    if (size > 0)
        bytes_put_u32(&writer->sparse_sizes, size);
    bytes_clear(&writer->sparse_frame);
    return err;
}

/* Write the frames of sparse columns, and make the entries of the field list. */
static enum err write_sparse(struct segment_writer *writer, uint32_t *ret_count)
{
    struct segment_pack *pack = &writer->pack;
    uint32_t count = 0, next = 0;
    enum err err = segment_cells_sort(&pack->sparse) ? ERR_OK : no_memory(writer);
    bool has_more = err == ERR_OK && segment_cells_next(&pack->sparse, &pack->taken);

    bytes_clear(&writer->entries);
    bytes_clear(&writer->sparse_sizes);
    for (uint32_t field = 0; field < pack->table.field_count && err == ERR_OK; field++) {
        struct segment_listed entry = {.chunks = pack->columns[SEGMENT_COLUMNS + field].chunks,
                                       .field = field};
        size_t start = writer->sparse_frame.size;

        if (has_more && pack->taken.field == field) {
            segment_pack_sparse(pack, &writer->sparse_frame);
            entry.count = pack->taken.count;
            entry.size = (uint32_t)(writer->sparse_frame.size - start);
            has_more = segment_cells_next(&pack->sparse, &pack->taken);
        } else if (entry.chunks == 0) {
            continue;
        }
        segment_list_put(&entry, next, &writer->entries);
        next = field + 1;
        count++;
        if (writer->sparse_frame.size >= SEGMENT_LIST_FRAME_BYTES)
            err = end_sparse_frame(writer);
    }
    *ret_count = count;
    return err == ERR_OK ? end_sparse_frame(writer) : err;
}

static enum err write_list(struct segment_writer *writer, uint32_t count)
{
    struct bytes *list = &writer->frame;

    bytes_clear(list);
    bytes_put_u32(list, 0);
    bytes_put_varint(list, count);
    bytes_put(list, writer->entries.data, writer->entries.size);
    if (!list->failed)
        (void)XXH3_64bits_update(writer->hash, list->data + sizeof(uint32_t),
                                 list->size - sizeof(uint32_t));
    bytes_put(list, writer->sparse_sizes.data, writer->sparse_sizes.size);
    if (list->failed || writer->entries.failed || writer->sparse_sizes.failed)
        return no_memory(writer);
    put_crc(writer, list);
    writer->pack.group.list_size = (uint32_t)list->size;
    return append(writer, list->data, list->size);
}

/* ---- Whole groups -------------------------------------------------------------------------- */

static enum err write_field_pieces(struct segment_writer *writer)
{
    const struct segment_pack *pack = &writer->pack;
    uint64_t offset = pack->group.offset + pack->columns[0].size + pack->columns[1].size;
    enum err err = ERR_OK;

    for (uint32_t i = 0; i < pack->table.field_count && err == ERR_OK; i++) {
        const struct segment_pack_column *column = &pack->columns[SEGMENT_COLUMNS + i];
        uint32_t words[3] = {column->size};

        memcpy(&words[1], &offset, sizeof offset);
        if (column->chunks != 0)
            err = write_piece(writer, words, &column->entries);
        offset += column->size;
    }
    return err;
}

static enum err write_columns(struct segment_writer *writer)
{
    struct segment_pack *pack = &writer->pack;
    struct segment_pack_column *columns = pack->columns;
    uint32_t listed = 0;
    enum err err = ERR_OK;

    CHECK(writer->table_count > 0);
    pack->group.offset = writer->offset;
    pack->group.table = writer->table_count - 1;
    for (uint32_t i = 0; i < SEGMENT_COLUMNS + pack->table.field_count && err == ERR_OK; i++)
        err = write_frame(writer, &columns[i].frame, &columns[i].size);
    if (err == ERR_OK && pack->needs_list)
        err = write_sparse(writer, &listed);
    pack->group.index_offset = writer->offset;
    if (err == ERR_OK)
        err = write_piece(writer, (uint32_t[3]){columns[0].size, columns[1].size},
                          &columns[1].entries);
    if (err == ERR_OK && pack->needs_list)
        err = write_list(writer, listed);
    if (err == ERR_OK)
        err = write_field_pieces(writer);
    if (pack->needs_list)
        pack->group.index_size = (uint32_t)(writer->offset - pack->group.index_offset);
    return err;
}

static enum err end_group(struct segment_writer *writer)
{
    struct segment_pack *pack = &writer->pack;
    struct segment_info *info = &writer->info;
    enum err err;

    if (pack->group.chunks == 0)
        return ERR_OK;
    err = write_columns(writer);
    if (err != ERR_OK)
        return err;
    bytes_put(&writer->groups, &pack->group, sizeof pack->group);
    if (writer->groups.failed)
        return no_memory(writer);
    info->groups++;
    info->rows += pack->group.rows;
    info->points += pack->group.points;
    if (pack->group.time_min_ns < info->time_min_ns)
        info->time_min_ns = pack->group.time_min_ns;
    if (pack->group.time_max_ns > info->time_max_ns)
        info->time_max_ns = pack->group.time_max_ns;
    segment_pack_clear(pack);
    return ERR_OK;
}

static enum err end_chunk(struct segment_writer *writer)
{
    struct segment_pack *pack = &writer->pack;
    enum err err;

    if (pack->rows == 0)
        return ERR_OK;
    err = segment_pack_end_chunk(pack);
    if (err == ERR_OK && segment_pack_is_full(pack))
        err = end_group(writer);
    return err;
}

/* ---- Rows ---------------------------------------------------------------------------------- */

enum err segment_writer_end_table(struct segment_writer *writer)
{
    enum err err;

    if (!writer->in_table)
        return ERR_OK;
    writer->in_table = false;
    err = end_chunk(writer);
    return err == ERR_OK ? end_group(writer) : err;
}

enum err segment_writer_table(struct segment_writer *writer, const struct segment_table *table,
                              enum segment_form form)
{
    enum err err = segment_writer_end_table(writer);

    if (err != ERR_OK)
        return err;
    if (table->field_count > SEGMENT_FIELDS_MAX)
        return err_set(ERR_LIMIT, "%s: table %u has %u fields; the limit is %d", writer->temporary,
                       table->number, table->field_count, SEGMENT_FIELDS_MAX);
    bytes_put_u32(&writer->tables, table->number);
    bytes_put_u32(&writer->tables, table->field_count);
    for (uint32_t i = 0; i < table->field_count; i++) {
        bytes_put_u8(&writer->tables, (uint8_t)table->fields[i].type);
        bytes_put_string(&writer->tables, table->fields[i].name.data, table->fields[i].name.size);
    }
    if (writer->tables.failed)
        return err_set(ERR_NO_MEMORY, "%s: the names of %u fields", writer->temporary,
                       table->field_count);
    writer->table_count++;
    writer->in_table = true;
    writer->id = UINT32_MAX;
    writer->is_large = false;
    return segment_pack_table(&writer->pack, table, form);
}

enum err segment_writer_series(struct segment_writer *writer, uint32_t id, uint64_t rows)
{
    struct segment_pack *pack = &writer->pack;
    bool was_large = writer->is_large;

    CHECK(writer->in_table);
    if (writer->id == id)
        return ERR_OK;
    CHECK(writer->id == UINT32_MAX || writer->id < id);
    writer->id = id;
    writer->is_large = rows >= pack->rows_max / 2 && rows > 0;
    writer->rows_each = pack->rows_max;
    if (writer->is_large) {
        uint64_t chunks = (rows + pack->rows_max - 1) / pack->rows_max;

        writer->rows_each = (uint32_t)((rows + chunks - 1) / chunks);
    }
    if (was_large || writer->is_large || pack->rows + rows > pack->rows_max)
        return end_chunk(writer);
    return ERR_OK;
}

enum err segment_writer_rows(struct segment_writer *writer, const uint64_t *rows,
                             const char *const *texts, uint32_t count)
{
    struct segment_pack *pack = &writer->pack;

    CHECK(writer->in_table);
    CHECK(writer->id != UINT32_MAX);
    while (count > 0) {
        uint32_t room, taken = 0;
        enum err err = ERR_OK;

        if (pack->rows >= writer->rows_each)
            err = end_chunk(writer);
        CHECK(err != ERR_OK || pack->rows < writer->rows_each);
        room = writer->rows_each - pack->rows;
        if (err == ERR_OK)
            err = segment_pack_rows(pack, writer->id, rows, texts, count < room ? count : room,
                                    &taken);
        if (err == ERR_OK && taken == 0) /* The next row has long strings: begin a new chunk. */
            err = end_chunk(writer);
        if (err != ERR_OK)
            return err;
        rows += (size_t)taken * pack->words;
        count -= taken;
    }
    return ERR_OK;
}

enum err segment_writer_values(struct segment_writer *writer, const struct segment_value *values,
                               uint32_t count)
{
    struct segment_pack *pack = &writer->pack;
    enum err err = ERR_OK;

    CHECK(writer->in_table);
    CHECK(writer->id != UINT32_MAX);
    for (uint32_t first = 0, end = 0; first < count && err == ERR_OK; first = end) {
        while (end < count && values[end].time_ns == values[first].time_ns)
            end++;
        if (pack->rows < writer->rows_each &&
            segment_pack_values(pack, writer->id, values + first, end - first))
            continue;
        CHECK(pack->rows > 0); /* An empty chunk takes any row. */
        err = end_chunk(writer);
        end = first;
    }
    return err;
}

uint64_t segment_writer_count(const struct segment_writer *writer)
{
    return writer->info.rows + writer->pack.group.rows + writer->pack.rows;
}

/* ---- The end ------------------------------------------------------------------------------- */

static enum err write_end(struct segment_writer *writer)
{
    struct segment_info *info = &writer->info;
    struct segment_footer footer = {.magic = SEGMENT_FOOTER_MAGIC,
                                    .version = writer->version,
                                    .groups = info->groups,
                                    .directory_offset = writer->offset,
                                    .tables = writer->table_count,
                                    .number = info->number,
                                    .rows = info->rows,
                                    .points = info->points,
                                    .time_min_ns = info->time_min_ns,
                                    .time_max_ns = info->time_max_ns};
    enum err err;

    (void)XXH3_64bits_update(writer->hash, writer->tables.data, writer->tables.size);
    footer.directory_crc = crc32c(crc32c(0, writer->tables.data, writer->tables.size),
                                  writer->groups.data, writer->groups.size);
    err = append(writer, writer->tables.data, writer->tables.size);
    if (err == ERR_OK)
        err = append(writer, writer->groups.data, writer->groups.size);
    if (err != ERR_OK)
        return err;
    info->hash = XXH3_64bits_digest(writer->hash);
    info->size = writer->offset + sizeof footer;
    footer.hash = info->hash;
    footer.size = info->size;
    footer.crc = segment_footer_crc(&footer);
    return append(writer, &footer, sizeof footer);
}

enum err segment_writer_finish(struct segment_writer *writer, struct segment_info *ret_info)
{
    const struct disk *disk = writer->disk;
    char path[SEGMENT_PATH_SIZE];
    enum err err = segment_writer_end_table(writer);

    CHECK(writer->file != NULL);
    CHECK(err != ERR_OK || writer->info.rows > 0);
    if (err == ERR_OK)
        err = write_end(writer);
    if (err == ERR_OK)
        err = disk->sync(writer->file);
    disk->close(writer->file);
    writer->file = NULL;
    if (err != ERR_OK)
        return err;
    /* The name without ".tmp" at its end. */
    (void)snprintf(path, sizeof path, "%.*s", (int)strlen(writer->temporary) - 4,
                   writer->temporary);
    err = disk->rename(disk->ctx, writer->temporary, path);
    if (err == ERR_OK)
        err = disk->sync_dir(disk->ctx, writer->dir);
    if (err == ERR_OK)
        *ret_info = writer->info;
    return err;
}
