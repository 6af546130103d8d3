#include "client/common/protocol/statement_block.h"

#include <stdlib.h>

#include "storage/base/check.h"

enum { SLOT_BITS = 11 }; /* The table of entries is at most half full. */

/* ---- Encoding ------------------------------------------------------------------------------ */

static void put_nulls(const struct points *points, uint32_t rows, struct bytes *out)
{
    bool has_nulls = points_have_null(points, rows);

    bytes_put_u8(out, (uint8_t)points->type);
    bytes_put_u8(out, has_nulls);
    if (has_nulls)
        bytes_put(out, points->present, rows);
}

static void put_numbers(struct points points, uint32_t rows, struct bytes *out)
{
    uint8_t present[STATEMENT_BLOCK_ROWS_MAX];
    uint8_t *values;

    points.present = memcpy(present, points.present, rows);
    if (points.type == FIELD_FLOAT)
        points_drop_nans(&points, rows);
    put_nulls(&points, rows, out);
    values = bytes_add(out, rows * sizeof *points.bits);
    if (values == NULL)
        return;
    memcpy(values, points.bits, rows * sizeof *points.bits);
    if (!points_have_null(&points, rows))
        return;
    for (uint32_t row = 0; row < rows; row++) { /* The bits of a null are undefined. */
        if (!present[row])
            memset(values + row * sizeof *points.bits, 0, sizeof *points.bits);
    }
}

/* Rows share an entry if they refer to the same range of the text, which needs no comparison. */
static void put_strings(struct points points, uint32_t rows, struct bytes *out)
{
    uint16_t slots[1 << SLOT_BITS] = {0}; /* An entry plus 1, or 0. */
    uint16_t entries[STATEMENT_BLOCK_ROWS_MAX], count = 0;
    uint64_t places[STATEMENT_BLOCK_ROWS_MAX];
    uint32_t ends[STATEMENT_BLOCK_ROWS_MAX], size = 0;
    uint8_t *text;

    for (uint32_t row = 0; row < rows; row++) {
        uint64_t place = points.present[row] ? points.bits[row] : 0;
        uint32_t slot = (uint32_t)(place * UINT64_C(0x9e3779b97f4a7c15) >> (64 - SLOT_BITS));

        while (slots[slot] != 0 && places[slots[slot] - 1] != place)
            slot = (slot + 1) % (1 << SLOT_BITS);
        if (slots[slot] == 0) {
            places[count] = place;
            ends[count] = size += column_string_size(place);
            slots[slot] = ++count;
        }
        entries[row] = (uint16_t)(slots[slot] - 1);
    }
    put_nulls(&points, rows, out);
    bytes_put(out, entries, rows * sizeof *entries);
    bytes_put(out, &count, sizeof count);
    bytes_put(out, ends, count * sizeof *ends);
    text = bytes_add(out, size);
    for (uint32_t i = 0; i < count && text != NULL; i++) {
        uint32_t length = column_string_size(places[i]);

        if (length > 0)
            memcpy(text + ends[i] - length, points.text + column_string_offset(places[i]), length);
    }
}

/* Returns where the text of the item starts. */
static size_t begin_block(enum statement_kind kind, uint32_t rows, struct bytes *out)
{
    CHECK(rows > 0 && rows <= STATEMENT_BLOCK_ROWS_MAX);
    statement_put_item(&(struct statement_item){.kind = kind, .bits = rows}, out);
    return out->size;
}

static void end_block(size_t start, struct bytes *out)
{
    uint32_t size = (uint32_t)(out->size - start);

    if (!out->failed)
        memcpy(out->data + start - sizeof size, &size, sizeof size);
}

void statement_block_put(const int64_t *times_ns, const struct points *values,
                         const uint32_t *terms, uint32_t term_count, uint32_t first, uint32_t rows,
                         struct bytes *out)
{
    size_t start = begin_block(STATEMENT_BLOCK, rows, out);

    bytes_put_u8(out, STATEMENT_TIME);
    bytes_put_u8(out, false);
    bytes_put(out, times_ns + first, rows * sizeof *times_ns);
    for (uint32_t i = 0; i < term_count; i++) {
        struct points points = values[terms[i]];

        points.bits += first;
        points.present += first;
        if (points.type == 0 || memchr(points.present, 1, rows) == NULL)
            bytes_put_u8(out, STATEMENT_NULL);
        else if (points.type == FIELD_STRING)
            put_strings(points, rows, out);
        else
            put_numbers(points, rows, out);
    }
    end_block(start, out);
}

void statement_block_encode(const int64_t *times_ns, const struct points *values,
                            const uint32_t *terms, uint32_t term_count, uint32_t first,
                            uint32_t rows, struct bytes *out)
{
    size_t start = begin_block(STATEMENT_ENCODED, rows, out);
    uint8_t present[STATEMENT_BLOCK_ROWS_MAX];
    char name[] = "";
    /* The encoder only reads the arrays that this column borrows. */
    struct column column = {.name = name,
                            .kind = COLUMN_TIME,
                            .type = FIELD_INT,
                            .present = memset(present, 1, rows),
                            .values = (uint64_t *)(uintptr_t)(times_ns + first)};

    CHECK(term_count < COLUMNS_MAX);
    columns_encode_head(1 + term_count, rows, out);
    columns_encode_column(&column, rows, out);
    column.kind = COLUMN_FIELD;
    for (uint32_t i = 0; i < term_count; i++) {
        const struct points *points = &values[terms[i]];

        column.type = points->type != 0 ? (enum field_type)points->type : FIELD_INT;
        column.values = points->bits + first;
        column.text.data = (uint8_t *)(uintptr_t)points->text;
        if (points->type == 0)
            memset(present, 0, rows);
        else
            memcpy(present, points->present + first, rows);
        if (points->type == FIELD_FLOAT && memchr(present, 1, rows) != NULL)
            points_drop_nans(&(struct points){FIELD_FLOAT, column.values, present, NULL}, rows);
        columns_encode_column(&column, rows, out);
    }
    end_block(start, out);
}

