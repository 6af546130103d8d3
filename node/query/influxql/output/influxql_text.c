#include "node/query/influxql/output/influxql_text.h"

#include <math.h>
#include <stdlib.h>

#include "storage/base/integers.h"
#include "storage/codec/column_string.h"
#include "storage/text/number_text.h"
#include "storage/text/plain_text.h"
#include "storage/text/quoted_text.h"

/* The number of open brackets around the members of a result, and of a series. */
enum { RESULT_DEPTH = 3, SERIES_DEPTH = 5 };

/* Space for a number and some punctuation. */
enum { RESERVE = NUMBER_TEXT_CAPACITY + 8 };
/* CSV copies this many bytes of a shorter head, because a fixed size takes no call of memcpy(). */
enum { SHORT_HEAD = 32 };
enum { TIME_SIZE_MAX = 48 }; /* The longest time has 37 bytes, with its quotes. */

struct text {
    uint64_t rows;        /* JSON: the rows of the open series in this chunk. */
    struct bytes head;    /* What each chunk, or each CSV line, of the open series starts with. */
    struct bytes header;  /* CSV: the last header line. */
    struct bytes scratch; /* CSV: the next header line, or the tags of a series. */
    bool has_table;       /* CSV: an earlier result has written something. */
    struct number_text_date date;
    struct number_text_prefix epoch;
};

static void put_all(struct bytes *out, const struct bytes *part)
{
    bytes_put(out, part->data, part->size);
    out->failed = out->failed || part->failed;
}

/* Get the form's state, which is created on first use. Returns NULL, and fails the output, if there
 * is no memory. */
static inline struct text *text_of(struct influxql_response *response)
{
    if (response->own == NULL)
        response->own = calloc(1, sizeof(struct text));
    if (response->own == NULL)
        response->out->failed = true;
    return response->own;
}

static void text_fini(struct influxql_response *response)
{
    struct text *text = response->own;

    bytes_fini(&text->head);
    bytes_fini(&text->header);
    bytes_fini(&text->scratch);
    free(text);
}

/* ---- Cells --------------------------------------------------------------------------------- */

static inline void end_at(struct bytes *out, const char *at)
{
    out->size = (size_t)(at - (char *)out->data);
}

static inline char *put_time(struct influxql_response *response, char *at,
                             const struct influxql_cell *cell, bool json)
{
    int64_t ns = (int64_t)cell->bits, unit_ns = response->style.epoch_ns;
    struct text *text = response->own;

    if (unit_ns == 1000000) /* Grafana uses this unit, and dividing by a constant is much faster. */
        return number_text_near(at, ns / 1000000, &text->epoch);
    if (unit_ns > 0 || !json)
        return number_text_near(at, unit_ns > 1 ? ns / unit_ns : ns, &text->epoch);
    *at = '"';
    at = number_text_time(at + 1, ns, cell->offset_s, &text->date);
    *at = '"';
    return at + 1;
}

/* In JSON, a whole float ends with ".0", so that a program which copies it writes a float too. */
static inline char *put_float(char *at, uint64_t bits, bool json)
{
    double size = fabs(float_from_bits(bits));

    at = number_text_float(at, bits, json);
    if (json && (size < 0x1p53 ? (double)(int64_t)size == size : size < 1e21))
        return stpcpy(at, ".0");
    return at;
}

/* Write any cell except a string. */
static inline char *put_value(struct influxql_response *response, char *at,
                              const struct influxql_cell *cell, bool json)
{
    if (cell->type == FIELD_FLOAT && number_text_is_finite(cell->bits))
        return put_float(at, cell->bits, json);
    if (cell->type == FIELD_INT)
        return number_text_int(at, (int64_t)cell->bits);
    if (cell->type == INFLUXQL_CELL_TIME)
        return put_time(response, at, cell, json);
    if (cell->type == FIELD_UINT || cell->type == FIELD_BOOL)
        return number_text_value(at, (enum field_type)cell->type, cell->bits);
    return json ? stpcpy(at, "null") : at;
}

/* ---- Strings ------------------------------------------------------------------------------- */

static void csv_text(struct bytes *out, struct slice text)
{
    if (text.size > 0 && (text.data[0] == ' ' || text.data[0] == '\t'))
        quoted_text_csv(out, '\0', text);
    else
        quoted_text_csv_if_needed(out, ',', text);
}

