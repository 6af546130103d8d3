/* Reads and validates the header, the directory and the footer of a segment file. */
#include <stdlib.h>
#include <string.h>

#include "storage/base/bytes.h"
#include "storage/segment/segment_format.h"
#include "storage/segment/segment_internal.h"

struct reading {
    const struct segment *segment;
    struct file *file;
    struct segment_directory *directory;
};

/* ---- Header and footer --------------------------------------------------------------------- */

static enum err check_size(const struct reading *from)
{
    const struct segment_info *info = &from->segment->info;
    uint64_t size = 0;
    enum err err = from->segment->disk->size(from->file, &size);

    if (err != ERR_OK)
        return err;
    if (size != info->size || info->groups == 0 ||
        size < sizeof(struct segment_header) + sizeof(struct segment_footer) ||
        (size - sizeof(struct segment_footer)) / sizeof(struct segment_group) < info->groups)
        return err_set(ERR_CORRUPT,
                       "the file has %" PRIu64 " bytes, but the manifest says %" PRIu64
                       " bytes and %u groups",
                       size, info->size, info->groups);
    return ERR_OK;
}

static enum err check_header(const struct reading *from, uint32_t shard)
{
    const struct segment_info *info = &from->segment->info;
    struct segment_header header;
    enum err err = from->segment->disk->read(from->file, 0, &header, sizeof header);

    if (err != ERR_OK)
        return err;
    if (header.magic != SEGMENT_MAGIC || header.crc != segment_header_crc(&header))
        return err_set(ERR_CORRUPT, "offset 0: the segment header is missing or corrupt");
    if (header.version < SEGMENT_VERSION_OLDEST || header.version > SEGMENT_VERSION)
        return err_set(ERR_VERSION,
                       "unsupported format version %u; this release reads versions %d to %d",
                       header.version, SEGMENT_VERSION_OLDEST, SEGMENT_VERSION);
    if (header.shard != shard || header.number != info->number ||
        header.first_index != info->first_index || header.last_index != info->last_index)
        return err_set(ERR_CORRUPT,
                       "offset 0: found segment %" PRIu64 " of shard %u, expected %" PRIu64
                       " of shard %u",
                       header.number, header.shard, info->number, shard);
    return ERR_OK;
}

static enum err check_footer(const struct reading *from, struct segment_footer *footer)
{
    const struct segment_info *info = &from->segment->info;
    uint64_t offset = info->size - sizeof *footer;
    enum err err = from->segment->disk->read(from->file, offset, footer, sizeof *footer);

    if (err != ERR_OK)
        return err;
    if (!from->segment->salvage &&
        (footer->magic != SEGMENT_FOOTER_MAGIC || footer->crc != segment_footer_crc(footer)))
        return err_set(ERR_CORRUPT, "offset %" PRIu64 ": the footer is corrupt", offset);
    if ((!from->segment->salvage &&
         (footer->number != info->number || footer->size != info->size)) ||
        footer->hash != info->hash || footer->groups != info->groups ||
        footer->rows != info->rows || footer->points != info->points ||
        footer->directory_offset < sizeof(struct segment_header) ||
        footer->directory_offset > offset ||
        offset - footer->directory_offset < (uint64_t)info->groups * sizeof(struct segment_group))
        return err_set(ERR_CORRUPT, "offset %" PRIu64 ": the footer does not match the manifest",
                       offset);
    return ERR_OK;
}

/* ---- Directory ----------------------------------------------------------------------------- */

static enum err bad_directory(const struct segment_footer *footer, const char *what, uint64_t at)
{
    return err_set(ERR_CORRUPT, "offset %" PRIu64 ": the directory has wrong %s (%" PRIu64 ")",
                   footer->directory_offset, what, at);
}

/* Parse one table of the directory. A table takes at least 8 bytes and a field 3, so the size of
 * the file limits what is allocated. */
