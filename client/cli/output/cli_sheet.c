#include "client/cli/output/cli_sheet.h"

#include <stdlib.h>
#include <string.h>

enum { PRINT_SIZE = 1 << 20, PLOT_SIZE_MAX = 256 << 20, CELL_SIZE = 9 };

static bool is_format(const struct cli_sheet *sheet, const char *format)
{
    return strcmp(sheet->format, format) == 0;
}

static uint32_t column_of(const struct cli_sheet *sheet, uint32_t cell)
{
    return cell < sheet->times ? cell : cell + sheet->tags;
}

static enum err no_memory(void)
{
    return err_set(ERR_NO_MEMORY, "no memory for the answer");
}

/* ---- Printing ------------------------------------------------------------------------------ */

static enum err print_rows(struct cli_sheet *sheet, bool last)
{
    struct millrace_result view = {.columns = sheet->rows};
    enum err err;

    view.columns.rows -= sheet->cells > 0;
    err = is_format(sheet, "plot") ? result_order(&view, NULL, 0, 0) : result_keep(&view, NULL, 0);
    for (uint32_t i = 0; err == ERR_OK && i < view.columns.count; i++)
        view.order[i] = i;
    if (err == ERR_OK && !sheet->run.begun && !cli_print_name_columns(&view))
        err = no_memory();
    if (err == ERR_OK) {
        if (sheet->printed && !sheet->run.begun && !is_format(sheet, "json"))
            fputc('\n', sheet->out);
        sheet->run.more = !last;
        sheet->run.verbatim = sheet->verbatim;
        sheet->run.colours = sheet->plot.colours;
        sheet->plot.table = sheet->table;
        if (is_format(sheet, "plot"))
            cli_plot(sheet->out, &view, &sheet->plot);
        else if (!cli_print_result(sheet->out, sheet->format, &view, &sheet->run))
            err = no_memory();
    }
    free(view.rows);
    free(view.order);
    if (sheet->cells == 0) {
        columns_clear(&sheet->rows);
        memset(sheet->typed, 0, sizeof sheet->typed);
        sheet->rows_size = 0;
        return err;
    }
    /* The incomplete row becomes the first. */
    for (uint32_t i = 0; i < sheet->rows.count; i++) {
        struct column *column = &sheet->rows.columns[i];

        sheet->typed[i] = i < column_of(sheet, sheet->cells) && column->present[view.columns.rows];
        column->present[0] = sheet->typed[i];
        column->values[0] = sheet->typed[i] ? column->values[view.columns.rows] : 0;
    }
    sheet->rows.rows = 1;
    return err;
}

static enum err end_table(struct cli_sheet *sheet)
{
    enum err err = print_rows(sheet, true);

    columns_fini(&sheet->rows);
    bytes_clear(&sheet->shape);
    sheet->run = (struct cli_print_run){0};
    sheet->printed = true;
    return err;
}

/* ---- The head of a series ------------------------------------------------------------------ */

/* Two columns may have the same name, so each is created under a unique name, and then renamed. */
static enum err add_column(struct columns *rows, struct slice name, enum column_kind kind)
{
    uint32_t count = rows->count, at = 0;
    char *own = strndup(name.data, name.size), unused[16];
    enum err err = own != NULL ? ERR_OK : no_memory();

    for (unsigned i = 0; err == ERR_OK && rows->count == count; i++) {
        (void)snprintf(unused, sizeof unused, "%u", i);
        err = columns_column(rows, (struct slice){unused, strlen(unused)}, kind,
                             kind == COLUMN_TAG ? FIELD_STRING : FIELD_INT, &at);
    }
    if (err != ERR_OK) {
        free(own);
        return err;
    }
    free(rows->columns[at].name);
    rows->columns[at].name = own;
    return ERR_OK;
}

static struct slice first_name(const struct bytes *head, uint32_t kind)
{
    struct reader reader = reader_on(head->data, head->size);
    struct statement_item item;

    while (statement_get_item(&reader, &item) == ERR_OK) {
        if (item.kind == kind)
            return item.name;
    }
    return (struct slice){"", 0};
}

static enum err add_columns(struct cli_sheet *sheet)
{
    struct reader reader = reader_on(sheet->shape.data, sheet->shape.size);
    struct statement_item item;
    uint32_t seen = 0;
    enum err err = ERR_OK;

    if (sheet->times > 0)
        err = add_column(&sheet->rows, first_name(&sheet->shape, STATEMENT_COLUMN), COLUMN_TIME);
    while (err == ERR_OK && statement_get_item(&reader, &item) == ERR_OK) {
        if (item.kind == STATEMENT_TAG)
            err = add_column(&sheet->rows, item.name, COLUMN_TAG);
        else if (item.kind == STATEMENT_COLUMN && seen++ >= sheet->times)
            err = add_column(&sheet->rows, item.name, COLUMN_FIELD);
    }
    return err;
}

