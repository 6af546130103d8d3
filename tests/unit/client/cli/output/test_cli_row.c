/*
 * A row in each format.
 */
#include <criterion/criterion.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "client/cli/output/cli_row.h"
#include "client/common/formats/line_protocol.h"

static struct slice text_of(const char *text)
{
    return (struct slice){text, strlen(text)};
}

static uint64_t bits_of(double value)
{
    uint64_t bits;

    memcpy(&bits, &value, sizeof bits);
    return bits;
}

static const struct cli_row_field fields[] = {
    {{"f", 1}, FIELD_FLOAT}, {{"s", 1}, FIELD_STRING}, {{"u", 1}, FIELD_UINT}};

/* A row with all fields, one with a NaN only, one of another series with an integer only. */
static char *print(enum cli_row_format format, struct cli_row_printer *printer)
{
    const struct tag first = {text_of("host"), text_of("a b")};
    const struct tag second = {text_of("disk"), text_of("\"x\"")};
    struct cli_row_cell all[] = {
        {0, bits_of(0.1), {0}}, {1, 0, text_of("say \"y\"")}, {2, UINT64_MAX, {0}}};
    struct cli_row_cell nan = {0, bits_of(NAN), {0}};
    struct cli_row_cell one[] = {{0, bits_of(1), {0}}, {1, 0, text_of("")}};
    struct cli_row_series series = {text_of("d"), text_of("t,1"), &first, 1};
    char *text;
    size_t size;

    *printer = (struct cli_row_printer){.out = open_memstream(&text, &size), .format = format};
    cr_assert(cli_row_expect_tag(printer, first.name));
    cr_assert(cli_row_expect_tag(printer, second.name));
    cr_assert(cli_row_fields(printer, fields, 3));
    cr_assert(cli_row_series(printer, &series));
    cr_assert(cli_row_print(printer, 1, all, 3));
    cr_assert(cli_row_print(printer, 2, &nan, 1));
    series.tags = &second;
    cr_assert(cli_row_series(printer, &series));
    cr_assert(cli_row_print(printer, -1000000000, one, 2));
    (void)fclose(printer->out);
    cr_assert_eq(printer->bytes, size);
    cli_row_fini(printer);
    return text;
}

Test(cli_row, line_protocol_leaves_out_what_it_cannot_say)
{
    struct cli_row_printer printer;
    char *text = print(CLI_ROW_LINE, &printer);

    cr_assert_str_eq(text, "t\\,1,host=a\\ b f=0.1,s=\"say \\\"y\\\"\",u=18446744073709551615u 1\n"
                           "t\\,1,disk=\"x\" f=1,s=\"\" -1000000000\n");
    cr_assert_eq(printer.unsaid_values, 1);
    free(text);
}

Test(cli_row, csv_has_the_tags_of_all_series)
{
    struct cli_row_printer printer;
    char *text = print(CLI_ROW_CSV, &printer);

    cr_assert_str_eq(
        text, "time,disk:tag,host:tag,f:float,s:string,u:unsigned\n"
              "1970-01-01T00:00:00.000000001Z,,a b,0.1,\"say \"\"y\"\"\",18446744073709551615\n"
              "1970-01-01T00:00:00.000000002Z,,a b,nan,,\n"
              "1969-12-31T23:59:59Z,\"\"\"x\"\"\",,1,\"\",\n");
    free(text);
}

Test(cli_row, json_has_a_row_a_line)
{
    struct cli_row_printer printer;
    char *text = print(CLI_ROW_JSONL, &printer);

    cr_assert_str_eq(text,
                     "{\"time\":\"1970-01-01T00:00:00.000000001Z\",\"database\":\"d\",\"table\":"
                     "\"t,1\",\"tags\":{\"host\":\"a b\"},\"fields\":{\"f\":0.1,\"s\":\"say "
                     "\\\"y\\\"\",\"u\":{\"unsigned\":18446744073709551615}}}\n"
                     "{\"time\":\"1970-01-01T00:00:00.000000002Z\",\"database\":\"d\",\"table\":"
                     "\"t,1\",\"tags\":{\"host\":\"a b\"},\"fields\":{\"f\":{\"float\":\"nan\"}}}\n"
                     "{\"time\":\"1969-12-31T23:59:59Z\",\"database\":\"d\",\"table\":\"t,1\","
                     "\"tags\":{\"disk\":\"\\\"x\\\"\"},\"fields\":{\"f\":1.0,\"s\":\"\"}}\n");
    free(text);
}

