#include "storage/block/block_trim.h"

#include <stdlib.h>
#include <string.h>

#include "storage/base/bytes.h"
#include "storage/block/block_builder.h"
#include "storage/block/block_mixed.h"
#include "storage/block/block_reader.h"

/* The values of a field that are kept. */
struct trim_field {
    struct block_field field;
    uint32_t *rows;    /* Owned: the row of each value, ascending. */
    uint64_t *bits;    /* Owned: the values; for strings their places in `text`. */
    struct bytes text; /* The bytes of all strings. */
    uint32_t count;    /* How many values are kept. */
    uint32_t at;       /* The next value to add to the new block. */
};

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
    struct trim_field *fields;
    uint32_t field_count;
};

static enum err no_memory(uint32_t rows)
{
    return err_set(ERR_NO_MEMORY, "trimming a block of %u rows", rows);
}

/* ---- Reading ------------------------------------------------------------------------------- */

static void free_section(struct trim *trim)
{
    for (uint32_t i = 0; i < trim->field_count; i++) {
        free(trim->fields[i].rows);
        free(trim->fields[i].bits);
        bytes_fini(&trim->fields[i].text);
    }
    free(trim->fields);
    free(trim->places);
    free(trim->counts);
    free(trim->times_ns);
    free(trim->kept);
    free(trim->present);
    free(trim->values);
    trim->fields = NULL;
    trim->field_count = 0;
    trim->places = trim->counts = NULL;
    trim->times_ns = NULL;
    trim->kept = NULL;
    trim->present = NULL;
    trim->values = NULL;
}

static enum err read_field(struct trim *trim, uint32_t section, uint32_t rows,
                           struct trim_field *field)
{
    const char *strings = NULL;
    enum err err = block_read_field(trim->block, section, (uint32_t)(field - trim->fields),
                                    trim->present, trim->values, &strings);

    if (err != ERR_OK)
        return err;
    field->rows = malloc((field->field.values + 1u) * sizeof *field->rows);
    field->bits = malloc((field->field.values + 1u) * sizeof *field->bits);
    if (field->rows == NULL || field->bits == NULL)
        return no_memory(rows);
    for (uint32_t row = 0; row < rows; row++) {
        uint64_t bits = trim->values[row];

        if (!trim->present[row] || !trim->kept[row])
            continue;
        if (strings != NULL) {
            uint64_t offset = field->text.size;

            bytes_put(&field->text, strings + (uint32_t)bits, (size_t)(bits >> 32));
            bits = (bits >> 32) << 32 | offset;
        }
        field->rows[field->count] = row;
        field->bits[field->count++] = bits;
    }
    return field->text.failed ? no_memory(rows) : ERR_OK;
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

static void change_column(const struct trim *trim, const struct block_section *section,
                          struct trim_field *field)
{
    struct block_trim_column column = {field->field.name, field->field.type, field->bits,
                                       field->count};

    if (trim->change == NULL || trim->mixed_key.size > 0 || !field_type_is_number(column.type))
        return;
    trim->change(trim->ctx, (struct slice){section->table_key, section->table_key_size}, &column);
    field->field.type = column.type;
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
    trim->fields = calloc(section->fields + 1u, sizeof *trim->fields);
    if (trim->places == NULL || trim->counts == NULL || trim->times_ns == NULL ||
        trim->kept == NULL || trim->present == NULL || trim->values == NULL || trim->fields == NULL)
        return no_memory(section->rows);
    trim->field_count = section->fields;
    err = block_read_runs(trim->block, at, trim->places, trim->counts);
    if (err == ERR_OK)
        err = block_read_times(trim->block, at, trim->times_ns);
    if (err == ERR_OK)
        choose_rows(trim, section->runs);
    for (uint32_t i = 0; i < section->fields && err == ERR_OK; i++) {
        trim->fields[i].field = *block_field(trim->block, at, i);
        err = read_field(trim, at, section->rows, &trim->fields[i]);
        if (err == ERR_OK)
            change_column(trim, section, &trim->fields[i]);
    }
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

static enum err add_key(struct trim *trim, struct slice table_key, struct slice key, uint64_t hash,
                        uint32_t id, uint32_t *ret_series)
{
    if (trim->mixed_key.size > 0)
        return block_builder_mixed_series(trim->builder, bytes_slice(&trim->mixed_key), key, hash,
                                          id, ret_series);
    return block_builder_series(trim->builder, key.data, key.size, table_key.size, hash, id,
                                ret_series);
}

/* The builder distinguishes series by their hash. Here each place in each section is a series of
 * its own, even if another has the same key, because callers track the rows of each place. */
static enum err add_series(struct trim *trim, uint32_t section, uint32_t place,
                           uint32_t *ret_series)
{
    const struct block_section *own = block_section(trim->block, section);
    struct slice table_key = {own->table_key, own->table_key_size}, key;
    uint32_t known = trim->view.header.known, fresh = place - known;
    uint64_t hash = key_hash((uint32_t[]){section, place}, 2 * sizeof place);
    enum err err;

    if (place < known) {
        uint32_t id = block_view_id(&trim->view, place);
        uint32_t at = block_trim_find_key(trim->replaced, trim->replaced_count, id);

        if (at == trim->replaced_count)
            return add_key(trim, table_key, table_key, hash, id, ret_series);
        key = trim->replaced[at].key;
        fresh = trim->view.header.fresh + at;
    } else if (fresh < trim->view.header.fresh) {
        key = trim->keys[fresh];
    } else {
        return err_set(ERR_CORRUPT, "a run of place %u", place);
    }
    err = add_key(trim, table_key, key, hash, BLOCK_ID_NONE, ret_series);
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

static enum err add_row(struct trim *trim, uint32_t series, uint32_t row)
{
    enum err err = block_builder_row(trim->builder, series, trim->times_ns[row]);

    for (uint32_t i = 0; i < trim->field_count && err == ERR_OK; i++) {
        struct trim_field *field = &trim->fields[i];
        struct slice name = field->field.name;
        uint64_t bits;

        if (field->at == field->count || field->rows[field->at] != row)
            continue;
        bits = field->bits[field->at++];
        if (field->field.type == FIELD_STRING)
            err = block_builder_string(
                trim->builder, name.data, name.size,
                bits >> 32 > 0 ? (const char *)field->text.data + (uint32_t)bits : "",
                (size_t)(bits >> 32));
        else
            err = block_builder_value(trim->builder, name.data, name.size, field->field.type, bits);
    }
    return err;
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
                err = add_row(trim, series, row);
        }
    }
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
