/*
 * cursor_rows.c - the results of statements as parts of the type struct millrace_result.
 *
 *     cursor --items--> cells of one row --> part --> millrace_result_get()
 *
 * A part has the columns of an Arrow stream (arrow_shape.h), and mostly their types. But where a
 * stream would fail, because a value does not fit the type of its column, the value keeps its own.
 * A column of a part has one type, so the part ends before a row that needs another. That is why a
 * row is collected before it is added.
 *
 * Memory   The items of cursor_result.h, one row and one part.
 * Thread   The one that uses the client.
 */
#include <stdlib.h>

#include "client/lib/arrow/cursor_result.h"
#include "client/lib/result.h"
#include "storage/base/integers.h"

enum { PART_CELLS = 65536, PART_TEXT_BYTES = 1 << 20 }; /* A part ends at either size. */
enum { FIRST_ROWS = 16 }; /* The first capacity of a part, which grows with its rows. */

struct row_cell {
    unsigned type;  /* An enum field_type, or 0 for null. */
    uint64_t bits;  /* For a string, its size. */
    size_t text_at; /* Where a string is in cursor_rows.text. */
    bool is_typed;  /* The part's column has a value, so its type cannot change. */
};

struct cursor_rows {
    uint32_t result; /* The value of cursor->results for the result that `shape` describes. */
    struct arrow_shape shape;
    struct row_cell *cells; /* Owned: one for each column. Tags stay for the whole series. */
    struct bytes text;      /* The strings of the series' tags, and then those of the row. */
    size_t tags_size;
    bool has_row; /* The cells are a whole row that the part does not have yet. */
    struct millrace_result part;
    uint32_t part_rows_max;
    uint32_t order_capacity; /* That of part.rows. */
    size_t part_text_size;
};

static enum err no_part_memory(void)
{
    return err_set(ERR_NO_MEMORY, "no memory for the rows of a result");
}

static void end_result(struct cursor_rows *rows)
{
    arrow_shape_fini(&rows->shape);
    free(rows->cells);
    bytes_fini(&rows->text);
    result_fini(&rows->part);
    *rows = (struct cursor_rows){0};
}

void cursor_rows_free(struct cursor_rows *rows)
{
    if (rows != NULL)
        end_result(rows);
    free(rows);
}

/* ---- Parts ----------------------------------------------------------------------------------- */

static enum field_type type_of_kind(unsigned kind)
{
    return kind == STATEMENT_TIME  ? FIELD_INT
           : kind == STATEMENT_TAG ? FIELD_STRING
                                   : (enum field_type)kind;
}

/* A shape may have more columns than columns_column() allows, and their titles are distinct. */
static enum err make_part(struct cursor_rows *rows)
{
    struct millrace_result *part = &rows->part;
    uint32_t count = rows->shape.count, capacity;

    rows->part_rows_max = PART_CELLS / (count + 1);
    rows->order_capacity = capacity = min_u32(rows->part_rows_max, FIRST_ROWS);
    rows->cells = calloc(count + 1, sizeof *rows->cells);
    part->columns.columns = calloc(count + 1, sizeof *part->columns.columns);
    part->order = malloc((count + 1) * sizeof *part->order);
    part->rows = malloc(capacity * sizeof *part->rows);
    if (!rows->cells || !part->columns.columns || !part->order || !part->rows)
        return no_part_memory();
    part->columns.capacity = capacity;
    for (uint32_t i = 0; i < count; i++) {
        const struct arrow_shape_column *from = &rows->shape.columns[i];
        struct column *column = &part->columns.columns[part->columns.count++];

        part->order[i] = i;
        column->kind = from->data.kind == STATEMENT_TIME ? COLUMN_TIME
                       : from->is_tag                    ? COLUMN_TAG
                                                         : COLUMN_FIELD;
        column->name = strdup(from->title);
        column->present = malloc(capacity);
        column->values = malloc(capacity * sizeof *column->values);
        if (column->name == NULL || column->present == NULL || column->values == NULL)
            return no_part_memory();
    }
    return ERR_OK;
}

static void clear_part(struct cursor_rows *rows)
{
    columns_clear(&rows->part.columns);
    rows->part_text_size = rows->part.row_count = 0;
    for (uint32_t i = 0; i < rows->shape.count; i++) {
        rows->part.columns.columns[i].type = type_of_kind(rows->shape.columns[i].data.kind);
        rows->cells[i].is_typed = false;
    }
}

static bool fits_part(const struct cursor_rows *rows)
{
    const struct columns *part = &rows->part.columns;

    for (uint32_t i = 0; i < part->count; i++) {
        const struct row_cell *cell = &rows->cells[i];

        if (cell->type != 0 && cell->is_typed && cell->type != part->columns[i].type)
            return false;
    }
    return part->rows < rows->part_rows_max && rows->part_text_size < PART_TEXT_BYTES;
}

static enum err add_row(struct cursor_rows *rows)
{
    struct columns *part = &rows->part.columns;
    enum err err;