/* Write a string at `at`, which is the end of the output and has space for it and two quotes.
 * Returns the new end, or NULL if there is no memory. */
static inline __attribute__((always_inline)) char *put_string(struct bytes *out, char *at,
                                                              struct slice text, bool json)
{
    if (plain_text_copy(at + json, text, json) && (json || text.size == 0 || text.data[0] != ' ')) {
        if (json)
            at[0] = at[text.size + 1] = '"';
        return at + text.size + (json ? 2 : 0);
    }
    end_at(out, at);
    if (json)
        quoted_text_json(out, text);
    else
        csv_text(out, text);
    return number_text_reserve(out, RESERVE);
}

/* Write the cells of one row, and its end. */
static inline __attribute__((always_inline)) void
put_cells(struct influxql_response *response, const struct influxql_cell *cells, bool json)
{
    struct bytes *out = response->out;
    char *at = number_text_reserve(out, RESERVE);

    for (uint32_t i = 0, count = response->column_count; i < count && at != NULL; i++) {
        *at++ = json && i == 0 ? '[' : ',';
        end_at(out, cells[i].type == FIELD_STRING ? at : put_value(response, at, &cells[i], json));
        if (cells[i].type == FIELD_STRING)
            (json ? quoted_text_json : csv_text)(out, cells[i].text);
        at = number_text_reserve(out, RESERVE);
    }
    if (at != NULL)
        end_at(out, mempcpy(at, json ? "]" : "\n", 1));
}

/* ---- Runs ---------------------------------------------------------------------------------- */

/* Make sure that `size` bytes follow `at`, which is the end of the output. *end is the end of its
 * memory. Returns `at`, which may have moved, or NULL if there is no memory. */
static inline char *ensure_space(struct bytes *out, char *at, char **end, size_t size)
{
    if ((size_t)(*end - at) >= size)
        return at;
    end_at(out, at);
    at = number_text_reserve(out, size);
    *end = (char *)out->data + out->capacity;
    return at;
}

/* Write the cells after the time. Returns the end of the output, or NULL. */
static inline __attribute__((always_inline)) char *put_values(struct influxql_response *response,
                                                              const struct influxql_run *run,
                                                              uint32_t row, char *at, bool json)
{
    struct bytes *out = response->out;
    char *end = (char *)out->data + out->capacity;
    const struct points *values = run->values;
    const uint32_t *terms = run->terms;

    for (uint32_t i = 0, count = response->column_count - 1; i < count && at != NULL; i++) {
        const struct points *points = &values[terms[i]];
        uint8_t code = points->present[row];
        struct influxql_cell cell = {.type = code != 0 ? points_type(points->type, code) : 0,
                                     .bits = code != 0 ? points->bits[row] : 0};
        size_t size = cell.type == FIELD_STRING ? column_string_size(cell.bits) : 0;

        at = ensure_space(out, at, &end, RESERVE + size);
        if (at == NULL)
            break;
        *at++ = ',';
        if (cell.type != FIELD_STRING) {
            at = put_value(response, at, &cell, json);
            continue;
        }
        at = put_string(
            out, at,
            (struct slice){size > 0 ? points->text + column_string_offset(cell.bits) : "", size},
            json);
        end = (char *)out->data + out->capacity;
    }
    return at;
}

/* Write the rows from `first` up to `end`, or until the output is full. Each begins with `head`.
 * Returns the row after the last one. */
static inline __attribute__((always_inline)) uint32_t put_rows(struct influxql_response *response,
                                                               const struct influxql_run *run,
                                                               uint32_t first, uint32_t end,
                                                               struct slice head, bool json)
{
    struct bytes *out = response->out;
    char time[TIME_SIZE_MAX] = {0}; /* Rows of several series often share it. */
    size_t time_size = 0;
    uint32_t row = first;

