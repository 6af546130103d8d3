#include "storage/snapshot/section_mask.h"

#include <stdlib.h>
#include <string.h>

#include "storage/base/huge.h"
#include "storage/block/row_set.h"
#include "storage/block/series_selector.h"

struct section_mask {
    const struct tombstone *tombstones; /* Borrowed. */
    struct catalog_deleted *deleted;    /* Borrowed. */
    struct bytes chosen;        /* An array of uint32_t: the tombstones that concern the section. */
    struct huge_scratch memory; /* The memory of all the arrays below. */
    /* For each row: */
    int64_t *times_ns;
    uint64_t *values; /* The values of the field that was decoded last. */
    uint8_t *present;
    uint8_t *marked; /* The result of mark(). */
    uint8_t *hidden;
    /* For each run: */
    uint32_t *ids, *counts;
    /* For each field, how many of its values are hidden. */
    uint32_t *hidden_values;
};

void section_mask_free(struct section_mask *mask)
{
    if (mask == NULL)
        return;
    bytes_fini(&mask->chosen);
    huge_scratch_fini(&mask->memory);
    free(mask);
}

static bool is_masked(const struct section_reader *reader)
{
    return reader->masked == reader->at + 1;
}

/* ---- Tombstones ---------------------------------------------------------------------------- */

/* Whether a tombstone hides this field, or with NULL, whether it hides whole rows. */
static bool is_about(const struct tombstone *tombstone, const struct slice *field)
{
    if (tombstone->fields.size == 0)
        return field == NULL;
    return field != NULL && series_selector_set_has(tombstone->fields, *field);
}

static bool concerns(const struct section_reader *reader, const struct tombstone *tombstone,
                     const struct catalog_deleted *deleted)
{
    const struct section *section = &reader->section;
    bool has_field = is_about(tombstone, NULL);

    if (!tombstone_is_partial(tombstone) || reader->source->clean_index >= tombstone->index ||
        section->time_min_ns > tombstone->last_ns || section->time_max_ns < tombstone->first_ns ||
        !tombstone_has_table(tombstone, section->table_key) ||
        catalog_deleted_spares(deleted, tombstone, section->series_min, section->series_max))
        return false;
    for (uint32_t i = 0; i < section->fields && !has_field; i++)
        has_field = series_selector_set_has(tombstone->fields, section_field(reader, i).name);
    return has_field;
}

static enum err mark_one(const struct section_reader *reader, const struct tombstone *tombstone)
{
    struct section_mask *mask = reader->mask;

    for (uint32_t run = 0, row = 0; run < reader->section.runs; run++) {
        uint32_t id = mask->ids[run], end = row + mask->counts[run];
        bool has = false;
        enum err err = id < reader->series->count
                           ? catalog_deleted_has(mask->deleted, tombstone, id, &has)
                           : err_set(ERR_CORRUPT, "series %u is not in the catalog", id);

        if (err != ERR_OK)
            return err;
        for (row = has ? row : end; row < end; row++) {
            int64_t time_ns = mask->times_ns[row];

            mask->marked[row] |=
                time_ns >= tombstone->first_ns && time_ns <= tombstone->last_ns &&
                (tombstone->rows.size == 0 || row_set_has(tombstone->rows, id, time_ns));
        }
    }
    return ERR_OK;
}

/* Mark the rows in which a field is hidden; with `field` NULL, the rows that are hidden whole. */
static enum err mark(const struct section_reader *reader, const struct slice *field)
{
    struct section_mask *mask = reader->mask;
    struct reader chosen = reader_on(mask->chosen.data, mask->chosen.size);
    enum err err = ERR_OK;

    memset(mask->marked, 0, reader->section.rows);
    while (err == ERR_OK && reader_left(&chosen) > 0) {
        const struct tombstone *tombstone = &mask->tombstones[reader_u32(&chosen)];

        if (is_about(tombstone, field))
            err = mark_one(reader, tombstone);
    }
    return err;
}

/* ---- Masking a section --------------------------------------------------------------------- */

static enum err reserve(struct section_mask *mask, const struct section *section)
{
    size_t rows = section->rows, numbers = 2 * (size_t)section->runs + section->fields;

    if (mask->chosen.failed ||
        !huge_scratch_reserve(&mask->memory,
                              rows * (2 * sizeof(uint64_t) + 3) + numbers * sizeof(uint32_t)))
        return err_set(ERR_NO_MEMORY, "no memory to apply deletes to %zu rows", rows);
    mask->times_ns = mask->memory.bytes;
    mask->values = (uint64_t *)(mask->times_ns + rows);
    mask->ids = (uint32_t *)(mask->values + rows);
    mask->counts = mask->ids + section->runs;
    mask->hidden_values = mask->counts + section->runs;
    mask->present = (uint8_t *)(mask->hidden_values + section->fields);
    mask->marked = mask->present + rows;
    mask->hidden = mask->marked + rows;
    memset(mask->hidden_values, 0, section->fields * sizeof *mask->hidden_values);
    return ERR_OK;
}