    if (!ARRAY_RESERVE(rows->part.rows, rows->order_capacity, rows->part.row_count + 1))
        return no_part_memory();
    err = columns_row(part);
    for (uint32_t i = 0; i < part->count && err == ERR_OK; i++) {
        struct row_cell *cell = &rows->cells[i];

        if (cell->type == 0)
            continue;
        part->columns[i].type = (enum field_type)cell->type;
        cell->is_typed = true;
        if (cell->type != FIELD_STRING) {
            columns_set(part, i, cell->bits);
            continue;
        }
        /* Programs may use a string with %s, so a NUL follows it. */
        err = columns_set_string(part, i, rows->text.data + cell->text_at, (size_t)cell->bits);
        bytes_put_u8(&part->columns[i].text, '\0');
        err = part->columns[i].text.failed ? no_part_memory() : err;
        rows->part_text_size += (size_t)cell->bits + 1;
    }
    rows->part.rows[rows->part.row_count] = rows->part.row_count;
    rows->part.row_count++;
    rows->text.size = rows->tags_size;
    rows->has_row = false;
    return err;
}

/* ---- Items ----------------------------------------------------------------------------------- */

static void keep_cell(struct cursor_rows *rows, const struct arrow_shape_column *column,
                      const struct statement_item *item)
{
    struct row_cell *cell = &rows->cells[column - rows->shape.columns];

    cell->bits = item->bits;
    if (item->kind == FIELD_STRING) {
        cell->type = column->is_tag && item->text.size == 0 ? 0 : FIELD_STRING;
        cell->bits = item->text.size;
        cell->text_at = rows->text.size;
        bytes_put(&rows->text, item->text.data, item->text.size);
        bytes_put_u8(&rows->text, '\0'); /* So the buffer exists even for an empty string. */
    } else if (cursor_result_convert(item, column->data.kind, false, &cell->bits)) {
        cell->type = column->data.kind;
    } else {
        cell->type = type_of_kind(item->kind);
    }
}

static enum err keep_item(struct cursor_rows *rows, struct millrace_cursor *cursor,
                          const struct statement_item *item)
{
    struct arrow_shape_column *column;
    enum err err = arrow_shape_take(&rows->shape, item, &column);

    if (err != ERR_OK)
        return err;
    if (item->kind == STATEMENT_SERIES) {
        for (uint32_t i = 0; i < rows->shape.count; i++)
            rows->cells[i].type = 0;
        rows->text.size = rows->tags_size = 0;
    }
    if (item->kind <= STATEMENT_TIME) {
        keep_cell(rows, column, item);
        rows->has_row = rows->shape.cell == 0;
    } else if (column != NULL && item->kind != STATEMENT_COLUMN) {
        keep_cell(rows, column,
                  &(struct statement_item){.kind = FIELD_STRING,
                                           .text = item->kind == STATEMENT_TAG ? item->text
                                                                               : item->name});
        rows->tags_size = rows->text.size;
    }
    return rows->text.failed ? no_part_memory() : cursor_result_take(cursor, item);
}

static enum err fill_part(struct cursor_rows *rows, struct millrace_cursor *cursor)
{
    struct statement_item item;
    enum err err = ERR_OK;

    clear_part(rows);
    while (err == ERR_OK && cursor->in_result && (!rows->has_row || fits_part(rows))) {
        if (rows->has_row)
            err = add_row(rows);
        else if ((err = cursor_next(cursor, &item)) == ERR_OK)
            err = keep_item(rows, cursor, &item);
    }
    if (err == ERR_END)
        return err_set(ERR_INVALID, "INFLUXQL_PART: the response ends inside a result");
    return err;
}

/* ---- The public calls ------------------------------------------------------------------------ */

static enum err next_part(struct millrace_cursor *cursor)
{
    struct cursor_rows *rows = cursor->rows;
    enum err err = ERR_OK;

    if (cursor->failed.code != ERR_OK)
        return err_restore(&cursor->failed);
    if (rows == NULL && (rows = cursor->rows = calloc(1, sizeof *rows)) == NULL)
        return no_part_memory();
    if (!cursor->in_result || rows->result != cursor->results) {
        end_result(rows);
        rows->shape.allows_mixed = true;
        err = cursor_result_begin(cursor, &rows->shape);
        rows->result = cursor->results;
        if (err == ERR_OK)
            err = make_part(rows);
    }
    return err == ERR_OK ? fill_part(rows, cursor) : err;
}

enum millrace_code millrace_cursor_next(struct millrace_cursor *cursor,
                                        const struct millrace_result **ret_part)
{
    enum err err = next_part(cursor);

    if (err == ERR_OK)
        *ret_part = &cursor->rows->part;
    if (err == ERR_OK || err == ERR_END)
        return (enum millrace_code)err;
    err = cursor_fail(cursor, err);
    client_error_set(cursor->error); /* Other calls of the client may have failed since. */
    return (enum millrace_code)err;
}

size_t millrace_cursor_statement(const struct millrace_cursor *cursor)
{
    return cursor->results > 0 ? cursor->results - 1 : 0;
}
