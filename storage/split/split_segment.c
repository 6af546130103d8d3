/*
 * Copies the rows of one segment into the segments of several children, a chunk at a time.
 *
 * Rows that a tombstone or a cutoff hides are copied too, and stay hidden, since a child inherits
 * both. Its own compactions erase them.
 */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "storage/base/check.h"
#include "storage/base/integers.h"
#include "storage/codec/column_string.h"
#include "storage/segment/segment_cursor.h"
#include "storage/segment/segment_writer.h"
#include "storage/split/split_internal.h"

struct output {
    struct segment_writer *writer; /* Owned. NULL until the child gets its first row. */
    uint32_t table;                /* The child's number of the table that is being written. */
    uint32_t id;                   /* Likewise for the series. */
};

struct copy {
    const struct split_parent *parent;
    const struct segment_info *info;
    struct split_child *children;
    uint32_t count;
    struct output outputs[SPLIT_BATCH];
    struct segment_cursor cursor;

    /* The current chunk. */
    uint32_t ids[SEGMENT_CHUNK_ROWS], counts[SEGMENT_CHUNK_ROWS];
    int64_t times_ns[SEGMENT_CHUNK_ROWS];
    uint32_t rows[SEGMENT_CHUNK_ROWS]; /* With `bits`: one field. */
    uint64_t bits[SEGMENT_CHUNK_ROWS];
    struct segment_value *values; /* Owned: those of all fields, by row. */
    uint32_t value_capacity;
    uint32_t starts[SEGMENT_CHUNK_ROWS + 1]; /* Where each row begins in `values`. */
    uint32_t next[SEGMENT_CHUNK_ROWS];       /* Where its next value goes. */
};

/* ---- Reading ------------------------------------------------------------------------------- */

static void put_field(struct copy *copy, uint32_t field, const struct column_present *present)
{
    for (uint32_t i = 0; i < present->count; i++) {
        struct segment_value *value = &copy->values[copy->next[present->rows[i]]++];
        uint64_t bits = present->values[i];

        *value = (struct segment_value){copy->times_ns[present->rows[i]], field, .bits = bits};
        if (present->text != NULL) {
            value->size = column_string_size(bits);
            value->text = present->text + column_string_offset(bits);
        }
    }
}

/* Advance each row's `next` by its values, and store those there unless it only `counts`. */
static enum err read_fields(struct copy *copy, uint32_t chunk, bool counts)
{
    struct column_present present = {.rows = copy->rows, .values = counts ? NULL : copy->bits};
    uint32_t field = 0;
    enum err err;

    for (; (err = segment_cursor_skip_fields(&copy->cursor, chunk, &field)) == ERR_OK &&
           field < copy->cursor.table->field_count;
         field++) {
        err = segment_cursor_present(&copy->cursor, chunk, field, &present);
        if (err != ERR_OK)
            return err;
        for (uint32_t i = 0; i < present.count && counts; i++)
            copy->next[present.rows[i]]++;
        if (!counts)
            put_field(copy, field, &present);
    }
    return err;
}

static enum err read_rows(struct copy *copy, uint32_t chunk)
{
    uint32_t rows = copy->cursor.chunks[chunk].rows;
    enum err err = segment_cursor_times(&copy->cursor, chunk, copy->times_ns);

    memset(copy->next, 0, sizeof copy->next);
    if (err == ERR_OK)
        err = read_fields(copy, chunk, true);
    if (err != ERR_OK)
        return err;
    for (uint32_t row = 0; row < rows; row++)
        copy->starts[row + 1] = copy->starts[row] + max_u32(copy->next[row], 1);
    if (!ARRAY_RESERVE(copy->values, copy->value_capacity, copy->starts[rows]))
        return err_set(ERR_NO_MEMORY, "no memory for %u values", copy->starts[rows]);
    for (uint32_t row = 0; row < rows; row++) {
        copy->next[row] = copy->starts[row];
        copy->values[copy->starts[row]] =
            (struct segment_value){.time_ns = copy->times_ns[row], .field = SEGMENT_NO_FIELD};
    }
    return read_fields(copy, chunk, false);
}

/* ---- Writing ------------------------------------------------------------------------------- */

static enum err open_output(const struct copy *copy, const struct split_child *child,
                            struct output *output)
{
    const struct compactions *compactions = &copy->parent->manifest.compactions;

    output->table = CATALOG_NONE;
    return segment_writer_new(copy->parent->options->disk, child->dir, child->manifest.shard,
                              copy->info, compactions_version(compactions, copy->info->number),
                              COLUMN_CODEC_DICTIONARIES, &output->writer);
}

/* The length of a series' first run stands in for its number of rows. A long series begins with a
 * chunk of its own, so the child's chunks end where the parent's do. */
