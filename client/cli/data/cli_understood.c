#include "client/cli/data/cli_understood.h"

#include <inttypes.h>

#include "client/cli/output/cli_print.h"
#include "storage/text/plural.h"

static bool is_used(const struct known_column *column)
{
    return column->was_tag || column->shown != 0;
}

/* ---- Text ---------------------------------------------------------------------------------- */

static void print_column(FILE *out, const struct known_column *column, int width)
{
    struct quote name = quote(column->name);

    /* The width counts characters, but printf() counts bytes. */
    for (const char *at = name.text; *at != '\0'; at++)
        width += (*at & 0xc0) == 0x80;
    if (column->was_tag)
        fprintf(out, "  %-*s tag\n", width, name.text);
    if (column->shown == 0)
        return;
    fprintf(out, "  %-*s %s", width, name.text, field_type_name(column->shown));
    if (column->values + column->spills > 0)
        fprintf(out, ", %s", plural(column->values, "value").text);
    if (column->spills > 0)
        fprintf(out, ", and %" PRIu64 " of another type", column->spills);
    fputc('\n', out);
}

/* Print the columns table by table, in the order of their first use. */
static void print_columns(FILE *out, const struct known *known, uint32_t columns_max)
{
    const struct known_column *end = known->columns + known->index.used;
    uint32_t left = columns_max, count = 0;
    size_t width = strlen("omitted") - 1;

    for (const struct known_column *column = known->columns; column < end; column++) {
        if (is_used(column) && count++ < columns_max && column->name.size >= width)
            width = column->name.size < QUOTE_MAX ? column->name.size + 1 : QUOTE_MAX + 4;
    }
    for (const struct known_column *first = known->columns; first < end && left > 0; first++) {
        const struct known_column *column = first;

        if (!is_used(first))
            continue;
        while (column > known->columns &&
               !(is_used(column - 1) && slice_equal(column[-1].table, first->table)))
            column--;
        if (column > known->columns)
            continue;
        fprintf(out, "table    %s\n", quote(first->table).text);
        for (column = first; column < end && left > 0; column++) {
            if (is_used(column) && slice_equal(column->table, first->table)) {
                print_column(out, column, (int)width);
                left--;
            }
        }
    }
    if (count > columns_max)
        fprintf(out, "  and %s; --dry-run --json lists all\n",
                plural(count - columns_max, "more column").text);
}

void cli_understood_print(FILE *out, const struct intake_summary *summary, uint32_t columns_max)
{
    bool has_columns = false;

    for (uint32_t i = 0; i < summary->known->index.used; i++)
        has_columns |= is_used(&summary->known->columns[i]);
    if (!has_columns)
        return;
    for (uint32_t i = 0; i < summary->time_count; i++)
        fprintf(out, "time     column \"%s\": %s\n", summary->times[i].column,
                summary->times[i].reading);
    for (uint32_t i = 0; i < summary->rival_count; i++)
        fprintf(out, "         column \"%s\" also has times, but is only a field; see --time\n",
                summary->rivals[i].text);
    if (summary->rows > 0)
        fprintf(out, "range    %s to %s\n", quote_time(summary->first_ns).text,
                quote_time(summary->last_ns).text);
    print_columns(out, summary->known, columns_max);
    for (uint32_t i = 0; i < summary->omitted_count; i++)
        fprintf(out, "%s\"%s\"%s", i == 0 ? "omitted  " : "", summary->omitted[i].text,
                i + 1 < summary->omitted_count ? ", " : "\n");
    if (summary->skipped > 0)
        fprintf(out, "skipped  %s of comments or text\n", plural(summary->skipped, "line").text);
    if (summary->rows == 0)
        return;
    fprintf(out, "rows     %" PRIu64 " read, %" PRIu64 " replaced, %s%s\n", summary->rows,
            summary->replaced, plural(summary->duplicates, "duplicate").text,
            summary->is_partial ? "; not all rows were compared with each other" : "");
}

/* ---- JSON ---------------------------------------------------------------------------------- */

static void print_member(FILE *out, const char *before, const char *name, struct slice text)
{
    fprintf(out, "%s\"%s\":", before, name);
    cli_print_json_string(out, text.data, text.size);
}

static void print_json_columns(FILE *out, const struct known *known)
{
    const char *before = "{";

    for (uint32_t i = 0; i < 2 * known->index.used; i++) {
        const struct known_column *column = &known->columns[i / 2];
        bool is_tag = i % 2 == 0;

        if (is_tag ? !column->was_tag : column->shown == 0)
            continue;
        print_member(out, before, "table", column->table);
        print_member(out, ",", "name", column->name);
        if (is_tag)
            fputs(",\"role\":\"tag\"}", out);
        else
            fprintf(out,
                    ",\"role\":\"field\",\"type\":\"%s\",\"values\":%" PRIu64
                    ",\"of_another_type\":%" PRIu64 "}",
                    field_type_name(column->shown), column->values, column->spills);
        before = ",{";
    }
}

static void print_names(FILE *out, const struct quote *names, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        fputs(i > 0 ? "," : "", out);
        cli_print_json_string(out, names[i].text, strlen(names[i].text));
    }
}

void cli_understood_print_json(FILE *out, const struct intake_summary *summary)
{
    fputs("{\"times\":[", out);
    for (uint32_t i = 0; i < summary->time_count; i++) {
        print_member(out, i > 0 ? ",{" : "{", "column", slice_from_text(summary->times[i].column));
        print_member(out, ",", "reading", slice_from_text(summary->times[i].reading));
        fputc('}', out);
    }
    fputs("],\"other_times\":[", out);
    print_names(out, summary->rivals, summary->rival_count);
    fputc(']', out);
    if (summary->rows > 0)
        fprintf(out, ",\"first\":\"%s\",\"last\":\"%s\"", quote_time(summary->first_ns).text,
                quote_time(summary->last_ns).text);
    fputs(",\"columns\":[", out);
    print_json_columns(out, summary->known);
    fputs("],\"omitted\":[", out);
    print_names(out, summary->omitted, summary->omitted_count);
    fprintf(out, "],\"skipped_lines\":%" PRIu64 ",\"all_rows_compared\":%s}", summary->skipped,
            summary->is_partial ? "false" : "true");
}
