#include "node/influxql/influxql_answer.h"

#include <inttypes.h>
#include <stdio.h>

#include "node/query/json_text.h"

static struct slice slice_of(const char *text)
{
    return (struct slice){text, strlen(text)};
}

static void put(struct influxql_answer *answer, const char *text)
{
    bytes_put(&answer->out, text, strlen(text));
}

/* ---- CSV ----------------------------------------------------------------------------------- */

static void csv_cell(struct influxql_answer *answer, struct slice text)
{
    bool quoted = text.size > 0 && text.data[0] == ' ';

    for (size_t i = 0; i < text.size; i++)
        quoted = quoted || strchr(",\"\r\n", text.data[i]) != NULL;
    put(answer, quoted ? "\"" : "");
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] == '"')
            put(answer, "\"");
        bytes_put(&answer->out, &text.data[i], 1);
    }
    put(answer, quoted ? "\"" : "");
}

static void csv_table(struct influxql_answer *answer, const char *first, const char *const *columns)
{
    put(answer, answer->has_table ? "\n" : "");
    answer->has_table = true;
    put(answer, first);
    for (; columns != NULL && *columns != NULL; columns++) {
        put(answer, ",");
        csv_cell(answer, slice_of(*columns));
    }
    put(answer, "\n");
}

static void csv_row(struct influxql_answer *answer, const struct influxql_cell *cells)
{
    csv_cell(answer, answer->name);
    put(answer, ",");
    for (size_t i = 0; answer->columns[i] != NULL; i++) {
        put(answer, ",");
        csv_cell(answer, cells[i].text);
    }
    put(answer, "\n");
}

static void csv_error(struct influxql_answer *answer, const char *error)
{
    csv_table(answer, "error", NULL);
    csv_cell(answer, slice_of(error));
    put(answer, "\n");
}

/* ---- JSON ---------------------------------------------------------------------------------- */

static void break_line(struct influxql_answer *answer)
{
    if (!answer->pretty)
        return;
    put(answer, "\n");
    for (uint32_t i = 0; i < answer->depth; i++)
        put(answer, "    ");
}

/* Append brackets, commas and keys of our own, laid out if that was asked for. */
static void syntax(struct influxql_answer *answer, const char *text)
{
    for (; *text != '\0'; text++) {
        bool opens = *text == '{' || *text == '[';

        if (*text == '}' || *text == ']') {
            answer->depth--;
            break_line(answer);
        }
        bytes_put(&answer->out, text, 1);
        answer->depth += opens;
        if (opens || *text == ',')
            break_line(answer);
        else if (*text == ':' && answer->pretty)
            put(answer, " ");
    }
}

static void json_string(struct influxql_answer *answer, const char *before, struct slice text,
                        const char *after)
{
    syntax(answer, before);
    json_text_put(&answer->out, text);
    syntax(answer, after);
}

static void open_result(struct influxql_answer *answer)
{
    char text[32];

    syntax(answer, answer->depth == 0 ? "{\"results\":[" : ",");
    (void)snprintf(text, sizeof text, "{\"statement_id\":%" PRIu32, answer->results);
    syntax(answer, text);
}

static void open_series(struct influxql_answer *answer, bool first)
{
    if (first)
        open_result(answer);
    syntax(answer, first ? ",\"series\":[{" : ",{");
    if (answer->name.size > 0)
        json_string(answer, "\"name\":", answer->name, ",");
    syntax(answer, "\"columns\":[");
    for (size_t i = 0; answer->columns[i] != NULL; i++)
        json_string(answer, i > 0 ? "," : "", slice_of(answer->columns[i]), "");
    syntax(answer, "]");
    answer->rows = 0;
}

static void close_series(struct influxql_answer *answer)
{
    syntax(answer, answer->rows > 0 ? "]}" : "}");
}

static void json_row(struct influxql_answer *answer, const struct influxql_cell *cells)
{
    if (answer->chunk_rows > 0 && answer->rows == answer->chunk_rows) {
        syntax(answer, "],\"partial\":true}],\"partial\":true}]}\n");
        open_series(answer, true);
    }
    syntax(answer, answer->rows == 0 ? ",\"values\":[[" : ",[");
    for (size_t i = 0; answer->columns[i] != NULL; i++) {
        syntax(answer, i > 0 ? "," : "");
        if (cells[i].bare)
            bytes_put(&answer->out, cells[i].text.data, cells[i].text.size);
        else
            json_text_put(&answer->out, cells[i].text);
    }
    syntax(answer, "]");
    answer->rows++;
}

static void json_result(struct influxql_answer *answer, const char *warning, const char *error)
{
    if (answer->columns == NULL) {
        open_result(answer);
    } else {
        close_series(answer);
        syntax(answer, "]");
    }
    if (warning[0] != '\0')
        json_string(answer, ",\"messages\":[{\"level\":\"warning\",\"text\":", slice_of(warning),
                    "}]");
    if (error[0] != '\0')
        json_string(answer, ",\"error\":", slice_of(error), "");
    syntax(answer, answer->chunk_rows > 0 ? "}]}\n" : "}");
}

/* ---- Both ---------------------------------------------------------------------------------- */

void influxql_answer_series(struct influxql_answer *answer, struct slice name,
                            const char *const *columns)
{
    bool first = answer->columns == NULL;

    answer->name = name;
    answer->columns = columns;
    if (answer->csv) {
        if (first)
            csv_table(answer, "name,tags", columns);
        return;
    }
    if (!first)
        close_series(answer);
    open_series(answer, first);
}

void influxql_answer_row(struct influxql_answer *answer, const struct influxql_cell *cells)
{
    if (answer->csv)
        csv_row(answer, cells);
    else
        json_row(answer, cells);
}

void influxql_answer_result(struct influxql_answer *answer, const char *warning, const char *error)
{
    if (!answer->csv)
        json_result(answer, warning, error);
    else if (error[0] != '\0') /* InfluxDB leaves it out, which looks like success. */
        csv_error(answer, error);
    answer->columns = NULL;
    answer->results++;
}

void influxql_answer_end(struct influxql_answer *answer)
{
    if (answer->depth > 0)
        syntax(answer, "]}\n");
    else if (answer->results == 0 && !answer->csv)
        put(answer, "{}\n");
}

void influxql_answer_refuse(struct influxql_answer *answer, const char *error)
{
    bytes_fini(&answer->out);
    *answer = (struct influxql_answer){.csv = answer->csv, .pretty = answer->pretty};
    if (answer->csv)
        csv_error(answer, error);
    else
        json_string(answer, "{\"error\":", slice_of(error), "}\n");
}
