#include "storage/scan/scan_store.h"

#include <stdlib.h>

#include "storage/base/integers.h"
#include "storage/codec/column_string.h"

enum { ROWS_FIRST = 16 };

/* The arrays are NULL until the field occurs. */
struct scan_store_field {
    uint8_t *present; /* Owned. */
    uint64_t *bits;   /* Owned. */
    uint32_t rows;    /* The rows that are initialized. All later ones are null. */
    bool has_strings;
    struct bytes text;
};

static enum err no_memory(void)
{
    return err_set(ERR_NO_MEMORY, "scan: no memory for a slice of rows");
}

static void field_fini(struct scan_store_field *field)
{
    free(field->present);
    free(field->bits);
    bytes_fini(&field->text);
}

void scan_store_fini(struct scan_store *store)
{
    for (uint32_t i = 0; i < store->field_count; i++)
        field_fini(&store->fields[i]);
    free(store->fields);
    free(store->ticks);
    free(store->ranks);
    free(store->text_sizes);
    *store = (struct scan_store){0};
}

/* ---- Appending ----------------------------------------------------------------------------- */

/* `array` is the address of a pointer. */
static bool resize(void *array, uint32_t count, size_t size)
{
    uint32_t capacity = 0;

    return array_enlarge(array, &capacity, count, size, false);
}

static bool resize_field(struct scan_store_field *field, uint32_t capacity)
{
    return resize(&field->present, capacity, 1) &&
           resize(&field->bits, capacity, sizeof *field->bits);
}

static bool grow(struct scan_store *store, uint32_t rows)
{
    uint32_t capacity = max_u32(max_u32(rows, 2 * store->capacity), ROWS_FIRST);
    bool grown = resize(&store->ticks, capacity, sizeof *store->ticks) &&
                 resize(&store->ranks, capacity, sizeof *store->ranks) &&
                 resize(&store->text_sizes, capacity, sizeof *store->text_sizes);

    for (uint32_t i = 0; i < store->field_count && grown; i++)
        grown = store->fields[i].bits == NULL || resize_field(&store->fields[i], capacity);
    store->capacity = capacity;
    return grown;
}

enum err scan_store_reserve(struct scan_store *store, uint32_t more)
{
    return store->rows + more <= store->capacity || grow(store, store->rows + more) ? ERR_OK
                                                                                    : no_memory();
}

/* Initialize the rows that were appended without this field. */
static void fill_nulls(const struct scan_store *store, struct scan_store_field *field)
{
    if (field->rows == store->rows)
        return;
    memset(field->present + field->rows, 0, store->rows - field->rows);
    memset(field->bits + field->rows, 0, (store->rows - field->rows) * sizeof *field->bits);
    field->rows = store->rows;
}

/* Returns NULL if there is no memory. */
static struct scan_store_field *find_field(struct scan_store *store, uint32_t column)
{
    struct scan_store_field *field;

    if (column >= store->field_count &&
        !ARRAY_RESERVE_ZEROED(store->fields, store->field_count, 2 * column + 1))
        return NULL;
    field = &store->fields[column];
    if (field->bits == NULL && !resize_field(field, store->capacity))
        return NULL;
    fill_nulls(store, field);
    return field;
}

/* The places of the last string that was copied. A zeroed struct is valid. */
struct last_copy {
    uint64_t from, to;
};

/* A decoded column has each different string once, so a state that repeats is copied only once. */
static inline uint64_t copy_string(struct bytes *into, const void *text, uint64_t place,
                                   struct last_copy *last)
{
    uint32_t size = column_string_size(place);

    if (place == last->from)
        return last->to;
    *last = (struct last_copy){place, column_string_make((uint32_t)into->size, size)};
    if (size > 0)
        bytes_put(into, (const char *)text + column_string_offset(place), size);
    return last->to;
}

static void append_strings(struct scan_store *store, struct scan_store_field *field,
                           const char *text, uint32_t rows)
{
    struct last_copy last = {0};

    for (uint32_t row = store->rows; row < store->rows + rows; row++) {
        uint64_t place = field->present[row] ? field->bits[row] : 0;

        field->bits[row] = copy_string(&field->text, text, place, &last);
        store->text_sizes[row] += column_string_size(place);
        store->text_bytes += column_string_size(place);
    }
    field->has_strings = true;
}

