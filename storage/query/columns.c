#include "storage/query/columns.h"

#include <stdlib.h>
#include <string.h>

#include "storage/base/check.h"
#include "storage/base/integers.h"
#include "storage/base/key_index.h"
#include "storage/base/shown_name.h"
#include "storage/codec/column.h"
#include "storage/codec/column_string.h"

enum {
    ROWS_FIRST = 64, /* The first capacity. */
    CODEC = 1,       /* The first byte of the encoded form. */
    /* Decoding uses arrays again if they have at most this many cells. */
    REUSED_CELLS_MAX = 1 << 21,
};

/* ---- Lifetime ------------------------------------------------------------------------------ */

static void column_fini(struct column *column)
{
    free(column->name);
    free(column->present);
    free(column->values);
    bytes_fini(&column->text);
}

void columns_fini(struct columns *columns)
{
    for (uint32_t at = 0; at < columns->count; at++)
        column_fini(&columns->columns[at]);
    free(columns->columns);
    *columns = (struct columns){0};
}

void columns_clear(struct columns *columns)
{
    columns->rows = 0;
    for (uint32_t at = 0; at < columns->count; at++) {
        bytes_clear(&columns->columns[at].text);
        columns->columns[at].value_count = 0;
    }
}

const struct column *columns_find(const struct columns *columns, enum column_kind kind,
                                  const char *name)
{
    for (uint32_t i = 0; i < columns->count; i++) {
        if (columns->columns[i].kind == kind && strcmp(columns->columns[i].name, name) == 0)
            return &columns->columns[i];
    }
    return NULL;
}

size_t columns_bytes(const struct columns *columns)
{
    size_t bytes = columns->count * sizeof *columns->columns;

    for (uint32_t at = 0; at < columns->count; at++)
        bytes += columns->capacity * (sizeof(uint64_t) + 1) + strlen(columns->columns[at].name) +
                 1 + columns->columns[at].text.capacity;
    return bytes;
}

/* ---- Building ------------------------------------------------------------------------------ */

static bool is_column(const struct column *column, struct slice name, enum column_kind kind)
{
    return column->kind == kind && strlen(column->name) == name.size &&
           memcmp(column->name, name.data, name.size) == 0;
}

/* Make room for `capacity` rows in one column. If a later column has no memory, this one just keeps
 * the larger arrays. */
static enum err grow_column(struct column *column, uint32_t capacity, bool is_packed)
{
    uint8_t *present = realloc(column->present, capacity);
    uint64_t *values = is_packed ? NULL : realloc(column->values, capacity * sizeof *values);

    if (present != NULL)
        column->present = present;
    if (values != NULL)
        column->values = values;
    if (present == NULL || (values == NULL && !is_packed))
        return err_set(ERR_NO_MEMORY, "column %s: %u rows", column->name, capacity);
    return ERR_OK;
}

static void clear_cells(const struct columns *columns, uint32_t at, uint32_t first, uint32_t count)
{
    if (count == 0)
        return;
    memset(columns->columns[at].present + first, 0, count);
    if (!columns->is_packed)
        memset(columns->columns[at].values + first, 0, count * sizeof(uint64_t));
}

static enum err set_name(struct column *column, struct slice name)
{
    char *copy = realloc(column->name, name.size + 1);

    if (copy == NULL)
        return err_set(ERR_NO_MEMORY, "column name of %zu bytes", name.size);
    column->name = memcpy(copy, name.data, name.size);
    copy[name.size] = '\0';
    return ERR_OK;
}

/* Append a column whose cells are undefined. The name is as it is shown. */
static enum err add_undefined(struct columns *columns, struct slice name, enum column_kind kind,
                              enum field_type type)
{
    struct column *column;
    enum err err;

    if (columns->count == COLUMNS_MAX)
        return err_set(ERR_LIMIT,
                       "more than %d columns in a result: name the fields, or select fewer series",
                       COLUMNS_MAX);
    column = realloc(columns->columns, (columns->count + 1) * sizeof *column);
    if (column == NULL)
        return err_set(ERR_NO_MEMORY, "%u columns", columns->count + 1);
    columns->columns = column;
    column += columns->count;
    *column = (struct column){.kind = kind, .type = type};
    err = set_name(column, name);
    if (err == ERR_OK && columns->capacity > 0)
        err = grow_column(column, columns->capacity, columns->is_packed);
    if (err != ERR_OK)
        column_fini(column);
    columns->count += err == ERR_OK;
    return err;
}

