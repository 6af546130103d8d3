#include "client/cli/read/csv.h"

#include <stdio.h>
#include <stdlib.h>

#include "storage/text/epoch.h"

enum { TIME_SIZE_MAX = 80, CLOCK_SIZE_MAX = 8 };

static void forget_annotations(struct csv_header *header)
{
    csv_cells_fini(&header->groups);
    csv_cells_fini(&header->datatypes);
    csv_cells_fini(&header->defaults);
}

void csv_reset(struct csv *csv)
{
    forget_annotations(&csv->header);
    csv_cells_fini(&csv->header.titles);
    free(csv->header.columns);
    csv->header.columns = NULL;
    bytes_fini(&csv->header.names);
    csv_cells_fini(&csv->cells);
    bytes_fini(&csv->buffer);
    csv->state = CSV_ABOVE;
    csv->separator = 0;
    csv->cr_is_text = csv->amid_rows = csv->after_units = false;
    csv->above = csv->undivided = 0;
}

enum err csv_end(const struct csv *csv, const struct draft *draft)
{
    if (csv->state != CSV_ABOVE || csv->above == 0)
        return ERR_OK;
    if (csv->undivided == csv->above ||
        (strchr(csv->first.text, '|') != NULL && strpbrk(csv->first.text, ",;") == NULL))
        return err_set(ERR_CORRUPT,
                       "the columns are not separated by commas, semicolons or tabs: replace the "
                       "delimiter, as with tr '|' ';'; the file begins with \"%s\"",
                       csv->first.text);
    if (draft->options->time != NULL)
        return err_set(ERR_CORRUPT,
                       "--time: found no column \"%s\" separated by commas, semicolons or tabs; "
                       "the file begins with \"%s\"",
                       draft->options->time, csv->first.text);
    return err_set(ERR_CORRUPT,
                   "found no column of times separated by commas, semicolons or tabs: specify it "
                   "with --time NAME, or several with --time A,B,C and --time-format; the file "
                   "begins with \"%s\"",
                   csv->first.text);
}

/* ---- Rows ---------------------------------------------------------------------------------- */

static inline __attribute__((always_inline)) struct slice text_at(const struct csv *csv,
                                                                  uint32_t at)
{
    struct slice text = csv->header.keeps_blanks && at < csv->cells.count
                            ? csv->cells.texts[at]
                            : csv_cells_at(&csv->cells, at);

    return text.size > 0 ? text : csv_cells_at(&csv->header.defaults, at);
}

static bool is_quoted(const struct csv *csv, uint32_t at)
{
    return at < csv->cells.count && csv->cells.quoted[at];
}

/* InfluxDB 1.x does not quote its strings, but writes no number like 007, +49, 1.10 or 1,5. */
static bool is_influx_string(struct slice text)
{
    if (!cell_has_digit_first(text) || cell_look(text) < CELL_WHOLE)
        return false;
    (void)slice_take(&text, "-");
    for (size_t i = 0; i < text.size; i++)
        if (text.data[i] == ',' || text.data[i] == ' ' || (text.data[i] == '+' && i == 0))
            return true;
    if (text.size > 1 && *text.data == '0' && text.data[1] != '.')
        return true;
    return text.size > 2 && text.data[text.size - 1] == '0' && text.data[text.size - 2] != '.' &&
           cell_look(text) >= CELL_POINT && memchr(text.data, 'e', text.size) == NULL;
}

static enum err add_cell(struct csv *csv, struct draft *draft, uint32_t at)
{
    const struct csv_header *header = &csv->header;
    const struct csv_column *column = &header->columns[at];
    struct draft_value value = {text_at(csv, at), DRAFT_CELL, .type = column->type};

