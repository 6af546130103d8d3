#include "client/cli/output/cli_row.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "client/cli/output/cli_csv.h"
#include "client/cli/output/cli_print.h"
#include "client/cli/read/dump.h"
#include "client/common/formats/line_write.h"
#include "storage/base/utf8.h"
#include "storage/query/marker.h"
#include "storage/text/encoding.h"
#include "storage/text/quoted_text.h"

#define NAN_CANONICAL UINT64_C(0x7ff8000000000000)

/* The parser's limits for one line. A row that exceeds them becomes several lines with the same
 * time. */
enum { LINE_FIELDS = 1000, LINE_BYTES = 512 * 1024 };

/* Line protocol cannot express times outside of this range. */
#define LINE_TIME_MIN (INT64_MIN + 2)
#define LINE_TIME_MAX (INT64_MAX - 1)

bool cli_row_format(const char *name, enum cli_row_format *ret_format)
{
    static const char *const names[] = {"lp", "csv", "jsonl"};

    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        if (strcmp(name, names[i]) == 0) {
            *ret_format = (enum cli_row_format)i;
            return true;
        }
    }
    return false;
}

void cli_row_fini(struct cli_row_printer *printer)
{
    for (uint32_t i = 0; i < printer->tag_count; i++)
        bytes_fini(&printer->tags[i]);
    for (uint32_t i = 0; i < printer->index.used; i++)
        bytes_fini(&printer->titles[i]);
    for (uint32_t i = 0; i < printer->label_capacity; i++)
        bytes_fini(&printer->labels[i].text);
    free(printer->titles);
    free(printer->labels);
    key_index_fini(&printer->index);
    bytes_fini(&printer->head);
    bytes_fini(&printer->line);
}

/* ---- Values -------------------------------------------------------------------------------- */

static bool is_finite(enum field_type type, uint64_t bits)
{
    return type != FIELD_FLOAT || number_text_is_finite(bits);
}

/* Print an infinity or a NaN: inf, -inf, nan, or the bits as 0x7ff8000000000001. */
static void put_no_number(struct bytes *out, uint64_t bits)
{
    char text[NUMBER_TEXT_VALUE_SIZE];

    if (bits << 12 == 0 || bits == NAN_CANONICAL)
        number_text_put(out, (struct slice){0}, FIELD_FLOAT, bits);
    else if (snprintf(text, sizeof text, "0x%016" PRIx64, bits) > 0)
        bytes_put_text(out, text);
}

static struct slice time_text(struct cli_row_printer *printer, int64_t time_ns,
                              char room[NUMBER_TEXT_VALUE_SIZE])
{
    return (struct slice){room,
                          (size_t)(number_text_time(room, time_ns, 0, &printer->date) - room)};
}

/* ---- Line protocol ------------------------------------------------------------------------- */

static bool is_marker(const struct cli_row_printer *printer, const struct cli_row_cell *cell)
{
    return marker_is(cell->bits) && printer->fields[cell->field].type == FIELD_FLOAT;
}

static void print_marker(struct cli_row_printer *printer, int64_t time_ns, struct slice field)
{
    struct bytes *line = &printer->line;
    size_t start = line->size;
    bool is_written;

    bytes_put_text(line, DUMP_MARKER);
    bytes_put(line, printer->head.data, printer->head.size);
    is_written = line_write_field(true, field, FIELD_BOOL, true, (struct slice){0}, line);
    line_write_time(time_ns, line);
    if (!is_written || line->size - start > DUMP_DIRECTIVE_SIZE_MAX) {
        line->size = start;
        printer->unsaid_values++;
    }
}

static void print_line(struct cli_row_printer *printer, int64_t time_ns,
                       const struct cli_row_cell *cells, uint32_t count)
{
    struct bytes *line = &printer->line;
    uint32_t at = 0, markers = 0;

    if (time_ns < LINE_TIME_MIN || time_ns > LINE_TIME_MAX || printer->head.size == 0) {
        printer->unsaid_rows++;
        return;
    }
    while (at < count) {
        size_t start = line->size;
        uint32_t fields = 0;

        bytes_put(line, printer->head.data, printer->head.size);
        for (; at < count && fields < LINE_FIELDS && line->size - start < LINE_BYTES; at++) {
            const struct cli_row_cell *cell = &cells[at];
            const struct cli_row_field *field = &printer->fields[cell->field];

            if (is_marker(printer, cell))
                markers++;
            else if (line_write_field_as(LINE_MILLRACE, fields == 0, field->name,
                                         &printer->labels[cell->field].text, field->type,
                                         cell->bits, cell->text, line))
                fields++;
            else
                printer->unsaid_values++;
        }
        line_write_time(time_ns, line);
        if (fields == 0)
            line->size = start;
    }
    for (at = 0; at < count && markers > 0; at++)
        if (is_marker(printer, &cells[at]))
            print_marker(printer, time_ns, printer->fields[cells[at].field].name);
}