static bool take_table(struct reader *reader, struct segment_table *table,
                       struct segment_field *fields)
{
    table->number = reader_u32(reader);
    table->field_count = reader_u32(reader);
    table->fields = fields;
    if (reader->bad || table->field_count > SEGMENT_FIELDS_MAX ||
        table->field_count > reader_left(reader) / 3)
        return false;
    for (uint32_t i = 0; i < table->field_count; i++) {
        struct slice name = {0};
        unsigned type = reader_u8(reader);

        name = reader_slice(reader, NAME_SIZE_MAX);
        if (reader->bad || type == 0 || type >= FIELD_TYPE_END || name.size == 0)
            return false;
        fields[i] = (struct segment_field){name, (enum field_type)type};
    }
    return true;
}

static enum err read_tables(const struct reading *from, const struct segment_footer *footer,
                            size_t size)
{
    struct reader reader = reader_on(from->directory->bytes, size);
    struct segment_field *fields;

    if (footer->tables == 0 || footer->tables > size / 8)
        return bad_directory(footer, "tables", footer->tables);
    from->directory->tables = calloc(footer->tables, sizeof *from->directory->tables);
    from->directory->fields = calloc(size / 3 + 1, sizeof *from->directory->fields);
    if (from->directory->tables == NULL || from->directory->fields == NULL)
        return err_set(ERR_NO_MEMORY, "directory of %u tables", footer->tables);
    from->directory->item.weight +=
        footer->tables * sizeof(struct segment_table) + (size / 3 + 1) * sizeof *fields;
    fields = from->directory->fields;
    for (uint32_t i = 0; i < footer->tables; i++) {
        struct segment_table *table = &from->directory->tables[i];

        if (!take_table(&reader, table, fields) || (i > 0 && table->number <= table[-1].number))
            return bad_directory(footer, "tables", i);
        fields += table->field_count;
    }
    from->directory->table_count = footer->tables;
    from->directory->layout_hash = key_hash(from->directory->bytes, size) | UINT64_C(1) << 63;
    return reader_done(&reader) ? ERR_OK : bad_directory(footer, "tables", footer->tables);
}

static bool has_good_list(const struct reading *from, const struct segment_footer *footer,
                          const struct segment_group *group)
{
    return (footer->version > SEGMENT_VERSION_GRIDS || from->segment->salvage) &&
           group->list_size > sizeof(uint32_t) &&
           group->index_size >= (uint64_t)group->list_size + segment_piece_size(group->chunks);
}

/* Check that a group follows the previous one, both in the file and in the sort order of rows. */
static bool is_good_group(const struct reading *from, const struct segment_footer *footer,
                          uint32_t at, uint64_t offset, uint64_t *ret_end)
{
    const struct segment_group *group = &from->directory->groups[at];
    uint64_t index_size;

    if (group->table >= footer->tables || group->chunks == 0 ||
        group->chunks > SEGMENT_GROUP_CHUNKS || group->rows < group->chunks ||
        group->rows > group->chunks * SEGMENT_CHUNK_ROWS || group->series_min > group->series_max ||
        group->time_min_ns > group->time_max_ns || group->offset != offset)
        return false;
    index_size = segment_index_size(group, from->directory->tables[group->table].field_count);
    if (group->list_size == 0 ? group->index_size != 0 : !has_good_list(from, footer, group))
        return false;
    if (group->index_offset <= offset + SEGMENT_FRAME_HEADER || /* Every group has times. */
        group->index_offset > footer->directory_offset ||
        footer->directory_offset - group->index_offset < index_size)
        return false;
    *ret_end = group->index_offset + index_size;
    return at == 0 || group->table > group[-1].table ||
           (group->table == group[-1].table && group->series_min >= group[-1].series_max);
}

static enum err check_groups(const struct reading *from, const struct segment_footer *footer)
{
    uint64_t offset = sizeof(struct segment_header);
    uint64_t rows = 0, points = 0;

    for (uint32_t i = 0; i < footer->groups; i++) {
        if (!is_good_group(from, footer, i, offset, &offset))
            return bad_directory(footer, "groups", i);
        rows += from->directory->groups[i].rows;
        points += from->directory->groups[i].points;
    }
    if (offset != footer->directory_offset ||
        (!from->segment->salvage && (rows != footer->rows || points != footer->points)))
        return bad_directory(footer, "sums of its groups", rows);
    return ERR_OK;
}