    /* If even the time is quoted, the file quotes every cell, and "" is just an empty cell. */
    if (value.text.size == 0 && is_quoted(csv, at) &&
        (header->ours || !is_quoted(csv, header->time_at)))
        value.form = DRAFT_QUOTED;
    else if (value.text.size == 0 && column->role != CSV_VALUE)
        return ERR_OK;
    if (value.text.size == 0 && column->type == FIELD_STRING && header->ours &&
        is_quoted(csv, header->time_at) && header->titles.quoted[0])
        return err_set(
            ERR_CANCELED,
            "column \"%s\": the file quotes all texts, so \"\" may be an empty string or "
            "a missing value; import the original export, or remove :string from the "
            "title to skip such cells",
            quote(column->name).text);
    if (header->is_influx && csv->separator == ',' && value.type == 0 &&
        is_influx_string(value.text))
        value.type = FIELD_STRING;
    switch (column->role) {
    case CSV_OPEN:
        draft->names.needs_tags = true;
        return draft_column(draft, column->name, &value, false);
    case CSV_TAG:
        return draft_tag(draft, column->name, value.text);
    case CSV_FIELD:
        return draft_field(draft, column->name, value);
    case CSV_VALUE:
        draft->field = text_at(csv, header->field_at);
        return draft_field(draft, draft->field, value);
    case CSV_TAG_LIST:
        return csv_tags_add(&csv->findings.tags, draft, value.text, &csv->buffer);
    default:
        return ERR_OK;
    }
}

/* Undo the escapes of formula.h, if the row is marked as having them. */
static void unescape(struct csv *csv)
{
    struct slice time = csv_cells_at(&csv->cells, 0);
    size_t date_size = strlen("2026-01-31");

    if (csv->header.may_escape && is_quoted(csv, 0) && time.size > date_size &&
        time.data[date_size] == 'T' && csv_cells_unescape(&csv->cells))
        csv->cells.quoted[0] = false; /* The quotes only marked the row as escaped. */
}

/* Without --table, the file of a logger names the table and the station itself. */
static enum err begin_row(const struct csv *csv, struct draft *draft)
{
    const struct logger *logger = &draft->logger;
    enum err err;

    if (logger->kind == LOGGER_NONE || draft->options->table != NULL ||
        csv->header.table_at != CSV_NONE)
        return draft_begin(draft, text_at(csv, csv->header.table_at), csv->header.ours);
    err = draft_begin(draft, (struct slice){logger->table, strlen(logger->table)}, false);
    for (size_t i = 0; i < draft->options->constant_count; i++)
        if (slice_is(draft->options->constants[i].name, "station"))
            return err;
    if (err == ERR_OK)
        err = draft_tag(draft, (struct slice){"station", 7},
                        (struct slice){logger->station, strlen(logger->station)});
    return err;
}

/* Whether the text is a time of day, as 12:00, or in a form that needs --time-format, as 12.00. */
static bool is_time_of_day(struct slice text, const struct intake_options *options)
{
    if (text.size > 2 && (text.data[1] == ':' || text.data[2] == ':'))
        return true;
    return text.size > 0 && text.size <= CLOCK_SIZE_MAX && options->unit_ns == 0 &&
           *text.data >= '0' && *text.data <= '9';
}

/* Join the columns of the time with spaces. Returns false if the last one stands alone. */
static bool join_time(const struct csv *csv, const struct draft *draft, char out[TIME_SIZE_MAX],
                      struct slice *time)
{
    const struct csv_header *header = &csv->header;
    size_t size = 0;

    if (header->part_count == 0 || !((header->joins && draft->options->time_format != NULL) ||
                                     is_time_of_day(*time, draft->options)))
        return false;
    for (uint32_t i = 0; i <= header->part_count; i++) {
        struct slice part = i < header->part_count ? text_at(csv, header->parts[i]) : *time;

        if (part.size == 0 || size + part.size >= TIME_SIZE_MAX)
            return false;
        memcpy(out + size, part.data, part.size);
        size += part.size;
        out[size++] = ' ';
    }
    *time = (struct slice){out, size - 1};
    return true;
}

static bool is_part(const struct csv_header *header, uint32_t at)
{
    for (uint32_t i = 0; i < header->part_count; i++)
        if (header->parts[i] == at)
            return true;
    return false;
}

