#include "storage/block/block_reader.h"

#include <lz4.h>
#include <stdlib.h>
#include <string.h>

#include "storage/base/bytes.h"
#include "storage/base/check.h"
#include "storage/block/block_mixed.h"
#include "storage/block/block_section.h"
#include "storage/codec/column.h"
#include "storage/codec/column_int.h"
#include "storage/codec/column_time.h"

enum { FIELDS_FIRST = 64 }; /* The first capacity of `fields`. */

struct loaded_section {
    struct block_section section;
    struct reader runs;
    struct reader times;
    uint32_t first_field;
};

struct block {
    struct block_view view;
    const uint8_t *body; /* Decompressed. */
    uint8_t *raw;        /* Owned: the memory of `body`; NULL if it was stored uncompressed. */
    struct loaded_section *sections; /* Owned. */
    struct block_column *fields;     /* Owned: of all sections. */
    struct bytes replaced;           /* Owned: the sections of block_replace_mixed(). */
    uint32_t section_count, mixed_count;
    uint32_t field_count;
    uint32_t field_capacity;
    uint32_t runs_max; /* The most runs that a section has. */
    /* Owned, allocated when first needed: places of runs, then their row counts. */
    uint64_t *scratch;
    const struct loaded_section *counted; /* The section whose counts are in `scratch`; or NULL. */
};

/* ---- Loading ------------------------------------------------------------------------------- */

/* One more field. NULL: no memory. */
static struct block_column *add_field(struct block *block)
{
    if (!ARRAY_GROW(block->fields, block->field_capacity, block->field_count, FIELDS_FIRST))
        return NULL;
    return &block->fields[block->field_count++];
}

static enum err find_fields(struct block *block, struct reader *reader,
                            struct loaded_section *loaded, uint64_t *points)
{
    const struct block_section *section = &loaded->section;

    loaded->first_field = block->field_count;
    for (uint32_t at = 0; at < section->fields; at++) {
        struct block_column *column = add_field(block);

        if (column == NULL)
            return err_set(ERR_NO_MEMORY, "block: %u fields", block->field_count + 1);
        if (!block_section_next_column(reader, section->rows, column) ||
            (at > 0 && slice_compare(column[-1].field.name, column->field.name) >= 0))
            return err_set(ERR_CORRUPT, "block: bad field %u of %u", at, section->fields);
        *points += column->field.values;
    }
    return ERR_OK;
}

static bool is_table_key(const char *key, size_t size)
{
    struct key_parts parts;

    return key_parse(key, size, &parts) == 0 && parts.table_key_size == size;
}

static struct slice key_of(const struct block_section *section)
{
    return (struct slice){section->table_key, section->table_key_size};
}

static bool is_good_mixed(const struct block *block, const struct loaded_section *loaded)
{
    const struct block_section *section = &loaded->section;

    if (block->view.header.version < BLOCK_VERSION_MIXED || section->fields < 1 ||
        section->fields > BLOCK_MIXED_FIELDS_MAX || section->table_key_size > NAME_SIZE_MAX + 2)
        return false;
    for (uint32_t at = 0; at < section->fields; at++) {
        const struct block_field *field = &block->fields[loaded->first_field + at].field;

        if (field->type == FIELD_STRING || field->values != section->rows)
            return false;
    }
    return true;
}

/* Check the key of the section that was found last, and its place among the others. */
static enum err check_key(struct block *block)
{
    uint32_t at = block->section_count - 1;
    const struct loaded_section *loaded = &block->sections[at];
    struct slice key = key_of(&loaded->section);

    if (block_mixed_is_key(key)) {
        if (at != block->mixed_count || !is_good_mixed(block, loaded))
            return err_set(ERR_CORRUPT, "block: bad mixed section");
        block->mixed_count++;
        return ERR_OK;
    }
    if (!is_table_key(key.data, key.size))
        return err_set(ERR_CORRUPT, "block: bad table key");
    if (at > block->mixed_count && slice_compare(key_of(&loaded[-1].section), key) >= 0)
        return err_set(ERR_CORRUPT, "block: order of tables");
    return ERR_OK;
}