static enum err read_directory(const struct reading *from)
{
    struct segment_footer footer;
    size_t size, groups_size;
    enum err err = check_footer(from, &footer);

    if (err != ERR_OK)
        return err;
    size = (size_t)(from->segment->info.size - sizeof footer - footer.directory_offset);
    groups_size = footer.groups * sizeof *from->directory->groups;
    from->directory->item.weight += size + groups_size;
    from->directory->bytes = malloc(size);
    from->directory->groups = malloc(groups_size);
    if (from->directory->bytes == NULL || from->directory->groups == NULL)
        return err_set(ERR_NO_MEMORY, "directory of %zu bytes", size);
    err = from->segment->disk->read(from->file, footer.directory_offset, from->directory->bytes,
                                    size);
    if (err != ERR_OK)
        return err;
    from->directory->is_intact = crc32c(0, from->directory->bytes, size) == footer.directory_crc;
    if (!from->segment->salvage && !from->directory->is_intact)
        return err_set(ERR_CORRUPT, "offset %" PRIu64 ": bad checksum of the directory",
                       footer.directory_offset);
    memcpy(from->directory->groups, from->directory->bytes + size - groups_size, groups_size);
    err = read_tables(from, &footer, size - groups_size);
    return err == ERR_OK ? check_groups(from, &footer) : err;
}

static void drop_directory(struct segment_cache_item *item)
{
    struct segment_directory *directory = (struct segment_directory *)item;

    free(directory->bytes);
    free(directory->tables);
    free(directory->fields);
    free(directory->groups);
    free(directory);
}

enum err segment_read_directory(const struct segment *segment, struct file *file,
                                struct segment_cache_item **ret_item)
{
    struct segment_directory *directory = calloc(1, sizeof *directory);
    enum err err;

    if (directory == NULL)
        return err_set(ERR_NO_MEMORY, "a directory");
    directory->item = (struct segment_cache_item){
        .kind = SEGMENT_CACHE_DIRECTORIES, .weight = sizeof *directory, .drop = drop_directory};
    err = read_directory(&(struct reading){segment, file, directory});
    if (err == ERR_OK)
        *ret_item = &directory->item;
    else
        drop_directory(&directory->item);
    return err;
}

/* ---- Identifying a file ---------------------------------------------------------------------- */

enum err segment_recognize(const struct segment *segment, struct file *file)
{
    const struct reading from = {segment, file, NULL};
    enum err err = check_size(&from);

    return err != ERR_OK || segment->salvage ? err : check_header(&from, segment->shard);
}

enum err segment_describe(struct segment *segment, struct file *file)
{
    struct segment_info *info = &segment->info;
    struct segment_header header;
    struct segment_footer footer;
    uint64_t size = 0;
    enum err err = segment->disk->size(file, &size);

    if (err == ERR_OK && size < sizeof header + sizeof footer)
        err = err_set(ERR_CORRUPT, "offset 0: %" PRIu64 " bytes are too few for a segment", size);
    if (err == ERR_OK)
        err = segment->disk->read(file, 0, &header, sizeof header);
    if (err == ERR_OK)
        err = segment->disk->read(file, size - sizeof footer, &footer, sizeof footer);
    if (err != ERR_OK)
        return err;
    if (!segment->salvage &&
        (footer.magic != SEGMENT_FOOTER_MAGIC || footer.crc != segment_footer_crc(&footer)))
        return err_set(ERR_CORRUPT, "offset %" PRIu64 ": the segment footer is missing or corrupt",
                       size - sizeof footer);
    if (!segment->salvage && footer.size != size)
        return err_set(ERR_CORRUPT,
                       "offset %" PRIu64 ": the file has %" PRIu64
                       " bytes, but was written with %" PRIu64,
                       size - sizeof footer, size, footer.size);
    *info = (struct segment_info){.number = header.number,
                                  .first_index = header.first_index,
                                  .last_index = header.last_index,
                                  .size = size,
                                  .rows = footer.rows,
                                  .points = footer.points,
                                  .time_min_ns = footer.time_min_ns,
                                  .time_max_ns = footer.time_max_ns,
                                  .hash = footer.hash,
                                  .groups = footer.groups};
    segment->shard = header.shard;
    return ERR_OK;
}