    do {
        int64_t time_ns = run->times_ns[row];
        char *at = number_text_reserve(out, head.size + RESERVE + 1), *time_at;

        if (at == NULL)
            return end;
        if (!json && head.size <= SHORT_HEAD)
            memcpy(at, head.data, SHORT_HEAD);
        else
            memcpy(at, head.data, head.size);
        at += head.size;
        *at++ = json ? '[' : ',';
        if (row > first && time_ns == run->times_ns[row - 1]) {
            memcpy(at, time, TIME_SIZE_MAX);
            at += time_size;
        } else {
            struct influxql_cell cell = {.bits = (uint64_t)time_ns};

            if (run->zone != NULL)
                cell.offset_s = influxql_response_offset_s(response, run, time_ns);
            time_at = at;
            at = put_time(response, at, &cell, json);
            time_size = (size_t)(at - time_at);
            if (row + 1 < end && time_ns == run->times_ns[row + 1])
                memcpy(time, time_at, time_size);
        }
        at = put_values(response, run, row, at, json);
        if (at == NULL)
            return end;
        *at = json ? ']' : '\n';
        end_at(out, at + 1);
    } while (++row < end && out->size < run->out_max);
    return row;
}

/* ---- CSV ----------------------------------------------------------------------------------- */

/* Escape a tag's name or value as in line protocol. */
static void csv_tag_part(struct bytes *out, const char *before, struct slice text)
{
    size_t from = 0;

    bytes_put_text(out, before);
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] != ',' && text.data[i] != ' ' && text.data[i] != '=')
            continue;
        bytes_put(out, text.data + from, i - from);
        bytes_put_text(out, "\\");
        from = i;
    }
    bytes_put(out, text.data + from, text.size - from);
}

static void csv_head(struct text *text, const struct influxql_series *series)
{
    struct bytes *head = &text->head, *tags = &text->scratch;

    bytes_clear(tags);
    for (uint32_t i = 0; i < series->tag_count; i++) {
        if (series->tags[i].value.size == 0)
            continue;
        csv_tag_part(tags, tags->size > 0 ? "," : "", series->tags[i].name);
        csv_tag_part(tags, "=", series->tags[i].value);
    }
    bytes_clear(head);
    csv_text(head, series->name);
    bytes_put_text(head, ",");
    csv_text(head, bytes_text(tags));
    head->failed = head->failed || tags->failed;
}

static void csv_series(struct influxql_response *response, const struct influxql_series *series)
{
    struct text *text = text_of(response);
    struct bytes header;

    if (text == NULL)
        return;
    header = text->scratch;
    bytes_clear(&header);
    bytes_put_text(&header, "name,tags");
    for (uint32_t i = 0; i < response->column_count; i++) {
        bytes_put_text(&header, ",");
        csv_text(&header, slice_from_text(series->columns[i]));
    }
    bytes_put_text(&header, "\n");
    if (response->series == 0 || !slice_equal(bytes_text(&header), bytes_text(&text->header))) {
        bytes_put_text(response->out, text->has_table || response->series > 0 ? "\n" : "");
        put_all(response->out, &header);
    }
    text->scratch = text->header;
    text->header = header;
    csv_head(text, series);
}

static uint32_t csv_run(struct influxql_response *response, const struct influxql_run *run,
                        uint32_t first)
{
    struct text *text = text_of(response);

    if (text == NULL)
        return run->count;
    if (text->head.failed || number_text_reserve(&text->head, SHORT_HEAD) == NULL) {
        response->out->failed = true;
        return run->count;
    }
    return put_rows(response, run, first, run->count, bytes_slice(&text->head), false);
}

static void csv_row(struct influxql_response *response, const struct influxql_cell *cells)
{
    struct text *text = text_of(response);

    if (text == NULL)
        return;
    put_all(response->out, &text->head);
    put_cells(response, cells, false);
}

static void csv_error(struct bytes *out, const char *error)
{
    bytes_put_text(out, "error\n");
    csv_text(out, slice_from_text(error));
    bytes_put_text(out, "\n");
}

static void csv_result(struct influxql_response *response, enum err code, const char *error)
{
    struct text *text = text_of(response);

    if (text == NULL)
        return;
    text->has_table = text->has_table || response->series > 0;
    if (code == ERR_OK)
        return;
    bytes_put_text(response->out, text->has_table ? "\n" : "");
    csv_error(response->out, error); /* InfluxDB omits the error, which looks like success. */
    text->has_table = true;
}

static void csv_end(struct influxql_response *response)
{
    (void)response;
}

