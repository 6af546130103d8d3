#include "client/cli/output/cli_rows.h"

#include "client/lib/result.h"

int cli_rows_parse_format(const struct cli_option *option, char *value)
{
    if (!cli_row_format(value, option->ctx))
        return cli_option_refuse(option, value, "expected " CLI_ROW_FORMATS);
    return CLI_OK;
}

void cli_rows_fini(struct cli_rows *rows)
{
    columns_cells_fini(&rows->present);
}

void cli_rows_buffer(FILE *out)
{
    static char buffer[1 << 17]; /* The C library ignores a size without a buffer. */

    (void)setvbuf(out, buffer, _IOFBF, sizeof buffer);
}

static bool is_same_series(const struct cli_rows *rows, uint32_t row, uint32_t other)
{
    for (uint32_t i = 0; i < rows->tag_count; i++) {
        const struct column *tag = rows->tags[i];

        if (tag->present[row] != tag->present[other] ||
            (tag->present[row] && tag->values[row] != tag->values[other] &&
             !slice_equal(columns_text(tag, row), columns_text(tag, other))))
            return false;
    }
    return true;
}

static bool begin_series(const struct cli_rows *rows, struct cli_row_printer *printer,
                         struct cli_row_series series, uint32_t row)
{
    struct tag tags[TAG_COUNT_MAX];

    for (uint32_t i = 0; i < rows->tag_count && series.tag_count < TAG_COUNT_MAX; i++)
        if (rows->tags[i]->present[row])
            tags[series.tag_count++] = (struct tag){slice_from_text(rows->tags[i]->name),
                                                    columns_text(rows->tags[i], row)};
    series.tags = tags;
    return cli_row_series(printer, &series);
}

static uint32_t gather_cells(struct cli_rows *rows, uint32_t row)
{
    uint32_t first = rows->present.starts[row], count = rows->present.starts[row + 1] - first;

    for (uint32_t i = 0; i < count; i++) {
        uint32_t field = rows->present.places[first + i];
        const struct column *column = rows->columns[field];

        rows->cells[i] = (struct cli_row_cell){
            field, column->values[row],
            column->type == FIELD_STRING ? columns_text(column, row) : (struct slice){0}};
    }
    return count;
}

bool cli_rows_print(struct cli_rows *rows, struct cli_row_printer *printer, const char *database,
                    const char *table, const struct millrace_result *part)
{
    struct cli_row_series series = {.database = slice_from_text(database),
                                    .table = slice_from_text(table)};
    uint32_t fields = 0, previous = UINT32_MAX;
    bool ok;

    rows->tag_count = 0;
    for (uint32_t i = 0; i < part->columns.count; i++) {
        const struct column *column = &part->columns.columns[part->order[i]];

        if (column->kind == COLUMN_TAG)
            rows->tags[rows->tag_count++] = column;
        if (column->kind != COLUMN_FIELD)
            continue;
        rows->columns[fields] = column;
        rows->fields[fields++] =
            (struct cli_row_field){slice_from_text(column->name), column->type};
    }
    ok = cli_row_fields(printer, rows->fields, fields) &&
         columns_cells_list(&rows->present, rows->columns, fields, 0, part->columns.rows);
    for (uint32_t i = 0; i < part->row_count && ok; i++) {
        uint32_t row = part->rows[i], count = gather_cells(rows, row);

        if (count == 0) /* A part of a wide table may have none of a row's fields. */
            continue;
        if (previous == UINT32_MAX || !is_same_series(rows, row, previous))
            ok = begin_series(rows, printer, series, row);
        previous = row;
        ok = ok && cli_row_print(printer, result_time_ns(part, i), rows->cells, count);
    }
    return ok;
}