/* The name is as it is shown. The columns before `first` are known to have other names. */
static enum err find_or_add(struct columns *columns, uint32_t first, struct slice name,
                            enum column_kind kind, enum field_type type, uint32_t *ret_at)
{
    enum err err;

    for (uint32_t at = first; at < columns->count; at++) {
        const struct column *column = &columns->columns[at];

        if (!is_column(column, name, kind))
            continue;
        if (column->type != type)
            return err_set(ERR_TYPE_CONFLICT, "column %s is %s and %s", column->name,
                           field_type_name(column->type), field_type_name(type));
        *ret_at = at;
        return ERR_OK;
    }
    err = add_undefined(columns, name, kind, type);
    if (err != ERR_OK)
        return err;
    *ret_at = columns->count - 1;
    clear_cells(columns, *ret_at, 0, columns->rows);
    return ERR_OK;
}

enum err columns_add(struct columns *columns, struct slice name, enum column_kind kind,
                     enum field_type type, uint32_t *ret_at)
{
    char buffer[NAME_SIZE_MAX];

    return find_or_add(columns, columns->count, shown_name(name, buffer), kind, type, ret_at);
}

enum err columns_column(struct columns *columns, struct slice name, enum column_kind kind,
                        enum field_type type, uint32_t *ret_at)
{
    char buffer[NAME_SIZE_MAX];

    return find_or_add(columns, 0, shown_name(name, buffer), kind, type, ret_at);
}

/* Add a name. False: it may have been added before. */
static bool is_new_name(struct columns_names *names, struct slice name)
{
    uint64_t bit = key_hash(name.data, name.size) % (8 * sizeof names->bits);
    bool is_new = (names->bits[bit / 64] >> bit % 64 & 1) == 0;

    names->bits[bit / 64] |= UINT64_C(1) << bit % 64;
    return is_new;
}

enum err columns_column_among(struct columns *columns, struct columns_names *names,
                              struct slice name, enum column_kind kind, enum field_type type,
                              uint32_t *ret_at)
{
    char buffer[NAME_SIZE_MAX];
    struct slice shown = shown_name(name, buffer);

    return find_or_add(columns, is_new_name(names, shown) ? columns->count : 0, shown, kind, type,
                       ret_at);
}

enum err columns_reserve(struct columns *columns, uint32_t more)
{
    uint32_t need = columns->rows + more;
    uint32_t capacity = columns->capacity < ROWS_FIRST ? ROWS_FIRST : columns->capacity;

    if (more > COLUMNS_ROWS_MAX - columns->rows)
        return err_set(ERR_LIMIT, "more than %d rows in a result: use a limit to request fewer",
                       COLUMNS_ROWS_MAX);
    if (need <= columns->capacity)
        return ERR_OK;
    while (capacity < need)
        capacity *= 2;
    for (uint32_t at = 0; at < columns->count; at++) {
        enum err err = grow_column(&columns->columns[at], capacity, columns->is_packed);

        if (err != ERR_OK)
            return err;
    }
    columns->capacity = capacity;
    return ERR_OK;
}

/* Add rows without values. There is room for them. */
static void add_rows(struct columns *columns, uint32_t more)
{
    for (uint32_t at = 0; at < columns->count; at++)
        clear_cells(columns, at, columns->rows, more);
    columns->rows += more;
}

enum err columns_rows(struct columns *columns, uint32_t count)
{
    enum err err = columns_reserve(columns, count);

    if (err == ERR_OK)
        add_rows(columns, count);
    return err;
}

enum err columns_row(struct columns *columns)
{
    return columns_rows(columns, 1);
}

void columns_set(struct columns *columns, uint32_t at, uint64_t bits)
{
    struct column *column = &columns->columns[at];

    CHECK(at < columns->count);
    CHECK(columns->rows > 0);
    column->present[columns->rows - 1] = 1;
    column->values[columns->rows - 1] = bits;
}

enum err columns_set_field(struct columns *columns, const char *name, enum field_type type,
                           uint64_t bits)
{
    uint32_t at = 0;
    enum err err = columns_column(columns, slice_from_text(name), COLUMN_FIELD, type, &at);

    if (err == ERR_OK)
        columns_set(columns, at, bits);
    return err;
}

enum err columns_set_string(struct columns *columns, uint32_t at, const void *data, size_t size)
{
    struct bytes *text;
    size_t offset;