static void set_time_title(struct csv *csv, struct draft *draft, bool is_joined)
{
    const struct csv_header *header = &csv->header;
    char parts[INTAKE_TEXT_SIZE];
    size_t size = 0;

    for (uint32_t i = 0; is_joined && i < header->part_count && size < sizeof parts / 2; i++)
        size += (size_t)snprintf(parts + size, sizeof parts - size, "%s%s", i > 0 ? "," : "",
                                 quote(csv_cells_at(&header->titles, header->parts[i])).text);
    csv->is_joined = is_joined;
    draft_time_title(draft, (struct slice){parts, size}, header->columns[header->time_at].name);
}

static enum err read_row(struct csv *csv, struct draft *draft)
{
    const struct csv_header *header = &csv->header;
    struct slice time = text_at(csv, header->time_at);
    char joined[TIME_SIZE_MAX];
    bool is_joined = join_time(csv, draft, joined, &time);
    enum err err = csv_width_row(&csv->findings.width, draft, header, &csv->cells, csv->is_ended);

    if (is_joined != csv->is_joined)
        set_time_title(csv, draft, is_joined);
    if (err == ERR_OK)
        err = begin_row(csv, draft);
    if (err == ERR_OK)
        err = draft_time(draft, time);
    csv->amid_rows |= err == ERR_OK;
    csv->has_rows = true;
    for (uint32_t i = 0; i < header->count && err == ERR_OK; i++)
        if (!is_joined || !is_part(header, i))
            err = add_cell(csv, draft, i);
    return err == ERR_OK ? draft_end(draft) : err;
}

/* ---- Other records ------------------------------------------------------------------------- */

/* Read "#datatype,string,..." or "#datatype string,...". Returns ERR_END if the record is not an
 * annotation. */
static enum err read_annotation(struct csv *csv, struct slice record)
{
    struct csv_header *header = &csv->header;
    size_t quotes = record.data[0] == '"', at = quotes;
    struct csv_cells *cells;
    struct slice word;

    if (at == record.size || record.data[at] != '#')
        return ERR_END;
    while (at < record.size && strchr("\" ,;\t", record.data[at]) == NULL)
        at++;
    word = (struct slice){record.data + quotes, at - quotes};
    if (cell_among(word, "#constant #concat #timezone "))
        return err_set(ERR_CORRUPT, "%s is not supported: use a column, --table or --zone instead",
                       quote(word).text);
    at += quotes;
    if (at >= record.size || !cell_among(word, "#group #datatype #default "))
        return ERR_END;
    if (csv->state != CSV_ANNOTATED)
        forget_annotations(header);
    csv->state = CSV_ANNOTATED;
    record = (struct slice){record.data + at, record.size - at};
    csv->separator = memchr(record.data, '\t', record.size)  ? '\t'
                     : memchr(record.data, ';', record.size) ? ';'
                                                             : ',';
    cells = cell_among(word, "#group ")     ? &header->groups
            : cell_among(word, "#default ") ? &header->defaults
                                            : &header->datatypes;
    return csv_cells_split(cells, record, csv->separator);
}

static enum err split_titles(struct csv *csv, struct slice record)
{
    if (!csv->layout.has_row_names)
        return csv_cells_split(&csv->header.titles, record, csv->separator);
    bytes_clear(&csv->buffer);
    bytes_put(&csv->buffer, &csv->separator, 1);
    bytes_put(&csv->buffer, record.data, record.size);
    if (csv->buffer.failed)
        return err_set(ERR_NO_MEMORY, "a header of %zu bytes", record.size);
    return csv_cells_split(&csv->header.titles, bytes_text(&csv->buffer), csv->separator);
}

/* `layout` is NULL for a header that was recognized by its titles. */
static enum err read_header(struct csv *csv, struct draft *draft, struct slice record, bool by_cr,
                            const struct csv_layout *layout)
{
    struct csv_header *header = &csv->header;
    enum err err = split_titles(csv, record);

    if (csv->above > 0)
        draft_note(draft, DRAFT_ABOVE, "this line is the header; skipped \"%s\"%s above it",
                   csv->first.text, csv->above > 1 ? " and the other lines" : "");
    if (csv->state != CSV_ANNOTATED)
        forget_annotations(header);
    if (header->titles.filled == 2 && cell_among(csv_cells_at(&header->titles, 1), "error ") &&
        cell_among(csv_cells_at(&header->titles, 2), "reference ")) {
        csv->state = CSV_FAILED;
        return err;
    }
    if (err == ERR_OK)
        err = csv_header_read(header, draft, layout);
    if (err == ERR_OK)
        set_time_title(csv, draft, false);
    csv->state = err == ERR_OK ? CSV_ROWS : CSV_LOST;
    csv->cr_is_text = err == ERR_OK && header->ours && !by_cr;
    csv->amid_rows = csv->has_rows = false;
    draft->separator = csv->separator;
    return err;
}