/* Append a section, whose key is not checked. */
static enum err find_section(struct block *block, struct reader *reader, uint64_t *rows,
                             uint64_t *points)
{
    struct loaded_section *loaded = &block->sections[block->section_count];
    struct block_section *section = &loaded->section;
    enum err err = block_section_next(reader, block->view.header.rows - (uint32_t)*rows, section,
                                      &loaded->runs, &loaded->times);

    if (err != ERR_OK)
        return err;
    block->section_count++;
    *rows += section->rows;
    if (section->runs > block->runs_max)
        block->runs_max = section->runs;
    return find_fields(block, reader, loaded, points);
}

static enum err find_sections(struct block *block)
{
    struct reader reader = reader_on(block->body, block->view.header.body_raw_size);
    uint64_t rows = 0, points = 0;

    for (uint32_t at = 0; at < block->view.header.tables; at++) {
        enum err err = find_section(block, &reader, &rows, &points);

        if (err == ERR_OK)
            err = check_key(block);
        if (err != ERR_OK)
            return err_wrap(err, "table %u of %u", at, block->view.header.tables);
    }
    if (!reader_done(&reader) || rows != block->view.header.rows ||
        points != block->view.header.points)
        return err_set(ERR_CORRUPT,
                       "block: header says %u rows and %u points, tables have %llu and %llu",
                       block->view.header.rows, block->view.header.points, (unsigned long long)rows,
                       (unsigned long long)points);
    return ERR_OK;
}

static enum err find_table(struct block *block, struct slice table_key)
{
    struct reader reader = reader_on(block->body, block->view.header.body_raw_size);
    uint64_t rows = 0, points = 0;

    for (uint32_t at = 0; at < block->view.header.tables; at++) {
        struct reader start = reader, runs, times;
        struct block_section section = {0};
        struct block_column column;
        enum err err =
            block_section_next(&reader, block->view.header.rows, &section, &runs, &times);

        if (err != ERR_OK)
            return err;
        if (block_section_may_be_of(&section, table_key)) {
            reader = start;
            err = find_section(block, &reader, &rows, &points);
            if (err == ERR_OK)
                err = check_key(block);
            if (err != ERR_OK || block->section_count > block->mixed_count)
                return err;
            continue;
        }
        for (uint32_t field = 0; field < section.fields; field++) {
            if (!block_section_next_column(&reader, section.rows, &column))
                return err_set(ERR_CORRUPT, "block: bad field %u of table %u", field, at);
        }
    }
    return ERR_OK;
}

static enum err decompress(struct block *block, const struct block_view *view)
{
    const struct block_header *header = &view->header;
    int size;

    block->body = view->body;
    if (header->body_size == header->body_raw_size)
        return ERR_OK;
    block->raw = malloc(header->body_raw_size);
    if (block->raw == NULL)
        return err_set(ERR_NO_MEMORY, "block: body of %u bytes", header->body_raw_size);
    size = LZ4_decompress_safe((const char *)view->body, (char *)block->raw, (int)header->body_size,
                               (int)header->body_raw_size);
    if (size < 0 || (uint32_t)size != header->body_raw_size)
        return err_set(ERR_CORRUPT, "block: LZ4 gives %d bytes from %u, not %u", size,
                       header->body_size, header->body_raw_size);
    block->body = block->raw;
    return ERR_OK;
}

/* `only` is the key of a table; NULL: all. */
static enum err load(const struct block_view *view, const struct slice *only,
                     struct block **ret_block)
{
    struct block *block = calloc(1, sizeof *block);
    enum err err;

    if (block == NULL)
        return err_set(ERR_NO_MEMORY, "block");
    block->view = *view;
    block->sections = malloc((only != NULL && view->header.version < BLOCK_VERSION_MIXED
                                  ? 1
                                  : view->header.tables + 1u) *
                             sizeof *block->sections);
    if (block->sections == NULL)
        err = err_set(ERR_NO_MEMORY, "block: %u tables", view->header.tables);
    else
        err = decompress(block, view);
    if (err == ERR_OK)
        err = only != NULL ? find_table(block, *only) : find_sections(block);
    if (err != ERR_OK) {
        block_free(block);
        return err;
    }
    *ret_block = block;
    return ERR_OK;
}