    CHECK(at < columns->count);
    text = &columns->columns[at].text;
    offset = text->size;
    if (size > UINT32_MAX - offset)
        return err_set(ERR_LIMIT, "column %s: more than 4 GiB of text", columns->columns[at].name);
    bytes_put(text, data, size);
    if (text->failed) {
        text->failed = false;
        return err_set(ERR_NO_MEMORY, "column %s: %zu bytes of text", columns->columns[at].name,
                       offset + size);
    }
    columns_set(columns, at, column_string_make((uint32_t)offset, (uint32_t)size));
    return ERR_OK;
}

/* ---- Packed columns ------------------------------------------------------------------------ */

uint64_t *columns_pack(struct column *column, uint32_t count)
{
    uint32_t need = column->value_count + count + 1;

    if (need > column->value_capacity &&
        !ARRAY_RESERVE(column->values, column->value_capacity,
                       max_u32(need, 2 * column->value_capacity + 8))) {
        (void)err_set(ERR_NO_MEMORY, "column %s: %u values", column->name, need);
        return NULL;
    }
    column->value_count += count;
    return column->values + column->value_count - count;
}

enum err columns_unpack(struct columns *columns)
{
    CHECK(columns->is_packed);
    for (uint32_t at = 0; at < columns->count; at++) {
        struct column *column = &columns->columns[at];
        uint32_t count = column->value_count;

        if (columns_pack(column, columns->rows - count) == NULL)
            return ERR_NO_MEMORY;
        column_spread(column->present, columns->rows, count, column->values);
    }
    columns->is_packed = false;
    return ERR_OK;
}

/* ---- Appending ----------------------------------------------------------------------------- */

/* Copy the rows of a column into another one, after its first `rows`. */
static enum err append_column(struct column *into, uint32_t rows, const struct column *from,
                              uint32_t more)
{
    uint32_t offset = (uint32_t)into->text.size;

    if (from->text.size > UINT32_MAX - into->text.size)
        return err_set(ERR_LIMIT, "column %s: more than 4 GiB of text", into->name);
    if (from->text.size > 0)
        bytes_put(&into->text, from->text.data, from->text.size);
    if (into->text.failed) {
        into->text.failed = false;
        return err_set(ERR_NO_MEMORY, "column %s: %zu bytes of text", into->name, from->text.size);
    }
    if (more == 0)
        return ERR_OK;
    memcpy(into->present + rows, from->present, more);
    memcpy(into->values + rows, from->values, more * sizeof *into->values);
    if (from->type == FIELD_STRING)
        for (uint32_t i = rows; i < rows + more; i++)
            if (into->present[i])
                into->values[i] += offset; /* The low half: the sum stays below 4 GiB. */
    return ERR_OK;
}

static struct slice name_of(const struct column *column)
{
    return slice_from_text(column->name);
}

/* Where a search for this column has to start: at its first namesake, or at the end. */
static uint32_t search_start(const struct columns *columns, const struct key_index *index,
                             const struct column *column)
{
    uint64_t hash = key_hash(column->name, strlen(column->name));
    uint32_t first = columns->count, probes = 0;

    for (uint32_t at; (at = key_index_next(index, hash, &probes)) != KEY_INDEX_NONE;)
        first = min_u32(first, at);
    return first;
}

/* Find or add each column of `from`. They usually have the same positions, and need no index. */
static enum err match_columns(struct columns *into, const struct columns *from, uint32_t *places)
{
    struct key_index index = {0};
    enum err err = ERR_OK;

    for (uint32_t i = 0; i < from->count && err == ERR_OK; i++) {
        const struct column *column = &from->columns[i];
        bool is_same =
            i < into->count && is_column(&into->columns[i], name_of(column), column->kind);

        if (!is_same)
            err = key_index_reserve(&index, into->count - index.used);
        while (!is_same && err == ERR_OK && index.used < into->count) {
            struct slice name = name_of(&into->columns[index.used]);

            key_index_add(&index, key_hash(name.data, name.size), index.used);
        }
        if (err == ERR_OK)
            err = find_or_add(into, is_same ? i : search_start(into, &index, column),
                              name_of(column), column->kind, column->type, &places[i]);
    }
    key_index_fini(&index);
    return err;
}

enum err columns_append(struct columns *into, const struct columns *from)
{
    uint32_t rows = into->rows, places[COLUMNS_MAX];
    enum err err = columns_reserve(into, from->rows);