/* Whether the record is a header with any of the separators. If so, that separator is adopted. */
static bool find_separator(struct csv *csv, const struct draft *draft, struct slice record)
{
    char separator = csv_header_separator(draft, record, &csv->cells);

    if (separator != 0)
        csv->separator = separator;
    return separator != 0;
}

static bool is_like_time(struct slice text)
{
    int64_t ns;

    return epoch_read(text, 1, &ns) != ERR_NOT_FOUND ||
           calendar_read(text, NULL, &ns) != ERR_NOT_FOUND;
}

/* Whether a record above the header has a time, first or in the rows' column, and a number. */
static bool is_dated_reading(struct csv *csv, const struct draft *draft, struct slice record)
{
    bool has_time = false, has_number = false;

    if (csv_cells_split(&csv->cells, record, csv->layout.separator) != ERR_OK)
        return false;
    for (uint32_t i = 0; i < csv->cells.count; i++) {
        struct slice cell = csv_cells_at(&csv->cells, i);

        if (!has_time && (i == 0 || i == csv->layout.time_at) &&
            draft_time_kind(draft, cell) > DRAFT_TIME_CLOCK)
            has_time = true;
        else
            has_number |= cell_look(cell) >= CELL_WHOLE;
    }
    return has_time && has_number;
}

/* Whether a record above the header is a row. A preamble may have a single dated reading. */
static bool is_row_above(struct csv *csv, const struct draft *draft, struct slice record)
{
    const struct csv_layout *layout = &csv->layout;

    if (record.data[0] != '#' && is_dated_reading(csv, draft, record) && csv->dated++ > 0)
        return true;
    return csv_cells_split(&csv->cells, record, layout->separator) == ERR_OK &&
           csv->cells.filled == layout->width && csv->cells.filled > 2 &&
           draft_time_kind(draft, csv_cells_at(&csv->cells, layout->time_at)) > DRAFT_TIME_NUMBER;
}

static enum err pass_over(struct csv *csv, struct draft *draft, struct slice record)
{
    struct slice first = {record.data, 0};

    while (first.size < record.size && strchr(",;\t", record.data[first.size]) == NULL)
        first.size++;
    draft_time_see_words(draft, record);
    csv->undivided += csv->state == CSV_ABOVE && first.size == record.size;
    if (csv->state == CSV_ABOVE && csv->above++ == 0)
        csv->first = quote(record);
    if (csv->state == CSV_ABOVE && csv->above > CSV_ABOVE_MAX)
        return csv_end(csv, draft);
    if (csv->state == CSV_LOST ||
        (csv->layout.line == 0 ? first.size < record.size && is_like_time(first)
                               : is_row_above(csv, draft, record)))
        return err_set(ERR_INVALID, "no valid header precedes this row");
    return ERR_OK;
}

/* Whether the record is the row of units or of processing below a TOA5 header. The line above the
 * header is not required, since people remove it for other programs. */
static bool is_toa5_metadata(struct csv *csv, struct slice time)
{
    bool is_processing = csv->after_units && time.size == 0;

    csv->after_units = !csv->amid_rows && slice_equal(time, (struct slice){"TS", 2}) &&
                       cell_among(csv->header.columns[csv->header.time_at].name, "TIMESTAMP ");
    return csv->after_units || is_processing;
}

/* Whether the record has only words, and no time. */
static bool is_text(const struct csv *csv, struct slice time)
{
    if (time.size > 0 && *time.data >= '0' && *time.data <= '9')
        return false;
    for (uint32_t i = 0; i < csv->cells.count; i++)
        if (cell_look(csv_cells_at(&csv->cells, i)) >= CELL_WHOLE)
            return false;
    return !is_like_time(time);
}

