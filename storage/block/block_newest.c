#include "storage/block/block_newest.h"

#include <lz4.h>
#include <stdlib.h>

#include "storage/block/block_section.h"

void block_newest_fini(struct block_newest *newest)
{
    free(newest->raw);
    *newest = (struct block_newest){0};
}

bool block_newest_open(struct block_newest *newest, uint64_t number, const struct block_view *view)
{
    const struct block_header *header = &view->header;
    int size;

    newest->view = *view;
    newest->body = view->body;
    if (header->body_size == header->body_raw_size)
        return true;
    newest->body = newest->raw;
    if (newest->raw != NULL && newest->number == number)
        return true;
    if (header->body_raw_size > BLOCK_NEWEST_RAW_MAX)
        return false;
    if (newest->raw == NULL)
        newest->raw = malloc(BLOCK_NEWEST_RAW_MAX);
    if (newest->raw == NULL)
        return false;
    newest->body = newest->raw;
    newest->number = 0;
    size = LZ4_decompress_safe((const char *)view->body, (char *)newest->raw,
                               (int)header->body_size, (int)header->body_raw_size);
    if (size < 0 || (uint32_t)size != header->body_raw_size)
        return false;
    newest->number = number;
    return true;
}

/* Take the newest value at one place, unless a newer one is known. */
static enum column_newest look_at(const struct block_newest *newest, const struct column_rows *rows,
                                  const struct block_column *column, uint32_t place,
                                  enum column_newest known, struct block_newest_value *value)
{
    const struct block_header *header = &newest->view.header;
    struct column_newest_value other;
    struct column_run run;
    enum column_newest found = column_newest_run(rows, place, header->known + header->fresh, &run);

    if (found == COLUMN_NEWEST_FOUND)
        found = column_newest_of(rows, &run, &column->presence, column->field.type, column->values,
                                 &other);
    if (found != COLUMN_NEWEST_FOUND)
        return found == COLUMN_NEWEST_NONE ? known : found;
    if (other.time_ns < header->time_min_ns || other.time_ns > header->time_max_ns)
        return COLUMN_NEWEST_ELSE;
    if (known == COLUMN_NEWEST_NONE || other.time_ns >= value->value.time_ns)
        *value = (struct block_newest_value){column->field.type, other};
    return COLUMN_NEWEST_FOUND;
}

/* Move past the fields of a section, or only up to the one with this name if `is_last`. */
static enum column_newest find_field(struct reader *reader, const struct block_section *section,
                                     struct slice name, bool is_last,
                                     struct block_column *ret_column)
{
    enum column_newest found = COLUMN_NEWEST_NONE;
    struct block_column other;

    for (uint32_t i = 0; i < section->fields && !(is_last && found == COLUMN_NEWEST_FOUND); i++) {
        struct block_column *column = found == COLUMN_NEWEST_FOUND ? &other : ret_column;

        if (!block_section_next_column(reader, section->rows, column))
            return COLUMN_NEWEST_ELSE;
        if (slice_equal(column->field.name, name))
            found = COLUMN_NEWEST_FOUND;
    }
    return found;
}

enum column_newest block_newest(const struct block_newest *newest, struct slice table_key,
                                uint32_t id, struct slice field,
                                struct block_newest_value *ret_value)
{
    const struct block_header *header = &newest->view.header;
    struct reader reader = reader_on(newest->body, header->body_raw_size);
    uint32_t places = header->known + header->fresh;
    uint32_t first = block_view_find(&newest->view, id, 0);
    enum column_newest found = COLUMN_NEWEST_NONE;
    struct block_newest_value value = {0};
    bool is_last = first == places;

    for (uint32_t at = 0; at < header->tables && !is_last && found != COLUMN_NEWEST_ELSE; at++) {
        struct block_section section;
        struct block_column column;
        struct column_rows rows;
        enum column_newest has;
        bool wanted;

        if (block_section_next(&reader, header->rows, &section, &rows.runs, &rows.times) != ERR_OK)
            return COLUMN_NEWEST_ELSE;
        rows.run_count = section.runs;
        rows.rows = section.rows;
        wanted = table_key.size == 0 || block_section_may_be_of(&section, table_key);
        is_last = wanted &&
                  !block_mixed_is_key((struct slice){section.table_key, section.table_key_size});
        has =
            find_field(&reader, &section, wanted ? field : (struct slice){"", 0}, is_last, &column);
        if (has == COLUMN_NEWEST_ELSE)
            return has;
        /* Several places may be the same series. A row in a later place was added later. */
        for (uint32_t place = first;
             has == COLUMN_NEWEST_FOUND && place < places && found != COLUMN_NEWEST_ELSE;
             place = block_view_find(&newest->view, id, place + 1))
            found = look_at(newest, &rows, &column, place, found, &value);
    }
    if (found == COLUMN_NEWEST_FOUND)
        *ret_value = value;
    return found;
}
