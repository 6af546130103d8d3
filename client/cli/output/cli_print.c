#include "client/cli/output/cli_print.h"

#include <ctype.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "client/cli/output/cli_csv.h"
#include "client/lib/result.h"
#include "storage/base/clk.h"
#include "storage/base/integers.h"
#include "storage/base/utf8.h"
#include "storage/text/encoding.h"
#include "storage/text/plural.h"
#include "storage/text/zone.h"

/* Wider columns are cut, so that one long string does not push all others off the screen. */
enum { WIDTH_MAX = 60 };
enum { WRITE_SIZE = 1 << 16 }; /* Rows are collected up to this many bytes. */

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

void cli_print_time(int64_t time_ns, char out[CLI_PRINT_CELL_MAX])
{
    (void)cli_print_time_ahead(time_ns, 0, out);
}

struct slice cli_print_time_ahead(int64_t time_ns, int32_t offset_s, char out[CLI_PRINT_CELL_MAX])
{
    int64_t wall_ns;
    char *end;

    if (offset_s == 0)
        offset_s = zone_offset_s(time_ns / NS_PER_S - (time_ns % NS_PER_S < 0));
    /* RFC 3339 has no form for the offsets with seconds that zones had long ago. */
    if (offset_s % 60 != 0 || __builtin_add_overflow(time_ns, offset_s * NS_PER_S, &wall_ns))
        offset_s = 0;
    end = number_text_time(out, time_ns, offset_s, &(struct number_text_date){0});
    *end = '\0';
    return (struct slice){out, (size_t)(end - out)};
}

/* A result while it is printed. */
struct page {
    const struct millrace_result *result;
    struct cli_print_run *run;
    uint32_t columns;
    struct bytes out;
    struct bytes scratch; /* For a text that is not UTF-8. */
    struct bytes *labels; /* JSON: what precedes the values of each column. */
    char room[CLI_PRINT_CELL_MAX];
};

static const struct column *page_column(const struct page *page, uint32_t at)
{
    return &page->result->columns.columns[page->result->order[at]];
}

/* The text of a cell, which is empty if it has no value. It is valid until the next call. */
static struct slice cell(struct page *page, const struct column *column, uint32_t row)
{
    char *end = page->room;

    if (column->present[row] && column->type == FIELD_STRING)
        return columns_text(column, row);
    if (column->present[row] && column->kind == COLUMN_TIME)
        return cli_print_time_ahead((int64_t)column->values[row], 0, page->room);
    if (column->present[row])
        end = number_text_value(end, column->type, column->values[row]);
    return (struct slice){page->room, (size_t)(end - page->room)};
}

/* ---- Table --------------------------------------------------------------------------------- */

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

static void put_clean(struct bytes *out, const char *text, size_t size)
{
    struct bytes room = {0};
    struct slice shown = as_utf8(text, size, &room);
    uint8_t *at = bytes_add(out, shown.size);

    for (size_t i = 0; i < shown.size && at != NULL; i++) {
        unsigned char byte = (unsigned char)shown.data[i];
        /* U+0080 to U+009F are controls too: U+009B begins an escape sequence. */
        bool is_c1 = byte == 0xc2 && i + 1 < shown.size && (unsigned char)shown.data[i + 1] < 0xa0;

        *at++ = byte < 0x20 || byte == 0x7f || is_c1 ? '?' : byte;
        i += is_c1;
        out->size -= is_c1;
    }
    bytes_fini(&room);
}