/* ---- CSV: columns -------------------------------------------------------------------------- */

/* Find the place of a tag's name in the sorted columns, or where it belongs. */
static uint32_t find_tag(const struct cli_row_printer *printer, struct slice name)
{
    uint32_t low = 0, high = printer->tag_count;

    while (low < high) {
        uint32_t middle = low + (high - low) / 2;

        if (slice_compare(bytes_slice(&printer->tags[middle]), name) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

bool cli_row_expect_tag(struct cli_row_printer *printer, struct slice name)
{
    uint32_t at = find_tag(printer, name);
    struct bytes own = {0};

    if (at < printer->tag_count && slice_equal(bytes_slice(&printer->tags[at]), name))
        return true;
    bytes_put(&own, name.data, name.size);
    if (printer->tag_count == CLI_ROW_TAGS_MAX || own.failed) {
        bytes_fini(&own);
        return false;
    }
    memmove(printer->tags + at + 1, printer->tags + at,
            (printer->tag_count - at) * sizeof *printer->tags);
    printer->tags[at] = own;
    printer->tag_count++;
    printer->headed = false;
    return true;
}

static void make_title(struct bytes *title, struct slice name, const char *what)
{
    bytes_put(title, name.data, name.size);
    bytes_put_u8(title, ':');
    bytes_put_text(title, what);
}

static struct slice title_of(const void *printer, uint32_t column)
{
    return bytes_slice(&((const struct cli_row_printer *)printer)->titles[column]);
}

/* Fill in the empty label of a field, and give that a column unless it has one. */
static bool find_column(struct cli_row_printer *printer, struct cli_row_field field,
                        struct cli_row_label *label)
{
    uint32_t count = printer->index.used;
    uint64_t hash;

    make_title(&label->text, field.name, field_type_name(field.type));
    if (label->text.failed)
        return false;
    hash = key_hash(label->text.data, label->text.size);
    label->column =
        key_index_find(&printer->index, printer, title_of, bytes_slice(&label->text), hash);
    if (label->column != KEY_INDEX_NONE)
        return true;
    if (!ARRAY_GROW(printer->titles, printer->title_capacity, count, 64) ||
        key_index_reserve(&printer->index, 1) != ERR_OK)
        return false;
    printer->titles[count] = (struct bytes){0};
    bytes_put(&printer->titles[count], label->text.data, label->text.size);
    key_index_add(&printer->index, hash, count);
    label->column = count;
    printer->headed = false;
    return !printer->titles[count].failed;
}

bool cli_row_expect_field(struct cli_row_printer *printer, struct slice name, enum field_type type)
{
    struct cli_row_label label = {0};
    bool done = find_column(printer, (struct cli_row_field){name, type}, &label);

    bytes_fini(&label.text);
    return done;
}

/* ---- CSV: rows ----------------------------------------------------------------------------- */

static struct cli_csv begin_csv(const struct cli_row_printer *printer, struct bytes *out)
{
    return (struct cli_csv){
        .out = out, .separator = printer->tabs ? '\t' : ',', .verbatim = printer->verbatim};
}

static bool put_csv_head(struct cli_row_printer *printer, const struct cli_row_series *series)
{
    struct cli_csv csv = begin_csv(printer, &printer->head);

    for (size_t i = 0; i < series->tag_count; i++) {
        uint32_t column = 1 + find_tag(printer, series->tags[i].name);

        if (column <= csv.column) /* Only a damaged file has tags that are out of order. */
            continue;
        if (!cli_row_expect_tag(printer, series->tags[i].name))
            return false;
        cli_csv_text(&csv, column, series->tags[i].value, false);
    }
    cli_csv_begin_cell(&csv, printer->tag_count);
    printer->head_has_formula = csv.has_formula;
    return true;
}

static void put_header(struct cli_row_printer *printer)
{
    struct cli_csv csv = begin_csv(printer, &printer->line);
    struct bytes tag = {0};

    bytes_put_text(csv.out, "time");
    for (uint32_t i = 0; i < printer->tag_count + printer->index.used; i++) {
        struct slice title;

        tag.size = 0;
        if (i < printer->tag_count)
            make_title(&tag, bytes_slice(&printer->tags[i]), "tag");
        title =
            i < printer->tag_count ? bytes_text(&tag) : title_of(printer, i - printer->tag_count);
        /* A title that begins with a blank needs quotes: it would be taken for padding. */
        cli_csv_text(&csv, 1 + i, title, *title.data == ' ');
    }
    bytes_put_u8(csv.out, '\n');
    csv.out->failed |= tag.failed;
    bytes_fini(&tag);
    printer->headed = true;
}

static int compare_cells(const void *left, const void *right, void *ctx)
{
    const struct cli_row_label *labels = ctx;

    return array_compare_u32(&labels[((const struct cli_row_cell *)left)->field].column,
                             &labels[((const struct cli_row_cell *)right)->field].column);
}

static bool print_csv(struct cli_row_printer *printer, int64_t time_ns, struct cli_row_cell *cells,
                      uint32_t count)
{
    struct cli_csv csv = begin_csv(printer, &printer->line);
    char time[NUMBER_TEXT_VALUE_SIZE];
    bool is_sorted = true;

    for (uint32_t i = 0; i < count; i++) {
        struct cli_row_label *label = &printer->labels[cells[i].field];

        if (label->text.size == 0 && !find_column(printer, printer->fields[cells[i].field], label))
            return false;
        is_sorted &= i == 0 || printer->labels[cells[i - 1].field].column < label->column;
    }
    if (!is_sorted)
        qsort_r(cells, count, sizeof *cells, compare_cells, printer->labels);
    if (!printer->headed)
        put_header(printer);
    cli_csv_time(&csv, time_text(printer, time_ns, time));
    bytes_put(csv.out, printer->head.data, printer->head.size);
    csv.column = printer->tag_count;
    csv.has_formula = printer->head_has_formula;
    for (const struct cli_row_cell *cell = cells; cell < cells + count; cell++) {
        uint32_t column = 1 + printer->tag_count + printer->labels[cell->field].column;
        enum field_type type = printer->fields[cell->field].type;

        if (column == csv.column) /* Only a damaged file has a field twice. */
            continue;
        if (type == FIELD_STRING) {
            cli_csv_text(&csv, column, cell->text, false);
        } else if (is_finite(type, cell->bits)) {
            cli_csv_number(&csv, column, type, cell->bits);
        } else {
            cli_csv_begin_cell(&csv, column);
            put_no_number(csv.out, cell->bits);
        }
    }
    cli_csv_end(&csv, 1 + printer->tag_count + printer->index.used);
    return true;
}

/* ---- JSON ---------------------------------------------------------------------------------- */

static void put_json_value(struct bytes *out, struct slice label, enum field_type type,
                           const struct cli_row_cell *cell)
{
    size_t at = out->size + label.size;

    if (type != FIELD_STRING && type != FIELD_UINT && is_finite(type, cell->bits)) {
        number_text_put(out, label, type, cell->bits);
        if (type != FIELD_FLOAT)
            return;
        while (at < out->size && out->data[at] != '.' && out->data[at] != 'e')
            at++;
        if (at == out->size)
            bytes_put(out, ".0", 2);
        return;
    }
    bytes_put(out, label.data, label.size);
    if (type == FIELD_STRING) {
        quoted_text_json_raw(out, cell->text);
    } else if (type == FIELD_UINT) {
        number_text_put(out, slice_from_text("{\"unsigned\":"), type, cell->bits);
        bytes_put_u8(out, '}');
    } else {
        bytes_put_text(out, "{\"float\":\"");
        put_no_number(out, cell->bits);
        bytes_put_text(out, "\"}");
    }
}

static void put_json_name(struct bytes *out, bool first, struct slice name)
{
    bytes_put_text(out, first ? "" : ",");
    quoted_text_json_raw(out, name);
    bytes_put_u8(out, ':');
}

static void put_json_head(struct bytes *head, const struct cli_row_series *series)
{
    bytes_put_text(head, "\",\"database\":");
    quoted_text_json_raw(head, series->database);
    bytes_put_text(head, ",\"table\":");
    quoted_text_json_raw(head, series->table);
    bytes_put_text(head, ",\"tags\":{");
    for (size_t i = 0; i < series->tag_count; i++) {
        put_json_name(head, i == 0, series->tags[i].name);
        quoted_text_json_raw(head, series->tags[i].value);
    }
    bytes_put_text(head, "},\"fields\":{");
}

static bool is_utf8(const struct bytes *line)
{
    return encoding_valid((struct slice){(const char *)line->data, line->size}) == line->size;
}

/* Make each byte of an unfinished row a character, and say so. */
static void widen(struct bytes *line)
{
    struct bytes wide = {.failed = line->failed};

    for (size_t i = 0; i < line->size; i++) {
        char character[UTF8_SIZE_MAX];

        bytes_put(&wide, character, utf8_encode(line->data[i], character));
    }
    bytes_put_text(&wide, ",\"encoding\":\"bytes\"");
    bytes_fini(line);
    *line = wide;
}

static void print_json(struct cli_row_printer *printer, int64_t time_ns,
                       const struct cli_row_cell *cells, uint32_t count)
{
    struct bytes *line = &printer->line;
    char room[NUMBER_TEXT_VALUE_SIZE];
    struct slice time = time_text(printer, time_ns, room);

    if (printer->array)
        bytes_put_text(line, printer->bytes > 0 ? ",\n" : "\n");
    bytes_put_text(line, "{\"time\":\"");
    bytes_put(line, time.data, time.size);
    bytes_put(line, printer->head.data, printer->head.size);
    for (uint32_t i = 0; i < count && !line->failed; i++) {
        const struct cli_row_field *field = &printer->fields[cells[i].field];
        struct bytes *label = &printer->labels[cells[i].field].text;

        if (label->size == 0)
            put_json_name(label, false, field->name);
        line->failed = label->failed;
        if (!label->failed) /* The first member has no comma. */
            put_json_value(line,
                           (struct slice){(char *)label->data + (i == 0), label->size - (i == 0)},
                           field->type, &cells[i]);
    }
    bytes_put_u8(line, '}');
    if (!is_utf8(line))
        widen(line);
    bytes_put_text(line, printer->array ? "}" : "}\n");
}

/* ---- All ----------------------------------------------------------------------------------- */

bool cli_row_fields(struct cli_row_printer *printer, const struct cli_row_field *fields,
                    uint32_t count)
{
    if (!ARRAY_RESERVE_ZEROED(printer->labels, printer->label_capacity, count))
        return false;
    for (uint32_t i = 0; i < count; i++)
        bytes_clear(&printer->labels[i].text);
    printer->fields = fields;
    return true;
}

bool cli_row_series(struct cli_row_printer *printer, const struct cli_row_series *series)
{
    bytes_clear(&printer->head);
    if (printer->format == CLI_ROW_LINE)
        (void)line_write_head(series->table, series->tags, series->tag_count, &printer->head);
    else if (printer->format == CLI_ROW_JSONL)
        put_json_head(&printer->head, series);
    else if (!put_csv_head(printer, series))
        return false;
    return !printer->head.failed;
}

bool cli_row_print(struct cli_row_printer *printer, int64_t time_ns, struct cli_row_cell *cells,
                   uint32_t count)
{
    struct bytes *line = &printer->line;

    bytes_clear(line);
    if (printer->format == CLI_ROW_LINE)
        print_line(printer, time_ns, cells, count);
    else if (printer->format == CLI_ROW_JSONL)
        print_json(printer, time_ns, cells, count);
    else if (!print_csv(printer, time_ns, cells, count))
        return false;
    if (line->failed || line->size == 0)
        return !line->failed;
    if (printer->format != CLI_ROW_JSONL && !printer->raw && !is_utf8(line)) {
        printer->raw = true;
        (void)fputs(printer->format == CLI_ROW_LINE ? CLI_ROW_BYTES : "", printer->out);
    }
    if (printer->cleans)
        cli_print_clean_lines(printer->out, (const char *)line->data, line->size);
    else
        (void)fwrite(line->data, 1, line->size, printer->out);
    printer->bytes += line->size;
    return true;
}
