#include "storage/block/block_trim.h"

#include <stdlib.h>
#include <string.h>

#include "storage/base/bytes.h"
#include "storage/block/block_builder.h"
#include "storage/block/block_mixed.h"
#include "storage/block/block_reader.h"
#include "storage/codec/column.h"

struct trim {
    struct block_view view;
    struct block *block;
    struct block_builder *builder;
    int64_t from_ns;
    const bool *without;                   /* Borrowed: see block_trim(). */
    const struct block_trim_key *replaced; /* Borrowed: see block_trim_ids(). */
    uint32_t replaced_count;
    block_trim_keep_cb keep;     /* NULL, or see block_trim_rows(). */
    block_trim_column_cb change; /* NULL, or see block_trim_columns(). */
    void *ctx;

    struct slice *keys;  /* Owned: the keys of the old block's fresh series. */
    uint32_t *fresh_of;  /* Owned: the builder's series -> the old block's fresh series. */
    uint32_t fresh_room; /* Series that fresh_of can take. */

    /* The current section; all owned. */
    struct bytes mixed_key; /* Its key in the builder; empty unless it is mixed. */
    uint32_t *places, *counts;
    int64_t *times_ns;
    bool *kept; /* For each row. */
    uint8_t *present;
    uint64_t *values;
};

static enum err no_memory(uint32_t rows)
{
    return err_set(ERR_NO_MEMORY, "trimming a block of %u rows", rows);
}

/* ---- Reading ------------------------------------------------------------------------------- */

static void free_section(struct trim *trim)
{
    free(trim->places);
    free(trim->counts);
    free(trim->times_ns);
    free(trim->kept);
    free(trim->present);
    free(trim->values);
    trim->places = trim->counts = NULL;
    trim->times_ns = NULL;
    trim->kept = NULL;
    trim->present = NULL;
    trim->values = NULL;
}

static uint64_t series_at(const struct trim *trim, uint32_t place)
{
    uint32_t known = trim->view.header.known;

    return place < known ? block_view_id(&trim->view, place) : BLOCK_TRIM_FRESH + (place - known);
}

static void choose_rows(struct trim *trim, uint32_t runs)
{
    for (uint32_t run = 0, row = 0; run < runs; run++) {
        uint32_t fresh = trim->places[run] - trim->view.header.known; /* Wraps for a known one. */
        bool left_out =
            trim->without != NULL && fresh < trim->view.header.fresh && trim->without[fresh];

        for (uint32_t end = row + trim->counts[run]; row < end; row++)
            trim->kept[row] =
                trim->keep != NULL
                    ? trim->keep(trim->ctx, series_at(trim, trim->places[run]), trim->times_ns[row])
                    : !left_out && trim->times_ns[row] >= trim->from_ns;
    }
}

static enum err read_section(struct trim *trim, uint32_t at)
{
    const struct block_section *section = block_section(trim->block, at);
    enum err err;

    trim->places = malloc((section->runs + 1u) * sizeof *trim->places);
    trim->counts = malloc((section->runs + 1u) * sizeof *trim->counts);
    trim->times_ns = malloc((section->rows + 1u) * sizeof *trim->times_ns);
    trim->kept = calloc(section->rows + 1u, sizeof *trim->kept);
    trim->present = malloc(section->rows + 1u);
    trim->values = malloc((section->rows + 1u) * sizeof *trim->values);
    if (trim->places == NULL || trim->counts == NULL || trim->times_ns == NULL ||
        trim->kept == NULL || trim->present == NULL || trim->values == NULL)
        return no_memory(section->rows);
    err = block_read_runs(trim->block, at, trim->places, trim->counts);
    if (err == ERR_OK)
        err = block_read_times(trim->block, at, trim->times_ns);
    if (err == ERR_OK)
        choose_rows(trim, section->runs);
    return err;
}

/* ---- Building ------------------------------------------------------------------------------ */

uint32_t block_trim_find_key(const struct block_trim_key *keys, uint32_t count, uint32_t id)
{
    uint32_t low = 0, high = count;

    while (low < high) {
        uint32_t middle = low + (high - low) / 2;

        if (keys[middle].id < id)
            low = middle + 1;
        else
            high = middle;
    }
    return low < count && keys[low].id == id ? low : count;
}