/* Split the head into the values of its tags and its shape, which the series of one table share. */
static enum err read_head(struct cli_sheet *sheet, struct bytes *shape)
{
    struct reader reader = reader_on(sheet->head.data, sheet->head.size);
    struct slice first = first_name(&sheet->head, STATEMENT_COLUMN);
    struct statement_item item;
    bool in_columns = false;

    sheet->tags = 0;
    while (statement_get_item(&reader, &item) == ERR_OK) {
        if (item.kind == STATEMENT_SERIES && !is_format(sheet, "plot")) {
            /* The lists of databases and of tables have a series name, but it is not that of a
             * table. */
            if (item.name.size == 0 || (sheet->times == 0 && slice_is(first, "name")))
                continue;
            item = (struct statement_item){
                .kind = STATEMENT_TAG, .name = {"table", 5}, .text = item.name};
        }
        if (item.kind == STATEMENT_TAG && (in_columns || sheet->tags == COLUMNS_MAX))
            return err_set(ERR_INVALID, "the response has a misplaced tag");
        if (item.kind == STATEMENT_TAG)
            sheet->tag_texts[sheet->tags++] = item.text;
        in_columns = item.kind == STATEMENT_COLUMN;
        item.text.size = 0;
        statement_put_item(&item, shape);
    }
    if (!in_columns)
        return err_set(ERR_INVALID, "the response has a series without columns");
    return shape->failed ? no_memory() : ERR_OK;
}

/* Complete the head of a series, and begin a new table if its shape differs from the previous one.
 * `timed` means that its first cell is a time, whatever name AS has given it. */
static enum err settle(struct cli_sheet *sheet, bool timed)
{
    struct slice name = first_name(&sheet->head, STATEMENT_SERIES);
    struct bytes shape = {0};
    bool was_timed = sheet->times > 0;
    enum err err;

    sheet->times = timed;
    err = read_head(sheet, &shape);
    sheet->settled = true;
    if (err != ERR_OK || (timed == was_timed && shape.size == sheet->shape.size &&
                          memcmp(shape.data, sheet->shape.data, shape.size) == 0)) {
        bytes_fini(&shape);
        return err;
    }
    if (sheet->rows.count > 0)
        err = end_table(sheet);
    bytes_fini(&sheet->shape);
    sheet->shape = shape;
    (void)snprintf(sheet->table, sizeof sheet->table, "%.*s", (int)name.size, name.data);
    return err == ERR_OK ? add_columns(sheet) : err;
}

/* ---- Rows ---------------------------------------------------------------------------------- */

/* A time is kept as its text, which has its zone. Only the axis of a plot needs the number. */
static enum field_type type_of(const struct cli_sheet *sheet, const struct statement_item *cell)
{
    if (cell->kind != STATEMENT_TIME)
        return (enum field_type)cell->kind;
    return is_format(sheet, "plot") ? FIELD_INT : FIELD_STRING;
}

/* Return a type that holds both a column's rows and this cell, or 0 if there is none. The
 * differences of an unsigned field are a mix of signed and unsigned integers. */
static enum field_type common_type(const struct cli_sheet *sheet, uint32_t at,
                                   const struct statement_item *cell)
{
    const struct column *column = &sheet->rows.columns[at];
    enum field_type type = type_of(sheet, cell);

    if (!sheet->typed[at] || column->type == type)
        return type;
    if (column->type == FIELD_INT && type == FIELD_UINT && cell->bits <= INT64_MAX)
        return FIELD_INT;
    if (column->type != FIELD_UINT || type != FIELD_INT)
        return 0;
    for (uint32_t row = 0; row < sheet->rows.rows - (sheet->cells > 0); row++) {
        if (column->present[row] && column->values[row] > INT64_MAX)
            return 0;
    }
    return FIELD_INT;
}

/* Each cell of a row is set once. A `type` of 0 means that it has no value. */
static enum err set_cell(struct cli_sheet *sheet, uint32_t at, enum field_type type,
                         const struct statement_item *cell)
{
    char time[CLI_PRINT_CELL_MAX];
    struct slice text = cell->text;

    if (type == 0) {
        sheet->rows.columns[at].present[sheet->rows.rows - 1] = 0;
        sheet->rows.columns[at].values[sheet->rows.rows - 1] = 0;
        return ERR_OK;
    }
    sheet->typed[at] = true;
    sheet->rows.columns[at].type = type;
    if (type != FIELD_STRING) {
        columns_set(&sheet->rows, at, cell->bits);
        return ERR_OK;
    }
    if (cell->kind == STATEMENT_TIME)
        text = cli_print_time_ahead((int64_t)cell->bits, cell->offset_s, time);
    sheet->rows_size += text.size;
    return columns_set_string(&sheet->rows, at, text.data, text.size);
}

static enum err begin_row(struct cli_sheet *sheet)
{
    struct statement_item cell = {.kind = FIELD_STRING};
    enum err err;