static enum err write_run(struct copy *copy, uint32_t at, uint32_t id, uint32_t row, uint32_t count)
{
    const struct split_child *child = &copy->children[at];
    struct output *output = &copy->outputs[at];
    struct segment_table table = *copy->cursor.table;
    enum err err = output->writer == NULL ? open_output(copy, child, output) : ERR_OK;

    if (id < output->id)
        return err_set(ERR_CORRUPT, "%s: its series are out of order",
                       segment_path(copy->cursor.segment));
    table.number = catalog_view_table(&child->catalog.view, id);
    if (err == ERR_OK && table.number != output->table)
        err = segment_writer_table(output->writer, &table, SEGMENT_FORM_VALUES);
    output->table = table.number;
    output->id = id;
    if (err == ERR_OK)
        err = segment_writer_series(output->writer, id, count);
    if (err != ERR_OK)
        return err;
    return segment_writer_values(output->writer, copy->values + copy->starts[row],
                                 copy->starts[row + count] - copy->starts[row]);
}

/* A forgotten series has no table, and its rows are hidden. Any other row must not go missing. */
static enum err check_series(const struct copy *copy, uint32_t id)
{
    const struct catalog_view *view = &copy->parent->catalog.view;

    if (id < view->count && (catalog_view_position(view, id) == CATALOG_NONE ||
                             catalog_view_table(view, id) == copy->cursor.table->number))
        return ERR_OK;
    return err_set(ERR_CORRUPT, "%s: the catalog has no series %u in table %u",
                   segment_path(copy->cursor.segment), id, copy->cursor.table->number);
}

static enum err copy_chunk(struct copy *copy, uint32_t chunk)
{
    uint32_t first = copy->children[0].manifest.shard, runs = copy->cursor.chunks[chunk].runs;
    uint32_t row = 0;
    bool has_rows = false;
    enum err err = segment_cursor_runs(&copy->cursor, chunk, copy->ids, copy->counts);

    for (uint32_t run = 0; run < runs && err == ERR_OK; row += copy->counts[run++]) {
        uint32_t id = 0, shard = split_series_find(copy->parent, copy->ids[run], &id);

        err = check_series(copy, copy->ids[run]);
        if (err != ERR_OK || shard < first || shard >= first + copy->count)
            continue;
        if (!has_rows)
            err = read_rows(copy, chunk);
        has_rows = true;
        if (err == ERR_OK)
            err = write_run(copy, shard - first, id, row, copy->counts[run]);
    }
    return err;
}

static enum err finish(const struct copy *copy, struct split_child *child,
                       const struct output *output)
{
    const struct split_options *options = copy->parent->options;
    struct segment_info info;
    enum err err = segment_writer_finish(output->writer, &info);

    if (err != ERR_OK)
        return err;
    info.database = catalog_view_database(&child->catalog.view, output->table);
    info.clean_index = copy->info->clean_index;
    info.window_first_ns = copy->info->window_first_ns;
    info.window_last_ns = copy->info->window_last_ns;
    info.bound_ns = copy->info->bound_ns;
    if (options->on_rows != NULL)
        options->on_rows(options->arg, info.rows);
    return manifest_add(&child->manifest, &info);
}

static enum err copy_segment(struct copy *copy, const struct segment *segment)
{
    enum err err = ERR_OK;

    for (uint32_t group = 0; group < segment_groups(segment) && err == ERR_OK; group++) {
        err = segment_cursor_open(&copy->cursor, segment, group);
        for (uint32_t chunk = 0; err == ERR_OK && chunk < copy->cursor.group->chunks; chunk++)
            err = copy_chunk(copy, chunk);
    }
    for (uint32_t i = 0; i < copy->count && err == ERR_OK; i++) {
        if (copy->outputs[i].writer != NULL)
            err = finish(copy, &copy->children[i], &copy->outputs[i]);
    }
    return err;
}

enum err split_segment_run(const struct split_parent *parent, const struct segment_info *info,
                           struct split_child *children, uint32_t count)
{
    struct copy *copy = calloc(1, sizeof *copy);
    struct segment *segment = NULL;
    enum err err;

    CHECK(count >= 1);
    CHECK(count <= SPLIT_BATCH);
    if (copy == NULL)
        return err_set(ERR_NO_MEMORY, "no memory to split segment %" PRIu64, info->number);
    copy->parent = parent;
    copy->info = info;
    copy->children = children;
    copy->count = count;
    err =
        segment_open(parent->disk, parent->options->parent, parent->options->shard, info, &segment);
    if (err == ERR_OK)
        err = copy_segment(copy, segment);
    for (uint32_t i = 0; i < count; i++)
        segment_writer_free(copy->outputs[i].writer);
    segment_cursor_fini(&copy->cursor);
    segment_unref(segment);
    free(copy->values);
    free(copy);
    return err;
}