/* Each place in each section is a series of its own, even if another has the same key, because
 * callers track the rows of each place. */
static enum err add_series(struct trim *trim, uint32_t section, uint32_t place,
                           uint32_t *ret_series)
{
    const struct block_section *own = block_section(trim->block, section);
    struct slice table_key = {own->table_key, own->table_key_size}, key;
    uint32_t known = trim->view.header.known, fresh = place - known;
    enum err err;

    if (trim->mixed_key.size > 0)
        table_key = bytes_slice(&trim->mixed_key);
    if (place < known) {
        uint32_t id = block_view_id(&trim->view, place);
        uint32_t at = block_trim_find_key(trim->replaced, trim->replaced_count, id);

        if (at == trim->replaced_count)
            return block_builder_add_series_to(trim->builder, table_key, table_key, id, ret_series);
        key = trim->replaced[at].key;
        fresh = trim->view.header.fresh + at;
    } else if (fresh < trim->view.header.fresh) {
        key = trim->keys[fresh];
    } else {
        return err_set(ERR_CORRUPT, "a run of place %u", place);
    }
    err = block_builder_add_series_to(trim->builder, table_key, key, BLOCK_ID_NONE, ret_series);
    if (err == ERR_OK && *ret_series < trim->fresh_room)
        trim->fresh_of[*ret_series] = fresh;
    return err;
}

/* Mixed sections keep their order. */
static enum err name_section(struct trim *trim, uint32_t at)
{
    const struct block_section *section = block_section(trim->block, at);
    struct reader key = reader_on(section->table_key, section->table_key_size);

    bytes_clear(&trim->mixed_key);
    if (at >= block_mixed_sections(trim->block))
        return ERR_OK;
    block_mixed_begin_key(reader_slice(&key, NAME_SIZE_MAX), &trim->mixed_key);
    bytes_put(&trim->mixed_key, (uint8_t[]){(uint8_t)(at >> 8), (uint8_t)at}, 2);
    return trim->mixed_key.failed ? no_memory(section->rows) : ERR_OK;
}

/* `trim->values` has a value for each of `rows`. */
static void change_column(const struct trim *trim, const struct block_section *section,
                          uint32_t rows, struct block_field *field)
{
    struct block_trim_column column = {field->name, field->type, trim->values, 0};

    for (uint32_t row = 0; row < rows; row++)
        if (trim->present[row])
            trim->values[column.count++] = trim->values[row];
    trim->change(trim->ctx, (struct slice){section->table_key, section->table_key_size}, &column);
    column_spread(trim->present, rows, column.count, trim->values);
    field->type = column.type;
}

/* Give a field to the rows that were just added. */
static enum err add_field(struct trim *trim, uint32_t at, uint32_t number)
{
    const struct block_section *section = block_section(trim->block, at);
    struct block_field field = *block_field(trim->block, at, number);
    uint8_t *present = trim->present;
    uint64_t *values = trim->values;
    const char *text = NULL;
    uint32_t kept = 0;
    enum err err = block_read_field(trim->block, at, number, present, values, &text);

    if (err != ERR_OK)
        return err;
    for (uint32_t row = 0, rows = section->rows; row < rows; row++) {
        present[kept] = present[row];
        values[kept] = values[row];
        kept += trim->kept[row];
    }
    if (kept == 0)
        return ERR_OK;
    if (trim->change != NULL && trim->mixed_key.size == 0 && field_type_is_number(field.type))
        change_column(trim, section, kept, &field);
    return block_builder_column(trim->builder, field.name, field.type, kept, present, values, text);
}

static enum err add_section(struct trim *trim, uint32_t at)
{
    const struct block_section *section = block_section(trim->block, at);
    uint32_t row = 0;
    enum err err = name_section(trim, at);