    CHECK(from->count <= COLUMNS_MAX);
    CHECK(!into->is_packed && !from->is_packed);
    if (err == ERR_OK)
        err = match_columns(into, from, places);
    if (err != ERR_OK)
        return err;
    add_rows(into, from->rows);
    for (uint32_t i = 0; i < from->count && err == ERR_OK; i++)
        err = append_column(&into->columns[places[i]], rows, &from->columns[i], from->rows);
    if (err != ERR_OK)
        into->rows = rows; /* As before the call, except for new columns without values. */
    return err;
}

/* ---- Bytes --------------------------------------------------------------------------------- */

/* Set the bits of the rows that have a value, and copy those values unless `values` is NULL.
 * Returns their number. */
static uint32_t list_present(const struct column *column, uint32_t rows, uint64_t *values,
                             uint64_t *bitmap)
{
    const uint8_t *present = column->present;
    uint32_t count = 0;

    memset(bitmap, 0, column_words(rows) * sizeof *bitmap);
    for (uint32_t first = 0; first < rows; first += 8) {
        uint64_t eight = 1;

        if (rows - first >= 8)
            memcpy(&eight, present + first, 8);
        for (uint32_t row = first; eight != 0 && row < first + 8 && row < rows; row++) {
            bitmap[row / 64] |= (uint64_t)(present[row] != 0) << row % 64;
            if (values != NULL)
                values[count] = column->values[row];
            count += present[row] != 0;
        }
    }
    return count;
}

/* Append values as a piece. Its size precedes them, so they are moved once it is known. */
static void put_piece(const struct column *column, const uint64_t *values, uint32_t count,
                      struct bytes *out)
{
    size_t start = out->size, size, head_size;
    uint8_t head[10];

    if (column->type == FIELD_STRING) {
        bytes_put_u8(out, COLUMN_CODEC_PLAIN);
        column_string_put_repeating(values, count, (const char *)column->text.data, out);
    } else {
        column_put_values(column->type, values, count, NULL, out);
    }
    size = out->size - start;
    bytes_put_varint(out, size);
    if (out->failed)
        return;
    head_size = out->size - start - size;
    memcpy(head, out->data + start + size, head_size);
    memmove(out->data + start + head_size, out->data + start, size);
    memcpy(out->data + start, head, head_size);
}

static void encode_column(const struct column *column, uint32_t rows, bool is_packed,
                          struct bytes *out)
{
    bool has_nulls = rows > 0 && memchr(column->present, 0, rows) != NULL;
    size_t words = column_words(rows);
    uint64_t *bitmap = has_nulls ? malloc((words + (is_packed ? 0 : rows)) * sizeof *bitmap) : NULL;
    uint64_t *listed = bitmap != NULL && !is_packed ? bitmap + words : NULL;
    uint32_t count = bitmap != NULL ? list_present(column, rows, listed, bitmap) : rows;

    CHECK(!is_packed || bitmap == NULL || count == column->value_count);
    out->failed |= has_nulls && bitmap == NULL;
    bytes_put_string(out, column->name, strlen(column->name));
    bytes_put_u8(out, (uint8_t)column->kind);
    bytes_put_u8(out, (uint8_t)column->type);
    bytes_put_varint(out, count);
    if (count > 0 && !out->failed) {
        column_put_presence(bitmap, rows, count, out);
        put_piece(column, listed != NULL ? listed : column->values, count, out);
    }
    free(bitmap);
}

void columns_encode_head(uint32_t count, uint32_t rows, struct bytes *out)
{
    bytes_put_u8(out, CODEC);
    bytes_put_varint(out, count);
    bytes_put_varint(out, rows);
}

void columns_encode_column(const struct column *column, uint32_t rows, struct bytes *out)
{
    encode_column(column, rows, false, out);
}

void columns_encode(const struct columns *columns, struct bytes *out)
{
    columns_encode_head(columns->count, columns->rows, out);
    for (uint32_t at = 0; at < columns->count && !out->failed; at++)
        encode_column(&columns->columns[at], columns->rows, columns->is_packed, out);
}

/* Whether the type fits the kind, and the name can be a C string. */
static bool is_sound(struct slice name, uint8_t kind, uint8_t type)
{
    if (memchr(name.data, '\0', name.size) != NULL)
        return false;
    if (kind == COLUMN_TIME)
        return type == FIELD_INT;
    if (kind == COLUMN_TAG)
        return type == FIELD_STRING;
    return kind == COLUMN_FIELD && type > 0 && type < FIELD_TYPE_END;
}