const struct influxql_form influxql_text_csv = {.series = csv_series,
                                                .row = csv_row,
                                                .run = csv_run,
                                                .result = csv_result,
                                                .end = csv_end,
                                                .fini = text_fini,
                                                .can_retract = true};

/* ---- JSON ---------------------------------------------------------------------------------- */

struct json_writer {
    struct bytes *out;
    bool pretty;
    int depth; /* The number of open brackets. It is tracked only if `pretty`. */
};

static struct json_writer writer_at(const struct influxql_response *response, int depth)
{
    return (struct json_writer){response->out, response->style.pretty, depth};
}

static void break_line(struct json_writer *writer)
{
    bytes_put_text(writer->out, "\n");
    for (int i = 0; i < writer->depth; i++)
        bytes_put_text(writer->out, "    ");
}

static void lay_out(struct json_writer *writer, const char *text)
{
    for (; *text != '\0'; text++) {
        bool opens = *text == '{' || *text == '[';

        if (*text == '}' || *text == ']') {
            writer->depth--;
            break_line(writer);
        }
        bytes_put(writer->out, text, 1);
        writer->depth += opens;
        if (opens || *text == ',')
            break_line(writer);
        else if (*text == ':')
            bytes_put_text(writer->out, " ");
    }
}

/* Append JSON punctuation and keys, which need no escaping. */
static inline __attribute__((always_inline)) void syntax(struct json_writer *writer,
                                                         const char *text)
{
    size_t size = strlen(text);
    char *at;

    if (writer->pretty) {
        lay_out(writer, text);
        return;
    }
    at = number_text_reserve(writer->out, size + 1);
    if (at != NULL)
        end_at(writer->out, mempcpy(at, text, size));
}

static void json_text(struct bytes *out, struct slice text)
{
    char *at = number_text_reserve(out, text.size + 2);

    if (at != NULL)
        at = put_string(out, at, text, true);
    if (at != NULL)
        end_at(out, at);
}

static inline __attribute__((always_inline)) void
json_string(struct json_writer *writer, const char *before, struct slice text, const char *after)
{
    syntax(writer, before);
    json_text(writer->out, text);
    syntax(writer, after);
}

static void open_result(struct influxql_response *response, const char *after)
{
    bool first = response->results == 0 || response->style.chunk_rows > 0;
    struct json_writer writer = writer_at(response, first ? 0 : RESULT_DEPTH - 1);
    char number[NUMBER_TEXT_CAPACITY];

    *number_text_uint(number, response->results) = '\0';
    syntax(&writer, first ? "{\"results\":[" : ",");
    syntax(&writer, "{\"statement_id\":");
    syntax(&writer, number);
    syntax(&writer, after);
}

static void close_rows(struct influxql_response *response, const struct text *text,
                       const char *after)
{
    struct json_writer writer = writer_at(response, SERIES_DEPTH + (text->rows > 0));

    syntax(&writer, text->rows > 0 ? "]" : "");
    syntax(&writer, after);
}

static void json_head(struct json_writer *writer, const struct influxql_series *series)
{
    if (series->name.size > 0)
        json_string(writer, "\"name\":", series->name, ",");
    for (uint32_t i = 0; i < series->tag_count; i++) {
        json_string(writer, i == 0 ? "\"tags\":{" : ",", series->tags[i].name, ":");
        json_string(writer, "", series->tags[i].value, i + 1 == series->tag_count ? "}," : "");
    }
    syntax(writer, "\"columns\":[");
    for (size_t i = 0; series->columns[i] != NULL; i++)
        json_string(writer, i > 0 ? "," : "", slice_from_text(series->columns[i]), "");
    syntax(writer, "]");
}

static void json_series(struct influxql_response *response, const struct influxql_series *series)
{
    bool own_chunk = response->style.chunk_rows > 0 && !response->is_short;
    struct text *text = text_of(response);

    if (text == NULL)
        return;
    if (response->series > 0)
        close_rows(response, text, own_chunk ? "}],\"partial\":true}]}\n" : "},{");
    if (response->series == 0 || own_chunk)
        open_result(response, ",\"series\":[{");
    bytes_clear(&text->head);
    json_head(&(struct json_writer){&text->head, response->style.pretty, SERIES_DEPTH}, series);
    put_all(response->out, &text->head);
    text->rows = 0;
}

