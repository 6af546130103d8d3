#include "storage/snapshot/section_mixed.h"

#include <stdlib.h>

#include "storage/block/block_arena.h"
#include "storage/block/block_mixed.h"
#include "storage/block/radix.h"
#include "storage/codec/column_int.h"
#include "storage/codec/column_time.h"

enum err section_mixed_table(const struct catalog_view *series, uint32_t id, uint32_t *ret_position)
{
    uint32_t position = catalog_view_position(series, id);

    *ret_position = CATALOG_NONE;
    if (position != CATALOG_NONE)
        *ret_position = catalog_view_table_position(series, catalog_view_table(series, id));
    if (*ret_position != CATALOG_NONE ||
        (position == CATALOG_NONE ? id < series->count
                                  : catalog_view_is_forgotten(series, position)))
        return ERR_OK;
    return err_set(ERR_CORRUPT, "series %u has no table", id);
}

/* ---- Splitting ----------------------------------------------------------------------------- */

struct split {
    struct block *block;
    const struct catalog_view *series;
    struct block_arena arena; /* The arrays of the current section. */
    struct bytes sections;    /* The new ones, encoded. */
    uint32_t section_count;
    struct bytes piece;

    /* The current section, decoded. */
    uint32_t at;
    uint32_t *places, *counts, *starts;            /* By run; `starts` has its first row. */
    uint64_t *columns[1 + BLOCK_MIXED_FIELDS_MAX]; /* The times, then each field. */
    uint64_t *runs; /* The position of its table and the number of each run, sorted. */
    uint32_t run_count;
    uint64_t *own_counts, *gathered, *scratch; /* For the section that is being encoded. */
};

static void *take(struct split *split, size_t count, size_t size, bool *has_all)
{
    void *array = block_arena_take(&split->arena, count * size);

    *has_all &= array != NULL;
    return array;
}

static enum err decode(struct split *split)
{
    const struct block_section *section = block_section(split->block, split->at);
    bool has_all = true;
    uint8_t *present = take(split, section->rows, sizeof *present, &has_all);
    const char *text;
    enum err err;

    split->places = take(split, section->runs, sizeof *split->places, &has_all);
    split->counts = take(split, section->runs, sizeof *split->counts, &has_all);
    split->starts = take(split, section->runs, sizeof *split->starts, &has_all);
    split->runs = take(split, 2 * (size_t)section->runs, sizeof *split->runs, &has_all);
    split->own_counts = take(split, section->runs, sizeof *split->own_counts, &has_all);
    split->gathered = take(split, section->rows, sizeof *split->gathered, &has_all);
    split->scratch = take(split, section->rows, sizeof *split->scratch, &has_all);
    for (uint32_t i = 0; i <= section->fields; i++)
        split->columns[i] = take(split, section->rows, sizeof *split->columns[i], &has_all);
    if (!has_all)
        return err_set(ERR_NO_MEMORY, "a mixed section of %u rows", section->rows);
    err = block_read_runs(split->block, split->at, split->places, split->counts);
    if (err == ERR_OK)
        err = block_read_times(split->block, split->at, (int64_t *)split->columns[0]);
    for (uint32_t i = 0; i < section->fields && err == ERR_OK; i++)
        err = block_read_field(split->block, split->at, i, present, split->columns[1 + i], &text);
    return err;
}

static enum err sort_runs(struct split *split)
{
    uint32_t runs = block_section(split->block, split->at)->runs;

    split->run_count = 0;
    for (uint32_t run = 0, row = 0; run < runs; row += split->counts[run++]) {
        uint32_t id = block_view_id(block_viewed(split->block), split->places[run]), position;
        enum err err = section_mixed_table(split->series, id, &position);

        if (err != ERR_OK)
            return err;
        split->starts[run] = row;
        if (position != CATALOG_NONE)
            split->runs[split->run_count++] = radix_pair(position, run);
    }
    split->runs = radix_sort_pairs(split->runs, split->run_count, split->runs + runs);
    return ERR_OK;
}

static void put_piece(struct split *split)
{
    bytes_put_string(&split->sections, split->piece.data, split->piece.size);
    split->sections.failed |= split->piece.failed;
    bytes_clear(&split->piece);
}

/* Copy the rows of some runs out of a column. Returns their number. */
static uint32_t gather(struct split *split, uint32_t column, const uint64_t *runs, uint32_t count)
{
    uint32_t rows = 0;

    for (uint32_t i = 0; i < count; i++) {
        uint32_t run = (uint32_t)runs[i];

        memcpy(split->gathered + rows, split->columns[column] + split->starts[run],
               split->counts[run] * sizeof *split->gathered);
        rows += split->counts[run];
    }
    return rows;
}

/* Encode the runs of one table as a section. */
static void put_table(struct split *split, const uint64_t *runs, uint32_t count)
{
    uint32_t table = catalog_view_table_number(split->series, (uint32_t)(runs[0] >> 32));
    uint32_t fields = block_section(split->block, split->at)->fields;
    uint32_t rows = gather(split, 0, runs, count);

    for (uint32_t i = 0; i < count; i++) {
        split->scratch[i] = split->places[(uint32_t)runs[i]];
        split->own_counts[i] = split->counts[(uint32_t)runs[i]];
    }
    bytes_put_slice(&split->sections, catalog_view_table_key(split->series, table));
    bytes_put_varint(&split->sections, count);
    bytes_put_varint(&split->sections, rows);
    bytes_put_varint(&split->sections, fields);
    column_int_put(split->scratch, count, &split->piece);
    column_int_put(split->own_counts, count, &split->piece);
    put_piece(split);
    column_time_put((const int64_t *)split->gathered, split->own_counts, count, split->scratch,
                    &split->piece);
    put_piece(split);
    for (uint32_t i = 0; i < fields; i++) {
        const struct block_field *field = block_field(split->block, split->at, i);

        (void)gather(split, 1 + i, runs, count);
        bytes_put_slice(&split->sections, field->name);
        bytes_put_u8(&split->sections, (uint8_t)field->type);
        column_put_presence(NULL, rows, rows, &split->sections);
        column_put_values(field->type, split->gathered, rows, NULL, &split->piece);
        put_piece(split);
    }
    split->section_count++;
}

static enum err split_section(struct split *split)
{
    enum err err;

    block_arena_reset(&split->arena);
    err = decode(split);
    if (err == ERR_OK)
        err = sort_runs(split);
    for (uint32_t first = 0, end = 0; err == ERR_OK && first < split->run_count; first = end) {
        while (end < split->run_count && split->runs[end] >> 32 == split->runs[first] >> 32)
            end++;
        put_table(split, split->runs + first, end - first);
    }
    return err;
}

enum err section_mixed_split(struct block *block, const struct catalog_view *series)
{
    struct split split = {.block = block, .series = series};
    enum err err = ERR_OK;

    for (; split.at < block_mixed_sections(block) && err == ERR_OK; split.at++)
        err = split_section(&split);
    if (err == ERR_OK && split.sections.failed)
        err = err_set(ERR_NO_MEMORY, "%u tables of a block", split.section_count);
    if (err == ERR_OK && split.at > 0)
        err = block_replace_mixed(block, &split.sections, split.section_count);
    bytes_fini(&split.sections);
    bytes_fini(&split.piece);
    block_arena_fini(&split.arena);
    return err;
}