enum err block_load(const struct block_view *view, struct block **ret_block)
{
    return load(view, NULL, ret_block);
}

enum err block_load_table(const struct block_view *view, struct slice table_key,
                          struct block **ret_block)
{
    return load(view, &table_key, ret_block);
}

enum err block_replace_mixed(struct block *block, struct bytes *sections, uint32_t count)
{
    struct loaded_section *old = block->sections;
    uint32_t kept = block->section_count - block->mixed_count;
    struct reader reader = reader_on(sections->data, sections->size);
    uint64_t rows = 0, points = 0;
    enum err err = ERR_OK;

    CHECK(block->replaced.data == NULL);
    block->replaced = *sections;
    *sections = (struct bytes){0};
    block->sections = malloc(((size_t)count + kept + 1) * sizeof *block->sections);
    if (block->sections == NULL)
        err = err_set(ERR_NO_MEMORY, "block: %u tables", count + kept);
    else
        memcpy(block->sections + count, old + block->mixed_count, kept * sizeof *old);
    free(old);
    block->counted = NULL;
    block->section_count = block->mixed_count = 0;
    while (block->section_count < count && err == ERR_OK)
        err = find_section(block, &reader, &rows, &points);
    block->section_count += kept;
    return err;
}

void block_free(struct block *block)
{
    if (block == NULL)
        return;
    free(block->raw);
    bytes_fini(&block->replaced);
    free(block->sections);
    free(block->fields);
    free(block->scratch);
    free(block);
}

/* ---- Columns ------------------------------------------------------------------------------- */

const struct block_view *block_viewed(const struct block *block)
{
    return &block->view;
}

uint32_t block_mixed_sections(const struct block *block)
{
    return block->mixed_count;
}

uint32_t block_sections(const struct block *block)
{
    return block->section_count;
}

static const struct loaded_section *section_at(const struct block *block, uint32_t at)
{
    CHECK(at < block->section_count);
    return &block->sections[at];
}

static const struct block_column *field_at(const struct block *block, uint32_t section,
                                           uint32_t field)
{
    const struct loaded_section *loaded = section_at(block, section);

    CHECK(field < loaded->section.fields);
    return &block->fields[loaded->first_field + field];
}

const struct block_section *block_section(const struct block *block, uint32_t at)
{
    return &section_at(block, at)->section;
}

const struct block_field *block_field(const struct block *block, uint32_t section, uint32_t field)
{
    return &field_at(block, section, field)->field;
}

static uint64_t sum_of(const uint64_t *counts, uint32_t first, uint32_t end)
{
    uint64_t sum = 0;

    for (size_t run = first; run < end; run++)
        sum += counts[run];
    return sum;
}

/* Whether places ascend, by less than 2^32 each. It has no branch and no comparison, so that every
 * processor takes several runs at a time. */
static bool places_ascend(const uint64_t *places, uint32_t runs)
{
    uint64_t any = places[0];

    for (size_t run = 1; run < runs; run++)
        any |= places[run] - places[run - 1] - 1;
    return any >> 32 == 0;
}

/* Whether no run is empty, and all together have so many rows. Without a branch, likewise. */
static bool counts_add_up(const uint64_t *counts, uint32_t runs, uint32_t rows)
{
    uint64_t any = 0, sum = 0;

    for (size_t run = 0; run < runs; run++) {
        any |= counts[run] - 1;
        sum += counts[run];
    }
    return any >> 32 == 0 && sum == rows;
}

/* Decode the places of runs, then their counts, into block->scratch. Unless `with_places`, the
 * places are skipped. */