    if (sheet->rows.rows == COLUMNS_ROWS_MAX || sheet->rows_size > PLOT_SIZE_MAX)
        return err_set(ERR_LIMIT, "cannot plot more than %u rows: use GROUP BY time()",
                       sheet->rows.rows);
    err = columns_reserve(&sheet->rows, 1);
    sheet->rows.rows += err == ERR_OK;
    for (uint32_t i = 0; err == ERR_OK && i < sheet->tags; i++) {
        cell.text = sheet->tag_texts[i];
        /* InfluxQL returns '' for a missing tag. */
        err = set_cell(sheet, sheet->times + i, cell.text.size > 0 ? FIELD_STRING : 0, &cell);
    }
    sheet->rows_size += (size_t)sheet->rows.count * CELL_SIZE;
    return err;
}

static enum err take_cell(struct cli_sheet *sheet, const struct statement_item *cell)
{
    enum err err = sheet->settled ? ERR_OK : settle(sheet, cell->kind == STATEMENT_TIME);
    uint32_t at = column_of(sheet, sheet->cells);
    enum field_type type = 0;

    if (err != ERR_OK)
        return err;
    /* Fields of one name may have another type in each table. */
    if (cell->kind != STATEMENT_NULL && (type = common_type(sheet, at, cell)) == 0) {
        type = type_of(sheet, cell);
        err = print_rows(sheet, false);
    }
    if (err == ERR_OK && sheet->cells == 0)
        err = begin_row(sheet);
    if (err == ERR_OK)
        err = set_cell(sheet, at, type, cell);
    if (err != ERR_OK || ++sheet->cells + sheet->tags < sheet->rows.count)
        return err;
    sheet->cells = 0;
    return sheet->rows_size >= PRINT_SIZE && !is_format(sheet, "plot") ? print_rows(sheet, false)
                                                                       : ERR_OK;
}

bool cli_sheet_fits(const struct cli_sheet *sheet, const struct statement_block *block)
{
    bool fits = sheet->settled && sheet->cells == 0 && !is_format(sheet, "plot") &&
                block->count + sheet->tags == sheet->rows.count;

    for (uint32_t i = 0; fits && i < block->count; i++) {
        struct statement_item cell = {.kind = block->columns[i].kind};
        uint32_t at = column_of(sheet, i);

        fits = cell.kind == STATEMENT_NULL || !sheet->typed[at] ||
               sheet->rows.columns[at].type == type_of(sheet, &cell);
    }
    return fits;
}

/* Set the cells of a column that have a value. The sheet's rows from `start` on are the block's. */
static enum err set_column(struct cli_sheet *sheet, uint32_t at, uint32_t start,
                           const struct statement_block_column *from, uint32_t first)
{
    uint32_t end = sheet->rows.rows;
    enum err err = ERR_OK;

    for (uint32_t row = start; row < end && from->kind != STATEMENT_NULL && err == ERR_OK; row++) {
        struct statement_item cell;

        if (!statement_block_has(from, first + row - start))
            continue;
        cell = statement_block_cell(from, first + row - start);
        sheet->rows.rows = row + 1;
        err = set_cell(sheet, at, type_of(sheet, &cell), &cell);
    }
    sheet->rows.rows = end;
    return err;
}

enum err cli_sheet_take_block(struct cli_sheet *sheet, const struct statement_block *block,
                              uint32_t first)
{
    uint32_t start = sheet->rows.rows;
    enum err err = columns_rows(&sheet->rows, block->rows - first);

    if (err == ERR_OK)
        sheet->rows.rows = start;
    for (uint32_t row = first; row < block->rows && err == ERR_OK; row++)
        err = begin_row(sheet);
    for (uint32_t i = 0; i < block->count && err == ERR_OK; i++)
        err = set_column(sheet, column_of(sheet, i), start, &block->columns[i], first);
    return err == ERR_OK && sheet->rows_size >= PRINT_SIZE ? print_rows(sheet, false) : err;
}

enum err cli_sheet_take(struct cli_sheet *sheet, const struct statement_item *item)
{
    bool ends_series = item->kind == STATEMENT_SERIES || item->kind == STATEMENT_RESULT;
    enum err err = ERR_OK;

    if (item->kind <= STATEMENT_TIME)
        return take_cell(sheet, item);
    if (sheet->cells > 0 || (sheet->settled && !ends_series))
        return err_set(ERR_INVALID,
                       "the response has an unexpected item of kind %u among its cells",
                       item->kind);
    if (ends_series) {
        if (sheet->head.size > 0 && !sheet->settled)
            err = settle(sheet, false);
        bytes_clear(&sheet->head);
        sheet->settled = false;
    }
    if (item->kind != STATEMENT_RESULT)
        statement_put_item(item, &sheet->head);
    else if (err == ERR_OK && (sheet->rows.count > 0 || !sheet->quiet))
        err = end_table(sheet);
    return sheet->head.failed ? no_memory() : err;
}

void cli_sheet_fini(struct cli_sheet *sheet)
{
    bytes_fini(&sheet->head);
    bytes_fini(&sheet->shape);
    columns_fini(&sheet->rows);
}