/* ---- Decoding ------------------------------------------------------------------------------ */

static uint32_t end_of(const struct statement_block_column *column, uint32_t entry)
{
    uint32_t end;

    memcpy(&end, column->ends + entry * sizeof end, sizeof end);
    return end;
}

static void get_strings(struct reader *reader, uint32_t rows, struct statement_block_column *column)
{
    uint32_t size = 0;
    bool bad = false;

    column->values = reader_take(reader, rows * sizeof(uint16_t));
    column->entry_count = reader_u16(reader);
    column->ends = reader_take(reader, column->entry_count * sizeof(uint32_t));
    reader->bad |= column->entry_count > rows;
    if (reader->bad)
        return;
    for (uint32_t i = 0; i < column->entry_count; i++) {
        bad |= end_of(column, i) < size;
        size = end_of(column, i);
    }
    for (uint32_t row = 0; row < rows; row++)
        bad |= statement_block_entry(column, row) >= column->entry_count;
    column->text = (const char *)reader_take(reader, size);
    reader->bad |= bad;
}

static struct statement_block_column get_column(struct reader *reader, uint32_t rows)
{
    struct statement_block_column column = {.kind = reader_u8(reader)};

    if (column.kind == STATEMENT_NULL)
        return column;
    reader->bad |= column.kind >= FIELD_TYPE_END && column.kind != STATEMENT_TIME;
    if (reader_bool(reader))
        column.present = reader_take(reader, rows);
    if (column.kind == FIELD_STRING)
        get_strings(reader, rows, &column);
    else
        column.values = reader_take(reader, rows * sizeof(uint64_t));
    return column;
}

void statement_block_fini(struct statement_block *block)
{
    free(block->columns);
    columns_fini(&block->decoded);
    *block = (struct statement_block){0};
}

static enum err get_encoded(const struct statement_item *item, struct statement_block *block)
{
    const struct columns *decoded = &block->decoded;
    enum err err = columns_decode_over(item->text.data, item->text.size, &block->decoded);

    if (err != ERR_OK)
        return err_wrap(err, "INFLUXQL_PART");
    if (decoded->rows != item->bits || decoded->count == 0)
        return err_set(ERR_INVALID, "INFLUXQL_PART: a block of rows cannot be read");
    if (!ARRAY_RESERVE(block->columns, block->capacity, decoded->count))
        return err_set(ERR_NO_MEMORY, "no memory for the columns of a result");
    for (; block->count < decoded->count; block->count++) {
        const struct column *from = &decoded->columns[block->count];
        unsigned kind = from->kind == COLUMN_TIME ? STATEMENT_TIME : (unsigned)from->type;

        block->columns[block->count] = (struct statement_block_column){
            .kind = memchr(from->present, 1, decoded->rows) != NULL ? kind : STATEMENT_NULL,
            .present = memchr(from->present, 0, decoded->rows) != NULL ? from->present : NULL,
            .values = (const uint8_t *)from->values,
            .text = bytes_text(&from->text).data};
    }
    block->rows = decoded->rows;
    return ERR_OK;
}

enum err statement_block_get(const struct statement_item *item, struct statement_block *block)
{
    struct reader reader = reader_on(item->text.data, item->text.size);

    block->rows = block->count = 0;
    reader.bad |= item->bits == 0 || item->bits > STATEMENT_BLOCK_ROWS_MAX || item->text.size == 0;
    if (!reader.bad && item->kind == STATEMENT_ENCODED)
        return get_encoded(item, block);
    while (!reader.bad && reader_left(&reader) > 0 && block->count < STATEMENT_BLOCK_COLUMNS_MAX) {
        if (!ARRAY_GROW(block->columns, block->capacity, block->count, 16))
            return err_set(ERR_NO_MEMORY, "no memory for the columns of a result");
        block->columns[block->count++] = get_column(&reader, (uint32_t)item->bits);
    }
    if (!reader_done(&reader))
        return err_set(ERR_INVALID, "INFLUXQL_PART: a block of rows cannot be read");
    block->rows = (uint32_t)item->bits;
    return ERR_OK;
}

struct statement_item statement_block_cell(const struct statement_block_column *column,
                                           uint32_t row)
{
    uint32_t kind = statement_block_has(column, row) ? column->kind : STATEMENT_NULL;
    struct slice text = {0};
    uint64_t bits = 0;

    if (kind == FIELD_STRING && column->ends == NULL) {
        uint64_t place = statement_block_place(column, row);

        text =
            (struct slice){column->text + column_string_offset(place), column_string_size(place)};
    } else if (kind == FIELD_STRING) {
        uint32_t entry = statement_block_entry(column, row);
        uint32_t start = entry > 0 ? end_of(column, entry - 1) : 0;

        text = (struct slice){column->text + start, end_of(column, entry) - start};
    } else if (kind != STATEMENT_NULL) {
        memcpy(&bits, column->values + row * sizeof bits, sizeof bits);
    }
    return (struct statement_item){.kind = kind, .bits = bits, .text = text};
}