static enum err read_runs(struct block *block, const struct loaded_section *loaded,
                          bool with_places)
{
    const struct block_section *section = &loaded->section;
    uint32_t series = block->view.header.known + block->view.header.fresh;
    struct reader reader = loaded->runs;
    uint64_t *places, *counts;

    if (block->scratch == NULL)
        block->scratch = malloc((size_t)block->runs_max * 2 * sizeof *block->scratch);
    if (block->scratch == NULL)
        return err_set(ERR_NO_MEMORY, "block: %u runs", block->runs_max);
    block->counted = NULL;
    places = block->scratch;
    counts = block->scratch + section->runs;
    if (with_places)
        column_int_get(&reader, section->runs, places);
    else
        column_int_skip(&reader, section->runs);
    column_int_get(&reader, section->runs, counts);
    if (!reader_done(&reader))
        return err_set(ERR_CORRUPT, "block: bad column of %u runs", section->runs);
    if (with_places &&
        (!places_ascend(places, section->runs) || places[section->runs - 1] >= series))
        return err_set(ERR_CORRUPT, "block: bad places of %u runs in %u series", section->runs,
                       series);
    if (!counts_add_up(counts, section->runs, section->rows))
        return err_set(ERR_CORRUPT, "block: bad counts of %u runs with %u rows", section->runs,
                       section->rows);
    block->counted = loaded;
    return ERR_OK;
}

enum err block_read_runs(struct block *block, uint32_t section, uint32_t *places, uint32_t *counts)
{
    const struct loaded_section *loaded = section_at(block, section);
    uint32_t runs = loaded->section.runs;
    enum err err = read_runs(block, loaded, true);

    if (err != ERR_OK)
        return err;
    for (uint32_t run = 0; run < runs; run++) {
        places[run] = (uint32_t)block->scratch[run];
        counts[run] = (uint32_t)block->scratch[(size_t)runs + run];
    }
    return ERR_OK;
}