/* Whether a record that begins with # is a comment, and not a row whose first cell is invalid. */
static bool is_comment(const struct csv *csv, const struct draft *draft)
{
    struct slice first = csv_cells_at(&csv->cells, 0);
    struct slice time = csv_cells_at(&csv->cells, csv->header.time_at);

    /* Prose may have any number in the place of the time. */
    if (csv->cells.count < csv->header.count && (first.size < 2 || first.data[1] == ' '))
        return csv->header.time_at == 0 || draft_time_kind(draft, time) <= DRAFT_TIME_NUMBER;
    if (csv->cells.count < csv->header.count)
        return !is_like_time(time);
    return csv->header.time_at == 0 && !(csv->cells.filled > 1 && cell_is_error(first));
}

/* Whether a record of words is a row with a bad time, and not the units: it is as wide as the rows,
 * and has words only in columns in which the survey found words. */
static bool is_row_of_words(const struct csv *csv, struct draft *draft)
{
    const struct csv_header *header = &csv->header;
    const char *table = draft->options->table;

    if (csv->cells.count < header->count || csv->cells.filled < 2)
        return false;
    if (cell_is_error(csv_cells_at(&csv->cells, header->time_at)))
        return true;
    if (table == NULL || draft->surveying)
        return false;
    for (uint32_t i = 0; i < header->count; i++) {
        struct slice name = header->columns[i].name;
        struct known_column *column;

        if (header->columns[i].role == CSV_OTHER || is_part(header, i) ||
            csv_cells_at(&csv->cells, i).size == 0)
            continue;
        if (known_reserve(&draft->known) != ERR_OK ||
            known_find(&draft->known, slice_from_text(table), name, &column) != ERR_OK ||
            !(column->was_tag || column->shown == FIELD_STRING))
            return false;
    }
    return true;
}

/* Whether the record is another header with the layout of the first. */
static bool repeats_header(const struct csv *csv, struct slice time)
{
    const struct csv_header *header = &csv->header;

    if (csv->layout.line == 0 || header->time_at != csv->layout.time_at || !csv->has_rows ||
        !slice_equal(time, header->columns[header->time_at].name))
        return false;
    return time.size > 0 || is_text(csv, time);
}

static enum err read_under_header(struct csv *csv, struct draft *draft, struct slice record,
                                  bool by_cr)
{
    const struct csv_header *header = &csv->header;
    enum err err = csv_cells_split(&csv->cells, record, csv->separator);
    struct slice time = csv_cells_at(&csv->cells, header->time_at);

    if (record.data[0] == '#' && is_comment(csv, draft)) {
        draft->summary.skipped += !draft->surveying;
        draft_time_see_words(draft, record);
        draft_note(draft, DRAFT_COMMENT, "\"%s\" is treated as a comment", quote(record).text);
        return ERR_OK;
    }
    if (is_toa5_metadata(csv, time))
        return ERR_OK;
    if (err == ERR_OK && repeats_header(csv, time))
        return read_header(csv, draft, record, by_cr, &csv->layout);
    if ((csv->layout.line == 0 || csv->has_rows) &&
        draft_column_number(draft->options->time) == 0 &&
        (csv->amid_rows ? slice_equal(time, header->columns[header->time_at].name)
                        : !is_like_time(time))) {
        if (find_separator(csv, draft, record))
            return read_header(csv, draft, record, by_cr, NULL);
        err = csv_cells_split(&csv->cells, record, csv->separator);
    }
    if (err != ERR_OK)
        return err;
    /* Units may precede the rows, and a legend follow them. A line as wide as the rows might be a
     * header, without which the next rows would be misread. */
    if (!csv->amid_rows && !header->ours &&
        (!csv->has_rows || csv->cells.count < header->count || csv->cells.filled == 1) &&
        is_text(csv, csv_cells_at(&csv->cells, header->time_at)) && !is_row_of_words(csv, draft)) {
        draft->summary.skipped += !draft->surveying;
        draft_time_see_words(draft, record);
        if (!csv->has_rows && cell_among(time, "UTC (UTC) [UTC] "))
            draft->title = (struct time_title){.has_offset = true};
        draft_note(draft, DRAFT_TEXT, "lines without times and numbers are skipped, such as \"%s\"",
                   quote(record).text);
        return ERR_OK;
    }
    unescape(csv);
    return read_row(csv, draft);
}