static enum err decode_values(struct reader *reader, struct column *column, uint32_t rows,
                              uint32_t count)
{
    struct column_presence presence;
    struct reader piece;
    const char *text;
    const char *data;
    size_t size;

    column_find_presence(reader, rows, &presence);
    data = reader_string(reader, SIZE_MAX, &size);
    if (reader->bad || presence.values != count ||
        !column_get_presence(&presence, rows, column->present))
        return err_set(ERR_INVALID, "result: column %s: bad presence", column->name);
    piece = reader_on(data, size);
    column_get_values(&piece, column->type, count, column->values, &text);
    if (!reader_done(&piece))
        return err_set(ERR_INVALID, "result: column %s: bad values", column->name);
    column_spread(column->present, rows, count, column->values);
    if (text != NULL) {
        /* Strings are offsets from `text`, and all end before the end of the piece. */
        bytes_put(&column->text, text, (size_t)(data + size - text));
        if (column->text.failed)
            return err_set(ERR_NO_MEMORY, "result: column %s: %zu bytes", column->name, size);
    }
    return ERR_OK;
}

/* Decode column `at`, which replaces an earlier one or is the next to add. */
static enum err decode_column(struct reader *reader, struct columns_names *names,
                              struct columns *columns, uint32_t at)
{
    struct slice name = reader_slice(reader, NAME_SIZE_MAX);
    uint8_t kind = reader_u8(reader), type = reader_u8(reader);
    uint64_t count = reader_varint(reader);
    struct column *column;
    enum err err;

    if (reader->bad || !is_sound(name, kind, type) || count > columns->rows)
        return err_set(ERR_INVALID, "result: bad column %u", at);
    for (uint32_t i = name.size == 0 || is_new_name(names, name) ? at : 0; i < at; i++) {
        if (is_column(&columns->columns[i], name, (enum column_kind)kind))
            return err_set(ERR_INVALID, "result: column %s twice", columns->columns[i].name);
    }
    err = at < columns->count ? set_name(&columns->columns[at], name)
                              : add_undefined(columns, name, COLUMN_FIELD, FIELD_INT);
    if (err != ERR_OK)
        return err;
    column = &columns->columns[at];
    column->kind = (enum column_kind)kind;
    column->type = (enum field_type)type;
    bytes_clear(&column->text);
    if (count > 0)
        return decode_values(reader, column, columns->rows, (uint32_t)count);
    clear_cells(columns, at, 0, columns->rows);
    return ERR_OK;
}

static void prepare_decoding(struct columns *columns, uint32_t count, uint32_t rows)
{
    if (rows > columns->capacity || (uint64_t)count * columns->capacity > REUSED_CELLS_MAX) {
        /* Consecutive batches differ a little in size, so one that has grown leaves space. */
        uint32_t spare = columns->count > 0 ? rows / 8 : 0;

        columns_fini(columns);
        columns->capacity = rows + spare;
    }
    while (columns->count > count)
        column_fini(&columns->columns[--columns->count]);
    columns->rows = rows;
}

enum err columns_decode_over(const void *bytes, size_t size, struct columns *columns)
{
    struct reader reader = reader_on(bytes, size);
    struct columns_names names = {0};
    uint8_t codec = reader_u8(&reader);
    uint64_t count = reader_varint(&reader);
    uint64_t rows = reader_varint(&reader);
    enum err err = ERR_OK;

    CHECK(!columns->is_packed);
    if (reader.bad || codec != CODEC || count > COLUMNS_MAX || rows > COLUMNS_ROWS_MAX ||
        count * rows > COLUMNS_CELLS_MAX)
        err = err_set(ERR_INVALID,
                      "result: codec %u, %llu columns of %llu rows in %zu bytes: at most %d cells",
                      codec, (unsigned long long)count, (unsigned long long)rows, size,
                      COLUMNS_CELLS_MAX);
    else
        prepare_decoding(columns, (uint32_t)count, (uint32_t)rows);
    for (uint32_t at = 0; at < count && err == ERR_OK; at++)
        err = decode_column(&reader, &names, columns, at);
    if (err == ERR_OK && !reader_done(&reader))
        err = err_set(ERR_INVALID, "result: %zu bytes left over", reader_left(&reader));
    if (err != ERR_OK)
        columns_fini(columns);
    return err;
}

enum err columns_decode(const void *bytes, size_t size, struct columns *ret_columns)
{
    struct columns columns = {0};
    enum err err = columns_decode_over(bytes, size, &columns);

    if (err == ERR_OK)
        *ret_columns = columns;
    return err;
}