    if (err == ERR_OK)
        err = read_section(trim, at);
    for (uint32_t run = 0; run < section->runs && err == ERR_OK; run++) {
        uint32_t series = BLOCK_ID_NONE;

        for (uint32_t end = row + trim->counts[run]; row < end && err == ERR_OK; row++) {
            if (!trim->kept[row])
                continue;
            if (series == BLOCK_ID_NONE)
                err = add_series(trim, at, trim->places[run], &series);
            if (err == ERR_OK)
                err = block_builder_row(trim->builder, series, trim->times_ns[row]);
        }
    }
    for (uint32_t field = 0; field < section->fields && err == ERR_OK; field++)
        err = add_field(trim, at, field);
    free_section(trim);
    return err;
}

static enum err find_keys(struct trim *trim)
{
    uint32_t fresh = trim->view.header.fresh, count = 0;
    size_t at = 0;

    for (uint32_t i = 0; i < block_sections(trim->block); i++)
        trim->fresh_room += block_section(trim->block, i)->runs;
    trim->keys = malloc((fresh + 1u) * sizeof *trim->keys);
    trim->fresh_of = malloc((trim->fresh_room + 1u) * sizeof *trim->fresh_of);
    if (trim->keys == NULL || trim->fresh_of == NULL)
        return no_memory(trim->view.header.rows);
    while (count < fresh &&
           block_view_next_key(&trim->view, &at, &trim->keys[count].data, &trim->keys[count].size))
        count++;
    return ERR_OK;
}

static enum err finish(struct trim *trim, size_t headroom, struct block_trimmed *ret)
{
    struct block_trimmed done = {.rows = block_builder_rows(trim->builder),
                                 .points = block_builder_points(trim->builder)};
    struct block_header header;
    enum err err;

    if (done.rows == 0) {
        *ret = done;
        return ERR_OK;
    }
    done.fresh = malloc((trim->fresh_room + 1u) * sizeof *done.fresh);
    if (done.fresh == NULL)
        return no_memory(done.rows);
    err = block_builder_finish(trim->builder, headroom, &done.buf, done.fresh);
    if (err != ERR_OK) {
        free(done.fresh);
        return err;
    }
    memcpy(&header, done.buf->bytes + headroom, sizeof header);
    done.fresh_count = header.fresh;
    for (uint32_t i = 0; i < header.fresh; i++)
        done.fresh[i] = trim->fresh_of[done.fresh[i]];
    *ret = done;
    return ERR_OK;
}

static enum err copy(struct trim trim, const void *block, size_t size, size_t headroom,
                     struct block_trimmed *ret)
{
    enum err err = block_view(block, size, true, &trim.view);

    if (err == ERR_OK)
        err = block_load(&trim.view, &trim.block);
    if (err == ERR_OK)
        err = block_builder_new(&trim.builder);
    if (err == ERR_OK)
        err = find_keys(&trim);
    for (uint32_t i = 0; err == ERR_OK && i < block_sections(trim.block); i++)
        err = add_section(&trim, i);
    if (err == ERR_OK)
        err = finish(&trim, headroom, ret);
    free_section(&trim);
    bytes_fini(&trim.mixed_key);
    free(trim.keys);
    free(trim.fresh_of);
    block_builder_free(trim.builder);
    block_free(trim.block);
    return err;
}

enum err block_trim(const void *block, size_t size, int64_t from_ns, const bool *without,
                    size_t headroom, struct block_trimmed *ret)
{
    return copy((struct trim){.from_ns = from_ns, .without = without}, block, size, headroom, ret);
}

enum err block_trim_rows(const void *block, size_t size, block_trim_keep_cb keep, void *ctx,
                         size_t headroom, struct block_trimmed *ret)
{
    return copy((struct trim){.keep = keep, .ctx = ctx}, block, size, headroom, ret);
}

enum err block_trim_ids(const void *block, size_t size, const struct block_trim_key *keys,
                        uint32_t count, size_t headroom, struct block_trimmed *ret)
{
    return copy((struct trim){.from_ns = INT64_MIN, .replaced = keys, .replaced_count = count},
                block, size, headroom, ret);
}

enum err block_trim_columns(const void *block, size_t size, block_trim_column_cb change, void *ctx,
                            size_t headroom, struct block_trimmed *ret)
{
    return copy((struct trim){.from_ns = INT64_MIN, .change = change, .ctx = ctx}, block, size,
                headroom, ret);
}