/* Read the first row of a text without a header, whose columns are named after their numbers. */
static enum err read_bare(struct csv *csv, struct draft *draft, struct slice record, bool by_cr)
{
    enum err err = csv_cells_split(&csv->cells, record, csv->separator);
    struct bytes titles = {0};
    char date[16] = "";

    if (csv->layout.date_at != CSV_NONE)
        (void)snprintf(date, sizeof date, "%u,", (unsigned)csv->layout.date_at + 1);
    if (err == ERR_OK && draft->options->time == NULL)
        err = err_set(ERR_CORRUPT,
                      "no header precedes the rows: with --time %s%u, the columns are named after "
                      "their numbers",
                      date, (unsigned)csv->layout.time_at + 1);
    for (uint32_t i = 0; i < csv->cells.count && err == ERR_OK; i++) {
        char title[32];

        bytes_put(
            &titles, title,
            (size_t)snprintf(title, sizeof title, "column_%u%c", (unsigned)i + 1, csv->separator));
    }
    if (err == ERR_OK)
        err = titles.failed ? err_set(ERR_NO_MEMORY, "the names of the columns")
                            : read_header(csv, draft, bytes_text(&titles), by_cr, &csv->layout);
    bytes_fini(&titles);
    return err == ERR_OK ? read_row(csv, draft) : err;
}

static enum err read_by_layout(struct csv *csv, struct draft *draft, struct slice record,
                               bool by_cr)
{
    if (draft->line < csv->layout.line)
        return pass_over(csv, draft, record);
    csv->separator = csv->layout.separator;
    return csv->layout.is_bare ? read_bare(csv, draft, record, by_cr)
                               : read_header(csv, draft, record, by_cr, &csv->layout);
}

enum logger_kind csv_logger_of(const struct csv *csv, const struct draft *draft,
                               struct slice record)
{
    return draft->logger.kind == LOGGER_NONE && csv->state == CSV_ABOVE ? logger_detect(record)
                                                                        : draft->logger.kind;
}

/* Returns ERR_END if the caller still has to read the record. */
static enum err read_logger_start(struct csv *csv, struct draft *draft, struct slice record)
{
    enum logger_kind kind = csv_logger_of(csv, draft, record);

    if (kind == LOGGER_NONE || kind != logger_detect(record))
        return ERR_END;
    csv->state = CSV_ABOVE;
    return logger_begin(&draft->logger, record, draft->options->path, &csv->cells);
}

enum err csv_read(struct csv *csv, struct draft *draft, struct slice record)
{
    bool by_cr = record.data[record.size - 1] == '\r';
    enum err err;

    csv->is_ended = by_cr || record.data[record.size - 1] == '\n';
    record.size -= record.data[record.size - 1] == '\n';
    record.size -= record.size > 0 && record.data[record.size - 1] == '\r';
    if (csv_layout_is_empty(record)) {
        csv->amid_rows = csv->after_units = false;
        return ERR_OK;
    }
    err = read_logger_start(csv, draft, record);
    if (err == ERR_END)
        err = read_annotation(csv, record);
    if (err != ERR_END)
        return err;
    if (csv->state == CSV_ROWS)
        return read_under_header(csv, draft, record, by_cr);
    if (csv->state == CSV_FAILED) {
        csv->state = CSV_LOST;
        return err_set(ERR_INVALID, "InfluxDB ended the export with an error: %s",
                       quote((struct slice){record.data + 1, record.size - 1}).text);
    }
    if (csv->state == CSV_ABOVE && csv->layout.line > 0)
        return read_by_layout(csv, draft, record, by_cr);
    if (csv->state == CSV_ANNOTATED || find_separator(csv, draft, record))
        return read_header(csv, draft, record, by_cr, NULL);
    return pass_over(csv, draft, record);
}
