#include "client/cli/output/cli_rows.h"

#include <stdlib.h>
#include <string.h>

int cli_rows_parse_format(const struct cli_option *option, char *value)
{
    if (!cli_row_format(value, option->ctx))
        return cli_option_refuse(option, value, "expected " CLI_ROW_FORMATS);
    return CLI_OK;
}

void cli_rows_fini(struct cli_rows *rows)
{
    free(rows->fields);
    free(rows->cells);
}

static bool begin_part(struct cli_rows *rows, struct cli_row_printer *printer,
                       const struct millrace_result *part, size_t columns)
{
    uint32_t count = 0;

    if (columns > rows->capacity) {
        struct cli_row_field *fields = realloc(rows->fields, columns * sizeof *fields);
        struct cli_row_cell *cells;

        if (fields == NULL)
            return false;
        rows->fields = fields;
        cells = realloc(rows->cells, columns * sizeof *cells);
        if (cells == NULL)
            return false;
        rows->cells = cells;
        rows->capacity = columns;
    }
    for (size_t column = 0; column < columns; column++) {
        const char *name = millrace_result_name(part, column);

        if (millrace_result_kind(part, column) == MILLRACE_FIELD)
            rows->fields[count++] = (struct cli_row_field){
                {name, strlen(name)}, (enum field_type)millrace_result_type(part, column)};
    }
    return cli_row_fields(printer, rows->fields, count);
}

static struct cli_row_cell cell_of(const struct millrace_value *value)
{
    struct cli_row_cell cell = {.present = true};

    switch (value->type) {
    case MILLRACE_FLOAT_TYPE:
        memcpy(&cell.bits, &value->as.f, sizeof cell.bits);
        break;
    case MILLRACE_BOOL_TYPE:
        cell.bits = value->as.b != 0;
        break;
    case MILLRACE_STRING_TYPE:
        cell.text = (struct slice){value->as.s.data, value->as.s.size};
        break;
    default:
        cell.bits = value->as.u; /* Signed and unsigned integers share the same bits. */
        break;
    }
    return cell;
}

static bool print_row(struct cli_rows *rows, struct cli_row_printer *printer, struct cli_row row,
                      const struct millrace_result *part, size_t at)
{
    size_t columns = millrace_result_columns(part);
    struct tag tags[TAG_COUNT_MAX];
    uint32_t field = 0, values = 0;

    for (size_t column = 0; column < columns; column++) {
        const char *name = millrace_result_name(part, column);
        struct millrace_value value;
        bool present = millrace_result_get(part, at, column, &value);

        switch (millrace_result_kind(part, column)) {
        case MILLRACE_TIME:
            row.time_ns = value.as.i;
            break;
        case MILLRACE_TAG:
            if (present && row.tag_count < TAG_COUNT_MAX)
                tags[row.tag_count++] =
                    (struct tag){{name, strlen(name)}, {value.as.s.data, value.as.s.size}};
            break;
        default:
            rows->cells[field++] = present ? cell_of(&value) : (struct cli_row_cell){0};
            values += present;
            break;
        }
    }
    row.tags = tags;
    row.cells = rows->cells;
    /* A part of a wide table may have none of a row's fields. */
    return values == 0 || cli_row_print(printer, &row);
}

bool cli_rows_print(struct cli_rows *rows, struct cli_row_printer *printer, const char *database,
                    const char *table, const struct millrace_result *part)
{
    struct cli_row row = {.database = slice_from_text(database), .table = slice_from_text(table)};
    bool ok = begin_part(rows, printer, part, millrace_result_columns(part));

    for (size_t at = 0; at < millrace_result_rows(part) && ok && !ferror(printer->out); at++)
        ok = print_row(rows, printer, row, part, at);
    return ok;
}