static void cut_series(struct influxql_response *response, struct text *text)
{
    close_rows(response, text, ",\"partial\":true}],\"partial\":true}]}\n");
    text->rows = 0;
}

static void pretty_row(struct influxql_response *response, const struct influxql_cell *cells,
                       bool first)
{
    struct json_writer writer = writer_at(response, SERIES_DEPTH + !first);

    syntax(&writer, first ? ",\"values\":[[" : ",[");
    for (uint32_t i = 0; i < response->column_count; i++) {
        char *at = number_text_reserve(writer.out, RESERVE);

        if (cells[i].type == FIELD_STRING)
            quoted_text_json(writer.out, cells[i].text);
        else if (at != NULL)
            end_at(writer.out, put_value(response, at, &cells[i], true));
        syntax(&writer, i + 1 < response->column_count ? "," : "]");
    }
}

static void json_row(struct influxql_response *response, const struct influxql_cell *cells)
{
    struct text *text = text_of(response);

    if (text == NULL)
        return;
    if (response->style.chunk_rows > 0 && text->rows == response->style.chunk_rows) {
        cut_series(response, text);
        open_result(response, ",\"series\":[{");
        put_all(response->out, &text->head);
    }
    if (response->style.pretty) {
        pretty_row(response, cells, text->rows == 0);
    } else {
        syntax(&(struct json_writer){.out = response->out},
               text->rows == 0 ? ",\"values\":[" : ",");
        put_cells(response, cells, true);
    }
    text->rows++;
}

static uint32_t json_run(struct influxql_response *response, const struct influxql_run *run,
                         uint32_t first)
{
    uint32_t chunk_rows = response->style.chunk_rows, end = run->count;
    struct text *text = text_of(response);

    if (text == NULL)
        return end;
    /* The first row of a chunk comes with more punctuation. */
    if (response->style.pretty || text->rows == 0 || text->rows == chunk_rows) {
        influxql_response_cells(response, run, first);
        json_row(response, run->cells);
        return first + 1;
    }
    if (chunk_rows > 0)
        end = (uint32_t)min_u64(end, first + (chunk_rows - text->rows));
    end = put_rows(response, run, first, end, (struct slice){",", 1}, true);
    text->rows += end - first;
    return end;
}

static void json_result(struct influxql_response *response, enum err code, const char *error)
{
    struct json_writer writer = writer_at(response, RESULT_DEPTH);
    struct text *text = text_of(response);

    if (text == NULL)
        return;
    if (response->series == 0) {
        open_result(response, "");
    } else if (code != ERR_OK && response->style.chunk_rows > 0) {
        cut_series(response, text);
        open_result(response, "");
    } else {
        close_rows(response, text, "}]");
    }
    for (uint32_t i = 0; i < response->warning_count; i++) {
        syntax(&writer, i == 0 ? ",\"messages\":[" : ",");
        json_string(&writer,
                    "{\"level\":\"warning\",\"text\":", slice_from_text(response->warnings[i]),
                    i + 1 == response->warning_count ? "}]" : "}");
    }
    if (code != ERR_OK)
        json_string(&writer, ",\"error\":", slice_from_text(error), "");
    syntax(&writer, response->style.chunk_rows > 0 ? "}]}\n" : "}");
}

static void json_end(struct influxql_response *response)
{
    struct json_writer writer = writer_at(response, RESULT_DEPTH - 1);

    if (response->results == 0)
        bytes_put_text(response->out, "{}\n");
    else if (response->style.chunk_rows == 0)
        syntax(&writer, "]}\n");
}

const struct influxql_form influxql_text_json = {.series = json_series,
                                                 .row = json_row,
                                                 .run = json_run,
                                                 .result = json_result,
                                                 .end = json_end,
                                                 .fini = text_fini,
                                                 .can_retract = true};

void influxql_text_refuse(const struct influxql_style *style, const char *error, struct bytes *out)
{
    if (style->form == &influxql_text_csv)
        csv_error(out, error);
    else
        json_string(&(struct json_writer){out, style->pretty, 0},
                    "{\"error\":", slice_from_text(error), "}\n");
}