/* The first run whose place is `place` or above. `places` NULL: each place has a run. */
static uint32_t find_run(const uint64_t *places, uint32_t runs, uint32_t place)
{
    uint32_t low = 0, high = runs;

    if (places == NULL)
        return place;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;

        if (places[middle] < place)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

enum err block_read_series(struct block *block, uint32_t section, uint32_t id_min, uint32_t id_max,
                           uint32_t *ids, uint32_t *counts, struct block_part *ret_part)
{
    const struct loaded_section *loaded = section_at(block, section);
    const struct block_view *view = &block->view;
    uint32_t runs = loaded->section.runs, first = 0, end = runs, first_row;
    /* Places ascend, so with as many runs as series, each run is at the place of its number. */
    bool has_all = runs == view->header.known + view->header.fresh;
    enum err err = read_runs(block, loaded, !has_all);
    const uint64_t *places = has_all ? NULL : block->scratch, *all_counts;

    CHECK(id_min <= id_max);
    if (err != ERR_OK)
        return err;
    /* Fresh series come last, with any ids. */
    if (id_min > 0)
        first = find_run(places, runs, block_view_from(view, id_min));
    if (id_max < UINT32_MAX && view->header.fresh == 0)
        end = find_run(places, runs, block_view_from(view, id_max + 1));
    if (has_all || places[runs - 1] == runs - 1) {
        block_view_ids(view, first, end, ids + first);
    } else {
        for (uint32_t run = first; run < end; run++)
            ids[run] = block_view_id(view, (uint32_t)places[run]);
    }
    all_counts = block->scratch + runs;
    for (size_t run = first; run < end; run++)
        counts[run] = (uint32_t)all_counts[run];
    if (first == 0 && end == runs) {
        *ret_part = (struct block_part){0, runs, 0, loaded->section.rows};
        return ERR_OK;
    }
    first_row = (uint32_t)sum_of(all_counts, 0, first);
    *ret_part = (struct block_part){first, end, first_row,
                                    first_row + (uint32_t)sum_of(all_counts, first, end)};
    return ERR_OK;
}

/* Check that the times of rows `first` to `end` - 1 are within the header's range. */
static enum err check_times(const struct block *block, uint32_t first, uint32_t end,
                            const int64_t *times_ns)
{
    int64_t min_ns = INT64_MAX, max_ns = INT64_MIN;

    for (uint32_t row = first; row < end; row++) {
        min_ns = times_ns[row] < min_ns ? times_ns[row] : min_ns;
        max_ns = times_ns[row] > max_ns ? times_ns[row] : max_ns;
    }
    if (first < end &&
        (min_ns < block->view.header.time_min_ns || max_ns > block->view.header.time_max_ns))
        return err_set(ERR_CORRUPT, "block: rows %u to %u have times outside of the header's",
                       first, end);
    return ERR_OK;
}

enum err block_read_some_times(struct block *block, uint32_t section, uint32_t first, uint32_t end,
                               int64_t *times_ns)
{
    const struct loaded_section *loaded = section_at(block, section);
    uint32_t runs = loaded->section.runs, start;
    struct reader reader = loaded->times;
    const uint64_t *counts;
    enum err err = block->counted == loaded ? ERR_OK : read_runs(block, loaded, false);

    CHECK(first <= end);
    CHECK(end <= runs);
    if (err != ERR_OK)
        return err;
    CHECK(block->counted == loaded);
    counts = block->scratch + runs;
    column_time_get_some(&reader, counts, runs, loaded->section.rows, first, end, block->scratch,
                         times_ns);
    if (reader.bad || (first == 0 && end == runs && !reader_done(&reader)))
        return err_set(ERR_CORRUPT, "block: bad column of %u times", loaded->section.rows);
    if (first == 0 && end == runs)
        return check_times(block, 0, loaded->section.rows, times_ns);
    if (runs == loaded->section.rows)
        return check_times(block, first, end, times_ns);
    start = (uint32_t)sum_of(counts, 0, first);
    return check_times(block, start, start + (uint32_t)sum_of(counts, first, end), times_ns);
}

enum err block_read_times(struct block *block, uint32_t section, int64_t *times_ns)
{
    return block_read_some_times(block, section, 0, section_at(block, section)->section.runs,
                                 times_ns);
}

enum err block_read_some_values(struct block *block, uint32_t section, uint32_t field,
                                uint32_t first, uint32_t end, uint8_t *present, uint64_t *values,
                                const char **ret_strings)
{
    const struct block_column *loaded = field_at(block, section, field);
    uint32_t rows = block->sections[section].section.rows, count = loaded->field.values;
    struct reader reader = loaded->values;

    CHECK(first <= end);
    CHECK(end <= rows);
    if (count < rows) { /* A value's position depends on all rows before its own. */
        first = 0;
        end = rows;
    }
    if (count == rows)
        memset(present + first, 1, end - first);
    else if (!column_get_presence(&loaded->presence, rows, present))
        return err_set(ERR_CORRUPT, "block: field %.*s: bad presence of %u in %u rows",
                       (int)loaded->field.name.size, loaded->field.name.data, count, rows);
    column_get_some_values(&reader, loaded->field.type, count, first, end < count ? end : count,
                           values, ret_strings);
    if (reader.bad || (first == 0 && end == rows && !reader_done(&reader)))
        return err_set(ERR_CORRUPT, "block: field %.*s: bad column of %u values",
                       (int)loaded->field.name.size, loaded->field.name.data, count);
    column_spread(present, rows, count, values);
    return ERR_OK;
}

enum err block_read_field(struct block *block, uint32_t section, uint32_t field, uint8_t *present,
                          uint64_t *values, const char **ret_strings)
{
    return block_read_some_values(block, section, field, 0,
                                  section_at(block, section)->section.rows, present, values,
                                  ret_strings);
}

enum err block_read_present(struct block *block, uint32_t section, uint32_t field,
                            struct column_present *present)
{
    const struct block_column *loaded = field_at(block, section, field);

    if (!column_get_present(&loaded->presence, block->sections[section].section.rows,
                            loaded->values, loaded->field.type, present))
        return err_set(ERR_CORRUPT, "block: field %.*s: bad column of %u values",
                       (int)loaded->field.name.size, loaded->field.name.data, loaded->field.values);
    return ERR_OK;
}

struct reader block_packed_times(const struct block *block, uint32_t section)
{
    return section_at(block, section)->times;
}

struct reader block_packed_field(const struct block *block, uint32_t section, uint32_t field)
{
    return field_at(block, section, field)->values;
}