void cli_print_clean(FILE *out, const char *text, size_t size)
{
    struct bytes clean = {0};

    put_clean(&clean, text, size);
    (void)fwrite(clean.failed ? "?" : (char *)clean.data, 1, clean.failed ? 1 : clean.size, out);
    bytes_fini(&clean);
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

static void put_padded(struct page *page, uint32_t at, struct slice text)
{
    static const char spaces[WIDTH_MAX + 1] =
        "                                                            ";
    const struct column *column = page_column(page, at);
    bool right = column->kind == COLUMN_FIELD && field_type_is_number(column->type);
    bool last = at + 1 == page->columns;
    size_t used = cli_print_width(text.data, text.size), width = page->run->widths[at];
    size_t pad = used < width ? width - used : 0;

    bytes_put(&page->out, spaces, right ? pad : 0);
    put_clean(&page->out, text.data, text.size);
    bytes_put(&page->out, spaces, right || last ? 0 : pad);
    bytes_put_text(&page->out, last ? "\n" : "  ");
}

static void begin_table(struct page *page)
{
    for (uint32_t at = 0; at < page->columns; at++) {
        const struct column *column = page_column(page, at);
        size_t width = strlen(column->name);

        for (uint32_t i = 0; i < page->result->row_count && width < WIDTH_MAX; i++) {
            struct slice text = cell(page, column, page->result->rows[i]);

            if (text.size > width)
                width = max_u64(width, cli_print_width(text.data, text.size));
        }
        page->run->widths[at] = (uint8_t)min_u64(max_u64(width, page->run->widths[at]), WIDTH_MAX);
        if (page->run->begun)
            continue;
        bytes_put_text(&page->out, page->run->colours ? "\033[1m" : "");
        put_padded(page, at, slice_from_text(column->name));
        bytes_put_text(&page->out, page->run->colours ? "\033[0m" : "");
    }
}

static void put_table_row(struct page *page, uint32_t row)
{
    for (uint32_t at = 0; at < page->columns; at++)
        put_padded(page, at, cell(page, page_column(page, at), row));
}

/* ---- CSV ----------------------------------------------------------------------------------- */

static void put_csv(struct page *page, struct cli_csv *csv, uint32_t at, struct slice text)
{
    /* Without quotes, readers may trim blanks. */
    bool padded = text.size > 0 &&
                  (isblank((uint8_t)text.data[0]) || isblank((uint8_t)text.data[text.size - 1]));

    cli_csv_text(csv, at, as_utf8(text.data, text.size, &page->scratch), padded);
}

static void put_csv_header(struct page *page)
{
    struct cli_csv csv = {.out = &page->out, .separator = ',', .verbatim = page->run->verbatim};

    for (uint32_t at = 0; at < page->columns; at++)
        put_csv(page, &csv, at, slice_from_text(page_column(page, at)->name));
    bytes_put_text(&page->out, page->columns > 0 ? "\n" : "time\n");
}

static void put_csv_row(struct page *page, uint32_t row)
{
    struct cli_csv csv = {.out = &page->out, .separator = ',', .verbatim = page->run->verbatim};

    for (uint32_t at = 0; at < page->columns; at++) {
        const struct column *column = page_column(page, at);

        if (!column->present[row])
            continue;
        if (column->kind == COLUMN_TIME && at == 0)
            cli_csv_time(&csv, cell(page, column, row));
        else if (column->type == FIELD_STRING || column->kind == COLUMN_TIME)
            put_csv(page, &csv, at, cell(page, column, row));
        else
            cli_csv_number(&csv, at, column->type, column->values[row]);
    }
    cli_csv_end(&csv, page->columns > 0 ? page->columns : 1);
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

static void put_json_row(struct page *page, uint32_t row)
{
    bool first = true;

    bytes_put_text(&page->out, page->run->rows > 0 ? ",\n{" : "\n{");
    for (uint32_t at = 0; at < page->columns; at++) {
        const struct column *column = page_column(page, at);
        struct bytes *label = &page->labels[at];

        if (!column->present[row])
            continue;
        if (label->size == 0) {
            encoding_put_json(label, slice_from_text(column->name));
            bytes_put_u8(label, ':');
            page->out.failed |= label->failed;
        }
        bytes_put(&page->out, ",", !first);
        first = false;
        bytes_put(&page->out, label->data, label->size);
        if (column->type == FIELD_STRING || column->kind == COLUMN_TIME)
            encoding_put_json(&page->out, cell(page, column, row));
        else if (column->type == FIELD_FLOAT && !number_text_is_finite(column->values[row]))
            bytes_put_text(&page->out, "null");
        else
            number_text_put(&page->out, (struct slice){0}, column->type, column->values[row]);
    }
    bytes_put_u8(&page->out, '}');
}

/* ---- All ----------------------------------------------------------------------------------- */

static void write_page(struct page *page, FILE *out)
{
    if (page->out.size > 0 && !page->out.failed)
        (void)fwrite(page->out.data, 1, page->out.size, out);
    page->out.size = 0;
}

bool cli_print_result(FILE *out, const char *format, const struct millrace_result *result,
                      struct cli_print_run *run)
{
    bool is_csv = strcmp(format, "csv") == 0, is_json = strcmp(format, "json") == 0, done;
    struct page page = {.result = result, .run = run, .columns = result->columns.count};

    page.labels = calloc(page.columns + 1, sizeof *page.labels);
    if (page.labels == NULL)
        return false;
    if (!is_csv && !is_json)
        begin_table(&page);
    else if (!run->begun && is_csv)
        put_csv_header(&page);
    else if (!run->begun)
        bytes_put_u8(&page.out, '[');
    run->begun = true;
    for (uint32_t i = 0; i < result->row_count; i++, run->rows++) {
        (is_csv ? put_csv_row : is_json ? put_json_row : put_table_row)(&page, result->rows[i]);
        if (page.out.size >= WRITE_SIZE)
            write_page(&page, out);
    }
    write_page(&page, out);
    done = !page.out.failed && !page.scratch.failed;
    if (done && !run->more && is_json)
        fputs(run->rows ? "\n]\n" : "]\n", out);
    else if (done && !run->more && !is_csv)
        fprintf(out, "(%s)\n", plural(run->rows, "row").text);
    for (uint32_t at = 0; at < page.columns; at++)
        bytes_fini(&page.labels[at]);
    free(page.labels);
    bytes_fini(&page.out);
    bytes_fini(&page.scratch);
    return done;
}