/* Count the hidden values of a field, and unhide the rows in which it keeps a value. */
static enum err mask_field(struct section_reader *reader, uint32_t field, bool *all_stay)
{
    struct section_mask *mask = reader->mask;
    struct slice name = section_field(reader, field).name;
    uint32_t rows = reader->section.rows, values = 0;
    const char *strings;
    enum err err = section_values(reader, field, &values);

    if (err == ERR_OK && values > 0)
        err = mark(reader, &name);
    if (err != ERR_OK || values == 0)
        return err;
    if (memchr(mask->marked, 1, rows) == NULL && (values == rows || *all_stay)) {
        *all_stay = true; /* The usual case needs no decoding. */
        return ERR_OK;
    }
    if (values == rows)
        memset(mask->present, 1, rows);
    else
        err = section_read_field(reader, field, mask->present, mask->values, &strings);
    for (uint32_t row = 0; row < rows && err == ERR_OK; row++) {
        if (mask->present[row] && mask->marked[row])
            mask->hidden_values[field]++;
        else if (mask->present[row])
            mask->hidden[row] = 0;
    }
    return err;
}

/* A row is hidden if it keeps no value. All rows therefore start as hidden, and each field unhides
 * those in which it has a value left. */
static enum err mask_section(struct section_reader *reader)
{
    struct section_mask *mask = reader->mask;
    const struct section *section = &reader->section;
    bool all_stay = false;
    enum err err = reserve(mask, section);

    if (err == ERR_OK)
        err = section_read_runs(reader, mask->ids, mask->counts);
    if (err == ERR_OK)
        err = section_read_times(reader, mask->times_ns);
    if (err != ERR_OK)
        return err;
    memset(mask->hidden, 1, section->rows);
    for (uint32_t field = 0; field < section->fields && err == ERR_OK; field++)
        err = mask_field(reader, field, &all_stay);
    if (err == ERR_OK)
        err = mark(reader, NULL);
    for (uint32_t row = 0; row < section->rows && err == ERR_OK; row++)
        mask->hidden[row] = mask->marked[row] || (mask->hidden[row] && !all_stay);
    return err;
}

enum err section_mask_apply(struct section_reader *reader, const struct tombstone *tombstones,
                            uint32_t count, struct catalog_deleted *deleted)
{
    struct section_mask *mask = reader->mask != NULL ? reader->mask : calloc(1, sizeof *mask);
    enum err err;

    if (mask == NULL)
        return err_set(ERR_NO_MEMORY, "no memory to apply deletes");
    reader->mask = mask;
    reader->masked = 0; /* The following reads must return the stored values. */
    mask->tombstones = tombstones;
    mask->deleted = deleted;
    bytes_clear(&mask->chosen);
    for (uint32_t i = 0; i < count; i++)
        if (concerns(reader, &tombstones[i], deleted))
            bytes_put_u32(&mask->chosen, i);
    if (mask->chosen.size == 0 && !mask->chosen.failed)
        return ERR_OK;
    err = mask_section(reader);
    if (err == ERR_OK)
        reader->masked = reader->at + 1;
    return err;
}

/* ---- Reading a masked section -------------------------------------------------------------- */

const uint8_t *section_mask_rows(const struct section_reader *reader)
{
    return is_masked(reader) ? reader->mask->hidden : NULL;
}

uint32_t section_mask_count(const struct section_reader *reader, uint32_t field)
{
    return is_masked(reader) ? reader->mask->hidden_values[field] : 0;
}

enum err section_mask_clear(struct section_reader *reader, uint32_t field, uint32_t first,
                            uint32_t end, uint8_t *present, uint64_t *values)
{
    struct slice name;
    enum err err;

    if (section_mask_count(reader, field) == 0)
        return ERR_OK;
    name = section_field(reader, field).name;
    err = mark(reader, &name);
    for (uint32_t row = first; row < end && err == ERR_OK; row++)
        if (reader->mask->marked[row])
            values[row] = present[row] = 0;
    return err;
}

enum err section_mask_remove(struct section_reader *reader, uint32_t field,
                             struct column_present *present)
{
    struct slice name;
    uint32_t kept = 0;
    enum err err;

    if (section_mask_count(reader, field) == 0)
        return ERR_OK;
    name = section_field(reader, field).name;
    err = mark(reader, &name);
    for (uint32_t i = 0; i < present->count && err == ERR_OK; i++) {
        present->rows[kept] = present->rows[i];
        if (present->values != NULL)
            present->values[kept] = present->values[i];
        kept += !reader->mask->marked[present->rows[i]];
    }
    present->count = kept;
    return err;
}
