#include "client/cli/output/cli_print.h"

#include <ctype.h>
#include <inttypes.h>
#include <jansson.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "client/cli/common/cli_time.h"
#include "client/cli/output/cli_csv.h"
#include "client/cli/read/formula.h"
#include "client/lib/result.h"
#include "storage/base/clk.h"
#include "storage/base/utf8.h"
#include "storage/text/encoding.h"
#include "storage/text/number_text.h"
#include "storage/text/plural.h"
#include "storage/text/zone.h"

/* Wider columns are cut, so that one long string does not push all others off the screen. */
enum { WIDTH_MAX = 60 };

/* ---- Text and names ------------------------------------------------------------------------ */

static struct slice as_utf8(const char *text, size_t size, struct bytes *room)
{
    struct slice utf8 = encoding_as_utf8((struct slice){text, size}, room);

    return room->failed ? (struct slice){"?", 1} : utf8;
}

/* Whether another column has the name. */
static bool is_taken(const struct columns *columns, const struct column *column, const char *name)
{
    for (uint32_t i = 0; i < columns->count; i++)
        if (&columns->columns[i] != column && strcmp(columns->columns[i].name, name) == 0)
            return true;
    return false;
}

static bool name_column(const struct columns *columns, struct column *column)
{
    struct bytes room = {0};
    struct slice text = as_utf8(column->name, strlen(column->name), &room);
    char *name = strndup(text.data, text.size), *longer;

    bytes_fini(&room);
    while (name != NULL && is_taken(columns, column, name)) {
        if (asprintf(&longer, "%s::%s", name, column->kind == COLUMN_TAG ? "tag" : "field") < 0)
            longer = NULL;
        free(name);
        name = longer;
    }
    if (name == NULL)
        return false;
    free(column->name);
    column->name = name;
    return true;
}

/* Tags come before fields, so they give way first. */
bool cli_print_name_columns(struct millrace_result *result)
{
    for (uint32_t i = 0; i < result->columns.count; i++) {
        struct column *column = &result->columns.columns[result->order[i]];

        if (column->kind != COLUMN_TIME && !name_column(&result->columns, column))
            return false;
    }
    return true;
}

/* ---- Cells --------------------------------------------------------------------------------- */

void cli_print_number(const struct millrace_value *value, char out[CLI_PRINT_CELL_MAX])
{
    switch (value->type) {
    case MILLRACE_FLOAT_TYPE:
        number_text_float_g(value->as.f, out);
        break;
    case MILLRACE_INT_TYPE:
        snprintf(out, CLI_PRINT_CELL_MAX, "%" PRId64, value->as.i);
        break;
    case MILLRACE_UINT_TYPE:
        snprintf(out, CLI_PRINT_CELL_MAX, "%" PRIu64, value->as.u);
        break;
    default:
        snprintf(out, CLI_PRINT_CELL_MAX, "%s", value->as.b ? "true" : "false");
        break;
    }
}

void cli_print_time(int64_t time_ns, char out[CLI_PRINT_CELL_MAX])
{
    int64_t time_s = time_ns / NS_PER_S - (time_ns % NS_PER_S < 0);

    cli_print_time_ahead(time_ns, zone_offset_s(time_s) * NS_PER_S, out);
}

void cli_print_time_ahead(int64_t time_ns, int64_t offset_ns, char out[CLI_PRINT_CELL_MAX])
{
    const int64_t minute_ns = INT64_C(60000000000);
    unsigned minutes = (unsigned)(llabs(offset_ns) / minute_ns);
    int64_t wall_ns;

    /* RFC 3339 has no form for the offsets with seconds that zones had long ago. */
    if (offset_ns == 0 || offset_ns % minute_ns != 0 ||
        __builtin_add_overflow(time_ns, offset_ns, &wall_ns)) {
        cli_time_format(time_ns, out);
        return;
    }
    cli_time_format(wall_ns, out);
    snprintf(out + strlen(out) - 1, sizeof "+00:00", "%c%02u:%02u", offset_ns < 0 ? '-' : '+',
             minutes / 60 % 100, minutes % 60);
}

/* Get the text of a cell. Strings are borrowed from the result; anything else is formatted into
 * `room`. Returns the size of the text; 0: there is no value. */