enum err scan_store_append(struct scan_store *store, const struct scan_chunk *chunk, uint32_t start,
                           uint32_t rows)
{
    uint32_t first = store->rows;
    enum err err = scan_store_reserve(store, rows);

    if (err != ERR_OK)
        return err;
    memset(store->text_sizes + first, 0, rows * sizeof *store->text_sizes);
    for (uint32_t i = 0; i < chunk->field_count; i++) {
        const struct scan_values *values = &chunk->fields[i];
        struct scan_store_field *field = find_field(store, values->column);

        if (field == NULL)
            return no_memory();
        memcpy(field->present + first, values->present + start, rows);
        memcpy(field->bits + first, values->bits + start, rows * sizeof *field->bits);
        field->rows += rows;
        if (values->text != NULL)
            append_strings(store, field, values->text, rows);
        if (field->text.failed)
            return no_memory();
    }
    store->rows += rows;
    return ERR_OK;
}

/* ---- Gathering ----------------------------------------------------------------------------- */

bool scan_store_has(const struct scan_store *store, uint32_t column)
{
    const struct scan_store_field *field =
        column < store->field_count ? &store->fields[column] : NULL;

    return field != NULL && field->bits != NULL && memchr(field->present, 1, field->rows) != NULL;
}

uint32_t scan_store_first(const struct scan_store *store, uint32_t column, const uint32_t *order,
                          uint32_t count)
{
    for (uint32_t i = scan_store_has(store, column) ? 0 : count; i < count; i++) {
        const struct scan_store_field *field = &store->fields[column];

        if (order[i] < field->rows && field->present[order[i]])
            return i;
    }
    return count;
}

enum err scan_store_gather(struct scan_store *store, uint32_t column, const uint32_t *order,
                           uint32_t count, struct column *into)
{
    struct scan_store_field *field = column < store->field_count ? &store->fields[column] : NULL;
    uint8_t *restrict present = into->present;
    uint64_t *restrict values = into->values;
    const uint8_t *from_present;
    const uint64_t *from_bits;
    struct last_copy last = {0};

    if (field == NULL || field->bits == NULL)
        return ERR_OK;
    fill_nulls(store, field);
    from_present = field->present;
    from_bits = field->bits;
    /* The order jumps between series, which the CPU does not foresee. */
    for (uint32_t row = 0; row < store->rows && count > store->rows / 4; row += 8)
        __builtin_prefetch(from_bits + row, 0, 2);
    if (memchr(from_present, 0, store->rows) == NULL) {
        memset(present, 1, count);
        for (uint32_t i = 0; i < count; i++)
            values[i] = from_bits[order[i]];
    } else {
        for (uint32_t i = 0; i < count; i++) {
            present[i] |= from_present[order[i]];
            values[i] = from_present[order[i]] ? from_bits[order[i]] : values[i];
        }
    }
    for (uint32_t i = 0; i < count && field->has_strings; i++) {
        if (from_present[order[i]])
            values[i] = copy_string(&into->text, field->text.data, values[i], &last);
    }
    return into->text.failed ? no_memory() : ERR_OK;
}

static enum err compact_field(struct scan_store *store, uint32_t column, const uint32_t *order,
                              uint32_t count)
{
    struct scan_store_field *field = &store->fields[column];
    struct column kept = {.present = calloc(store->capacity, 1),
                          .values = calloc(store->capacity, sizeof(uint64_t))};
    enum err err = kept.present != NULL && kept.values != NULL
                       ? scan_store_gather(store, column, order, count, &kept)
                       : no_memory();

    field_fini(field);
    *field =
        (struct scan_store_field){kept.present, kept.values, count, field->has_strings, kept.text};
    store->text_bytes += kept.text.size;
    return err;
}

enum err scan_store_compact(struct scan_store *store, const uint32_t *order, uint32_t count)
{
    struct scan_store kept = {0};
    enum err err = grow(&kept, store->capacity) ? ERR_OK : no_memory();

    store->text_bytes = 0;
    for (uint32_t i = 0; i < store->field_count && err == ERR_OK; i++) {
        if (store->fields[i].bits != NULL)
            err = compact_field(store, i, order, count);
    }
    for (uint32_t i = 0; i < count && err == ERR_OK; i++) {
        kept.ticks[i] = store->ticks[order[i]];
        kept.ranks[i] = store->ranks[order[i]];
        kept.text_sizes[i] = store->text_sizes[order[i]];
    }
    kept.rows = count;
    kept.text_bytes = store->text_bytes;
    kept.fields = store->fields;
    kept.field_count = store->field_count;
    store->fields = NULL;
    store->field_count = 0;
    scan_store_fini(store);
    *store = kept;
    return err;
}
