#include "storage/compaction/merge_values.h"

#include <string.h>

#include "storage/base/check.h"
#include "storage/base/integers.h"
#include "storage/codec/column_string.h"
#include "storage/compaction/merge_hidden.h"

#define NONE UINT32_MAX

/* ---- Counting ------------------------------------------------------------------------------ */

enum err merge_values_count(struct merge_source *source)
{
    struct section_reader *reader = &source->reader;
    uint32_t rows = reader->section.rows, field = 0;
    enum err err = merge_plan_reserve_present(source);
    struct column_present present = {.rows = source->present.rows};

    if (err != ERR_OK)
        return err;
    memset(source->widths, 0, rows * sizeof *source->widths);
    for (; (err = section_next_field(reader, &field)) == ERR_OK; field++) {
        err = section_read_present(reader, field, &present);
        if (err != ERR_OK)
            return err;
        for (uint32_t i = 0; i < present.count; i++)
            source->widths[present.rows[i]]++;
    }
    for (uint32_t row = 0; row < rows; row++)
        source->widths[row] += source->widths[row] == 0;
    return err == ERR_END ? ERR_OK : err;
}

/* ---- Copying ------------------------------------------------------------------------------- */

static struct segment_value *values_of(const struct merge_stage *stage)
{
    return (struct segment_value *)stage->words_of_rows;
}

/* Replace each row's width by the place of its first value in the stage, or by NONE if the row is
 * not in the slice. Returns whether any row is. */
static bool place_rows(const struct merge_slice *slice, struct merge_stages *stages,
                       const struct merge_stage *stage, struct merge_source *source)
{
    const struct block_part *part = &source->part;
    uint32_t *places = source->widths, row = part->first_row;
    bool has_any = false;

    memset(places, 0xff, part->first_row * sizeof *places);
    memset(places + part->end_row, 0xff,
           (source->reader.section.rows - part->end_row) * sizeof *places);
    for (uint32_t run = part->first_run; run < part->end_run; run++) {
        uint32_t *cursor = &stages->cursor[source->positions[run]];

        for (uint32_t end = row + source->counts[run]; row < end; row++) {
            uint32_t width = places[row];

            places[row] = NONE;
            if (*cursor == NONE || !merge_stage_takes(slice, source, row))
                continue;
            CHECK(width <= stage->rows - *cursor); /* The plan was made from the same bytes. */
            values_of(stage)[*cursor] =
                (struct segment_value){.time_ns = source->times_ns[row], .field = SEGMENT_NO_FIELD};
            places[row] = *cursor;
            *cursor += width;
            has_any = true;
        }
    }
    return has_any;
}

/* Leave only the values whose rows have a place. */
static void keep_placed(struct merge_source *source)
{
    struct column_present *present = &source->present;
    uint32_t kept = 0;

    for (uint32_t i = 0; i < present->count; i++) {
        present->rows[kept] = present->rows[i];
        present->values[kept] = present->values[i];
        kept += source->widths[present->rows[i]] != NONE;
    }
    present->count = kept;
}

/* Copy the strings into the stage's text, and let the values refer to it. A column stores a
 * repeated string once, so the values share the column's text if that is smaller than copies. */
static enum err copy_text(struct bytes *into, struct column_present *present)
{
    uint64_t total = 0, end = 0;
    size_t start = into->size;

    for (uint32_t i = 0; i < present->count; i++) {
        uint64_t size = column_string_size(present->values[i]);

        total += size;
        end = max_u64(end, column_string_offset(present->values[i]) + size);
    }
    if (start + min_u64(end, total) > UINT32_MAX)
        return err_set(ERR_LIMIT, "over 4 GiB of text in one slice");
    if (end <= total)
        bytes_put(into, present->text, (size_t)end);
    for (uint32_t i = 0; i < present->count; i++) {
        uint32_t from = column_string_offset(present->values[i]);
        uint32_t size = column_string_size(present->values[i]);

        present->values[i] =
            column_string_make((uint32_t)(end <= total ? start + from : into->size), size);
        if (end > total)
            bytes_put(into, present->text + from, size);
    }
    return into->failed ? err_set(ERR_NO_MEMORY, "text of a slice") : ERR_OK;
}

/* `*hint` is where the table probably has the field, and is advanced for the next one. */
static enum err copy_field(struct merge_stage *stage, struct merge_source *source, uint32_t field,
                           uint32_t *hint)
{
    struct segment_field own = section_field(&source->reader, field);
    struct column_present *present = &source->present;
    enum err err = section_read_present(&source->reader, field, present);
    uint32_t at;

    if (err != ERR_OK)
        return err;
    keep_placed(source);
    if (present->count == 0)
        return ERR_OK;
    at = merge_plan_field(stage->table, &own, *hint);
    CHECK(at != NONE); /* The plan was made from the same bytes. */
    *hint = at + 1;
    if (own.type == FIELD_STRING && (err = copy_text(stage->texts, present)) != ERR_OK)
        return err;
    for (uint32_t i = 0; i < present->count; i++) {
        uint32_t row = present->rows[i];

        values_of(stage)[source->widths[row]++] = (struct segment_value){
            .time_ns = source->times_ns[row], .field = at, .bits = present->values[i]};
    }
    return ERR_OK;
}

enum err merge_values_copy(const struct merge_slice *slice, struct merge_stages *stages,
                           struct merge_stage *stage, struct merge_source *source)
{
    uint32_t field = 0, hint = 0;
    enum err err = merge_values_count(source);

    CHECK(!stage->has_buckets);
    if (err != ERR_OK || !place_rows(slice, stages, stage, source))
        return err;
    while (err == ERR_OK && (err = section_next_field(&source->reader, &field)) == ERR_OK)
        err = copy_field(stage, source, field++, &hint);
    return err == ERR_END ? ERR_OK : err;
}

/* ---- Joining ------------------------------------------------------------------------------- */

static struct segment_value resolve(const struct merge_stage *stage, struct segment_value value)
{
    uint64_t place = value.bits;

    if (stage->table->fields[value.field].type != FIELD_STRING)
        return value;
    value.size = column_string_size(place);
    value.text =
        value.size > 0 ? (const char *)stage->texts->data + column_string_offset(place) : "";
    return value;
}

uint32_t merge_values_join(const struct merge_stage *stage, struct segment_value *values,
                           uint32_t count, uint32_t *slots)
{
    uint32_t kept = 0;

    for (uint32_t at = 0; at < count;) {
        int64_t time_ns = values[at].time_ns;
        uint32_t first = kept;

        for (; at < count && values[at].time_ns == time_ns; at++) {
            uint32_t field = values[at].field;

            if (field == SEGMENT_NO_FIELD)
                continue;
            if (slots[field] < first || slots[field] >= kept || values[slots[field]].field != field)
                slots[field] = kept++;
            values[slots[field]] = resolve(stage, values[at]);
        }
        if (kept == first)
            values[kept++] = (struct segment_value){.time_ns = time_ns, .field = SEGMENT_NO_FIELD};
    }
    return kept;
}