static size_t cell(const struct millrace_result *result, size_t row, size_t column,
                   char room[CLI_PRINT_CELL_MAX], const char **ret_text)
{
    struct millrace_value value;

    *ret_text = room;
    *room = '\0';
    if (!millrace_result_get(result, row, column, &value))
        return 0;
    if (value.type == MILLRACE_STRING_TYPE) {
        *ret_text = value.as.s.data;
        return value.as.s.size;
    }
    if (millrace_result_kind(result, column) == MILLRACE_TIME)
        cli_print_time(value.as.i, room);
    else
        cli_print_number(&value, room);
    return strlen(room);
}

/* ---- Table --------------------------------------------------------------------------------- */

static bool is_number(const struct millrace_result *result, size_t column)
{
    enum millrace_type type = millrace_result_type(result, column);

    return millrace_result_kind(result, column) == MILLRACE_FIELD &&
           (type == MILLRACE_FLOAT_TYPE || type == MILLRACE_INT_TYPE || type == MILLRACE_UINT_TYPE);
}

size_t cli_print_width(const char *text, size_t size)
{
    size_t width = 0;

    /* An invalid byte is shown as one character. */
    for (size_t at = 0; at < size; width++) {
        size_t valid = utf8_size((const uint8_t *)text + at, size - at);

        at += valid > 0 ? valid : 1;
    }
    return width;
}

void cli_print_clean(FILE *out, const char *text, size_t size)
{
    struct bytes room = {0};
    struct slice shown = as_utf8(text, size, &room);

    for (size_t i = 0; i < shown.size; i++) {
        unsigned char byte = (unsigned char)shown.data[i];
        /* U+0080 to U+009F are controls too: U+009B begins an escape sequence. */
        bool is_c1 = byte == 0xc2 && i + 1 < shown.size && (unsigned char)shown.data[i + 1] < 0xa0;

        fputc(byte < 0x20 || byte == 0x7f || is_c1 ? '?' : byte, out);
        i += is_c1;
    }
    bytes_fini(&room);
}

void cli_print_clean_lines(FILE *out, const char *text, size_t size)
{
    const char *end;

    while ((end = memchr(text, '\n', size)) != NULL) {
        cli_print_clean(out, text, (size_t)(end - text));
        fputc('\n', out);
        size -= (size_t)(end + 1 - text);
        text = end + 1;
    }
    cli_print_clean(out, text, size);
}

static void put_padded(FILE *out, const char *text, size_t size, size_t width, bool right,
                       bool last)
{
    size_t used = cli_print_width(text, size);
    size_t pad = used < width ? width - used : 0;

    if (right)
        fprintf(out, "%*s", (int)pad, "");
    cli_print_clean(out, text, size);
    if (!right && !last)
        fprintf(out, "%*s", (int)pad, "");
    fputs(last ? "\n" : "  ", out);
}

static size_t column_width(const struct millrace_result *result, size_t column)
{
    size_t width = strlen(millrace_result_name(result, column));
    char room[CLI_PRINT_CELL_MAX];
    const char *text;

    for (size_t row = 0; row < millrace_result_rows(result); row++) {
        size_t size = cell(result, row, column, room, &text);
        size_t used = cli_print_width(text, size);

        if (used > width)
            width = used;
    }
    return width < WIDTH_MAX ? width : WIDTH_MAX;
}

void cli_print_table(FILE *out, const struct millrace_result *result, bool colours)
{
    cli_print_table_part(out, result, colours, &(struct cli_print_run){0});
}

void cli_print_table_part(FILE *out, const struct millrace_result *result, bool colours,
                          struct cli_print_run *run)
{
    size_t rows = millrace_result_rows(result), columns = millrace_result_columns(result);
    uint8_t *widths = run->widths;
    char room[CLI_PRINT_CELL_MAX];
    const char *text;

    for (size_t column = 0; column < columns; column++) {
        const char *name = millrace_result_name(result, column);
        size_t width = column_width(result, column);

        if (width > widths[column])
            widths[column] = (uint8_t)width;
        if (run->begun)
            continue;
        fputs(colours ? "\033[1m" : "", out);
        put_padded(out, name, strlen(name), widths[column], is_number(result, column),
                   column + 1 == columns);
        fputs(colours ? "\033[0m" : "", out);
    }
    for (size_t row = 0; row < rows; row++) {
        for (size_t column = 0; column < columns; column++) {
            size_t size = cell(result, row, column, room, &text);

            put_padded(out, text, size, widths[column], is_number(result, column),
                       column + 1 == columns);
        }
    }
    run->begun = true;
    run->rows += rows;
    if (!run->more)
        fprintf(out, "(%s)\n", plural(run->rows, "row").text);
}

