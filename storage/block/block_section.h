/*
 * block_section.h - find the parts of a section in a block's body, without decoding them.
 *
 *     body    section | section | ...                                       header.tables of them
 *     section string table key | varint runs | varint rows | varint fields
 *             piece runs | piece times | field | field | ...
 *     field   string name | u8 type | presence | piece values               column.h
 *
 * Private to block_reader.c and block_newest.c. The functions are inline because block_newest.c
 * finds a value within a microsecond, and a call for each field would be a measurable part of that.
 *
 * TRUST    The bytes may be anything: nothing after the reader's end is read.
 */
#ifndef STORAGE_BLOCK_BLOCK_SECTION_H
#define STORAGE_BLOCK_BLOCK_SECTION_H

#include "storage/block/block_mixed.h"
#include "storage/block/block_reader.h"
#include "storage/codec/column.h"

/* With two callers, the compiler would not inline them on its own. */
#define BLOCK_SECTION_INLINE static inline __attribute__((always_inline))

/** A field, not decoded. Borrows the bytes. */
struct block_column {
    struct block_field field;
    struct column_presence presence;
    struct reader values;
};

static inline struct reader block_section_take(struct reader *reader)
{
    size_t size;
    const char *piece = reader_string(reader, SIZE_MAX, &size);

    return reader_on(piece, size);
}

/** Read a section's head and move to its first field. Borrows the bytes; the table key is not
 * checked. ERR_CORRUPT, also if the section has more than `rows_max` rows. */
MUST_CHECK BLOCK_SECTION_INLINE enum err
block_section_next(struct reader *reader, uint32_t rows_max, struct block_section *ret_section,
                   struct reader *ret_runs, struct reader *ret_times)
{
    uint64_t runs, rows, fields;

    ret_section->table_key = reader_string(reader, KEY_SIZE_MAX, &ret_section->table_key_size);
    runs = reader_varint(reader);
    rows = reader_varint(reader);
    fields = reader_varint(reader);
    *ret_runs = block_section_take(reader);
    *ret_times = block_section_take(reader);
    if (reader->bad)
        return err_set(ERR_CORRUPT, "block: bad sizes");
    if (rows < 1 || rows > rows_max || runs < 1 || runs > rows || fields > FIELD_COUNT_MAX)
        return err_set(ERR_CORRUPT, "block: %llu runs, %llu rows of at most %u, %llu fields",
                       (unsigned long long)runs, (unsigned long long)rows, rows_max,
                       (unsigned long long)fields);
    ret_section->runs = (uint32_t)runs;
    ret_section->rows = (uint32_t)rows;
    ret_section->fields = (uint32_t)fields;
    return ERR_OK;
}

/** Whether a section is that of a table, or a mixed one of the table's database. */
static inline bool block_section_may_be_of(const struct block_section *section,
                                           struct slice table_key)
{
    struct slice key = {section->table_key, section->table_key_size};

    if (key.size < table_key.size && block_mixed_is_key(key))
        table_key.size = key.size;
    return slice_equal(key, table_key);
}

/** Find the parts of a field and move past it. The section has `rows` rows. False: it is
 * corrupt. */
BLOCK_SECTION_INLINE bool block_section_next_column(struct reader *reader, uint32_t rows,
                                                    struct block_column *ret_column)
{
    struct block_field *field = &ret_column->field;
    uint8_t type;

    field->name = reader_slice(reader, NAME_SIZE_MAX);
    type = reader_u8(reader);
    column_find_presence(reader, rows, &ret_column->presence);
    ret_column->values = block_section_take(reader);
    field->type = (enum field_type)type;
    field->values = ret_column->presence.values;
    return !reader->bad && field->name.size > 0 && type != 0 && type < FIELD_TYPE_END;
}

#endif