Test(cli_row, csv_has_a_new_header_when_a_row_has_what_it_lacks)
{
    const struct tag tag = {text_of("host"), text_of("a")};
    const struct cli_row_field more = {text_of("n"), FIELD_INT};
    struct cli_row_cell cell = {0, 7, {0}};
    struct cli_row_series series = {.tags = &tag, .table = text_of("t")};
    struct cli_row_printer printer = {.format = CLI_ROW_CSV};
    char *text;
    size_t size;

    printer.out = open_memstream(&text, &size);
    cr_assert(cli_row_fields(&printer, &more, 1));
    cr_assert(cli_row_series(&printer, &series));
    cr_assert(cli_row_print(&printer, 0, &cell, 1));
    series.tag_count = 1;
    cr_assert(cli_row_series(&printer, &series));
    cr_assert(cli_row_print(&printer, 0, &cell, 1));
    cr_assert(cli_row_print(&printer, 0, &cell, 1));
    (void)fclose(printer.out);
    cr_assert_str_eq(text, "time,n:integer\n1970-01-01T00:00:00Z,7\n"
                           "time,host:tag,n:integer\n1970-01-01T00:00:00Z,a,7\n"
                           "1970-01-01T00:00:00Z,a,7\n");
    cli_row_fini(&printer);
    free(text);
}

Test(cli_row, csv_puts_cells_under_their_titles_and_marks_each_row_with_a_formula)
{
    const struct tag tag = {text_of("k"), text_of("=a")};
    struct cli_row_cell both[] = {{0, bits_of(1e-5), {0}}, {2, 7, {0}}},
                        formula = {1, 0, text_of("@b")};
    struct cli_row_series series = {.tags = &tag, .tag_count = 1};
    struct cli_row_printer printer = {.format = CLI_ROW_CSV};
    char *text;
    size_t size;

    printer.out = open_memstream(&text, &size);
    for (int i = 2; i >= 0; i--)
        cr_assert(cli_row_expect_field(&printer, fields[i].name, fields[i].type));
    cr_assert(cli_row_fields(&printer, fields, 3));
    cr_assert(cli_row_series(&printer, &series));
    cr_assert(cli_row_print(&printer, 0, both, 2));
    series.tag_count = 0;
    cr_assert(cli_row_series(&printer, &series));
    cr_assert(cli_row_print(&printer, 0, both, 1));
    cr_assert(cli_row_print(&printer, 0, &formula, 1));
    (void)fclose(printer.out);
    cr_assert_str_eq(text, "time,k:tag,u:unsigned,s:string,f:float\n"
                           "\"1970-01-01T00:00:00Z\",\"'=a\",7,,1e-05\n"
                           "1970-01-01T00:00:00Z,,7,,\n"
                           "\"1970-01-01T00:00:00Z\",,,\"'@b\",\n");
    cli_row_fini(&printer);
    free(text);
}

/* The parser takes so many fields in a line, and no more. */
Test(cli_row, a_wide_row_becomes_several_lines)
{
    enum { WIDE = 2 * LINE_FIELDS_MAX };
    static struct cli_row_field wide[WIDE];
    static struct cli_row_cell cells[WIDE];
    static char names[WIDE][8];
    static struct line line;
    struct cli_row_printer printer = {.format = CLI_ROW_LINE};
    struct line_parser parser;
    uint32_t seen = 0;
    char *text;
    size_t size;
    enum err err;

    for (uint32_t i = 0; i < WIDE; i++) {
        (void)snprintf(names[i], sizeof names[i], "f%u", (unsigned)i);
        wide[i] = (struct cli_row_field){text_of(names[i]), FIELD_INT};
        cells[i] = (struct cli_row_cell){.field = i, .bits = i};
    }
    printer.out = open_memstream(&text, &size);
    cr_assert(cli_row_fields(&printer, wide, WIDE));
    cr_assert(cli_row_series(&printer, &(struct cli_row_series){.table = text_of("t")}));
    cr_assert(cli_row_print(&printer, 1, cells, WIDE));
    (void)fclose(printer.out);
    line_parser_init(&parser, 1);
    line_parser_feed(&parser, text, size, 0);
    while ((err = line_parser_next(&parser, &line)) == ERR_OK)
        for (uint32_t i = 0; i < line.field_count; i++)
            cr_assert_eq(line.fields[i].bits, seen++);
    cr_assert_eq(err, ERR_END);
    cr_assert_eq(seen, WIDE);
    line_parser_fini(&parser);
    cli_row_fini(&printer);
    free(text);
}
