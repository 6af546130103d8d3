#include "storage/compaction/merge_mixed.h"

#include <string.h>

#include "storage/base/check.h"
#include "storage/block/block_mixed.h"

#define NONE UINT32_MAX

/* The fields of the section, decoded. */
struct columns {
    uint32_t count;
    struct segment_field fields[BLOCK_MIXED_FIELDS_MAX];
    const uint64_t *values[BLOCK_MIXED_FIELDS_MAX];
};

static enum err read_columns(struct merge_source *source, struct huge_scratch *scratch,
                             struct columns *ret_columns)
{
    struct section_reader *reader = &source->reader;
    size_t rows = reader->section.rows, count = reader->section.fields;
    enum err err = ERR_OK;
    uint64_t *values;
    const char *text;

    CHECK(count <= BLOCK_MIXED_FIELDS_MAX);
    if (!huge_scratch_reserve(scratch, rows * (count * sizeof *values + 1)))
        return err_set(ERR_NO_MEMORY, "a section of %zu rows", rows);
    values = scratch->bytes;
    ret_columns->count = (uint32_t)count;
    for (uint32_t i = 0; i < count && err == ERR_OK; i++) {
        ret_columns->fields[i] = section_field(reader, i);
        ret_columns->values[i] = values + i * rows;
        err =
            section_read_some_values(reader, i, source->part.first_row, source->part.end_row,
                                     (uint8_t *)(values + count * rows), values + i * rows, &text);
    }
    return err;
}

static void put_values(const struct merge_table *table, const struct columns *columns,
                       uint32_t from, uint64_t *row)
{
    uint32_t bits = table->form == SEGMENT_FORM_BITS ? segment_row_bits(table->field_count) : 0;

    memset(row + 1, 0, bits * sizeof *row);
    for (uint32_t i = 0; i < columns->count; i++) {
        uint32_t at = merge_plan_field(table, &columns->fields[i], i);

        CHECK(at != NONE); /* The plan was made from the same bytes. */
        if (bits > 0)
            segment_row_set(row, at);
        row[1 + bits + at] = columns->values[i][from];
    }
}

/* Copy rows `from` to `end` - 1, which are of the series at `position`. */
static void copy_run(const struct merge_slice *slice, struct merge_stages *stages,
                     const struct merge_source *source, const struct columns *columns,
                     uint32_t position, uint32_t from, uint32_t end)
{
    const struct merge_stage *stage = &stages->stages[stages->stage_at[position]];
    struct merge_bucket *bucket =
        stage->has_buckets ? &stages->buckets[stages->cursor[position]] : NULL;
    uint32_t *cursor = bucket != NULL ? &bucket->next : &stages->cursor[position];

    DCHECK(stage->table->form != SEGMENT_FORM_VALUES);
    for (; from < end; from++) {
        uint64_t *row = stage->words_of_rows + (size_t)*cursor * stage->words;

        if (!merge_stage_takes(slice, source, from))
            continue;
        if (bucket != NULL)
            stage->tags[*cursor] = (uint16_t)(position - bucket->first);
        ++*cursor;
        row[0] = (uint64_t)source->times_ns[from];
        if (stage->words == 2) /* The table has no other field. */
            row[1] = columns->values[0][from];
        else
            put_values(stage->table, columns, from, row);
    }
}

enum err merge_mixed_copy(const struct merge_slice *slice, struct merge_stages *stages,
                          struct merge_source *source, struct huge_scratch *scratch)
{
    uint32_t row = source->part.first_row;
    struct columns columns = {0};
    enum err err = read_columns(source, scratch, &columns);

    CHECK(stages->stage_at != NULL);
    for (uint32_t run = source->part.first_run; run < source->part.end_run && err == ERR_OK;
         row += source->counts[run++]) {
        uint32_t position = source->positions[run];

        if (stages->cursor[position] != NONE)
            copy_run(slice, stages, source, &columns, position, row, row + source->counts[run]);
    }
    return err;
}