/* ---- CSV ----------------------------------------------------------------------------------- */

static void put_csv(FILE *out, const char *text, size_t size, bool verbatim, bool quote)
{
    struct bytes room = {0}, cell = {0};
    /* Without quotes, readers may trim blanks. */
    bool padded = size > 0 && (isblank((uint8_t)text[0]) || isblank((uint8_t)text[size - 1]));

    cli_csv_put(&cell, as_utf8(text, size, &room),
                (struct cli_csv_style){',', verbatim, quote || padded});
    if (cell.failed)
        fputc('?', out);
    else
        fwrite(cell.data, 1, cell.size, out);
    bytes_fini(&cell);
    bytes_fini(&room);
}

static bool has_formula(const struct millrace_result *result, size_t row)
{
    struct millrace_value value;

    for (size_t column = 0; column < millrace_result_columns(result); column++)
        if (millrace_result_get(result, row, column, &value) &&
            value.type == MILLRACE_STRING_TYPE &&
            formula_needs_escape((struct slice){value.as.s.data, value.as.s.size}))
            return true;
    return false;
}

void cli_print_csv_part(FILE *out, const struct millrace_result *result, struct cli_print_run *run)
{
    size_t columns = millrace_result_columns(result);
    char room[CLI_PRINT_CELL_MAX];
    const char *text;

    for (size_t column = 0; !run->begun && column < columns; column++) {
        const char *name = millrace_result_name(result, column);

        fputs(column ? "," : "", out);
        put_csv(out, name, strlen(name), run->verbatim, false);
    }
    if (!run->begun)
        fputs(columns ? "\n" : "time\n", out);
    run->begun = true;
    for (size_t row = 0; row < millrace_result_rows(result); row++) {
        for (size_t column = 0; column < columns; column++) {
            size_t size = cell(result, row, column, room, &text);

            fputs(column ? "," : "", out);
            if (size > 0 && millrace_result_kind(result, column) == MILLRACE_TIME)
                put_csv(out, text, size, true, !run->verbatim && has_formula(result, row));
            else if (text == room) /* A number, a boolean or no value. */
                fputs(room, out);
            else
                put_csv(out, text, size, run->verbatim, false);
        }
        fputc('\n', out);
    }
}

/* ---- JSON ---------------------------------------------------------------------------------- */

json_t *cli_print_json_text(const char *text, size_t size)
{
    struct bytes room = {0};
    struct slice shown = as_utf8(text, size, &room);
    json_t *string = json_stringn(shown.data, shown.size);

    bytes_fini(&room);
    return string;
}

void cli_print_json_string(FILE *out, const char *text, size_t size)
{
    struct bytes json = {0};

    encoding_put_json(&json, (struct slice){text, size});
    if (json.failed)
        fputs("\"?\"", out);
    else
        fwrite(json.data, 1, json.size, out);
    bytes_fini(&json);
}

static void put_json_row(FILE *out, const struct millrace_result *result, size_t row)
{
    char room[CLI_PRINT_CELL_MAX];
    const char *text;
    bool first = true;

    for (size_t column = 0; column < millrace_result_columns(result); column++) {
        const char *name = millrace_result_name(result, column);
        struct millrace_value value;
        size_t size = cell(result, row, column, room, &text);

        if (!millrace_result_get(result, row, column, &value))
            continue;
        fputs(first ? "" : ",", out);
        first = false;
        cli_print_json_string(out, name, strlen(name));
        fputc(':', out);
        if (value.type == MILLRACE_STRING_TYPE ||
            millrace_result_kind(result, column) == MILLRACE_TIME)
            cli_print_json_string(out, text, size);
        else if (value.type == MILLRACE_FLOAT_TYPE && !isfinite(value.as.f))
            fputs("null", out);
        else
            fwrite(text, 1, size, out);
    }
}

void cli_print_json(FILE *out, const struct millrace_result *result)
{
    cli_print_json_part(out, result, &(struct cli_print_run){0});
}

void cli_print_json_part(FILE *out, const struct millrace_result *result, struct cli_print_run *run)
{
    fputs(run->begun ? "" : "[", out);
    run->begun = true;
    for (size_t row = 0; row < millrace_result_rows(result); row++) {
        fputs(run->rows++ ? ",\n{" : "\n{", out);
        put_json_row(out, result, row);
        fputc('}', out);
    }
    if (!run->more)
        fputs(run->rows ? "\n]\n" : "]\n", out);
}
