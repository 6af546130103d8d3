/* The texts of promtool, in pieces of every size. */
#include <criterion/criterion.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "client/cli/read/promtool.h"
#include "storage/query/marker.h"

static struct promtool reader;
static struct line row;

static void print_row(FILE *out)
{
    fprintf(out, "%.*s", (int)row.table.size, row.table.data);
    for (const struct tag *tag = row.tags; tag < row.tags + row.tag_count; tag++)
        fprintf(out, ",%.*s=%.*s", (int)tag->name.size, tag->name.data, (int)tag->value.size,
                tag->value.data);
    if (marker_is(row.fields->bits))
        fputs(" stale", out);
    else
        fprintf(out, " %g", float_from_bits(row.fields->bits));
    fprintf(out, " %" PRId64 ";", row.time_ns / 1000000);
}

static char *read_all(const char *text, size_t step)
{
    size_t size = strlen(text), printed_size;
    char *printed;
    FILE *out = open_memstream(&printed, &printed_size);

    reader = (struct promtool){0};
    for (size_t at = 0, end = 0; end < size;) {
        struct slice rest;
        enum err err;

        end = size - end > step ? end + step : size;
        rest = (struct slice){text + at, end - at};
        while ((err = promtool_next(&reader, &rest, end < size, &row)) != ERR_END) {
            if (err == ERR_OK)
                print_row(out);
            else
                fprintf(out, "line %" PRIu64 ": %s;", reader.line, err_detail());
        }
        at = end - rest.size;
    }
    (void)fclose(out);
    return printed;
}

static void check(const char *text, const char *expected, bool is_whole)
{
    for (size_t step = 1; step <= strlen(text); step++) {
        char *read = read_all(text, step);

        cr_assert(is_whole ? strcmp(read, expected) == 0 : strstr(read, expected) != NULL,
                  "%s=> %s", text, read);
        free(read);
    }
}

Test(promtool, both_texts_give_the_rows_of_remote_write)
{
    check("{A=\"1\", __name__=\"up\", le=\"1\", none=\"\"} 1e+06 1700000000123\r\n",
          "up,A=1,le=1 1e+06 1700000000123;", true);
    check("up{A=\"1\",le=\"1\"} -Inf 1700000000.123\nup{} -0 0.001\nup 2 1700000000\n# EOF\n",
          "up,A=1,le=1 -inf 1700000000123;up -0 1;up 2 1700000000000;", true);
}

Test(promtool, names_and_values_may_be_any_text)
{
    static const char expected[] = "Öl temp,a.b=\t\n\\\"\a\x7f\u00a0\U000e0001}, 1 5;";

    check("{__name__=\"Öl temp\", \"a.b\"=\"\\t\\n\\\\\\\"\\a\\x7f\\u00a0\\U000e0001},\"} 1 5\n",
          expected, true);
    check("Öl temp{a.b=\"\\t\\n\\\\\\\"\\a\\x7f\\u00a0\\U000e0001},\"} 1 0.005\n", expected, true);
}

Test(promtool, a_nan_is_a_marker_where_its_series_stops)
{
    check("a{} 1 1.0\na{} NaN 2.0\na{} 1 3.0\na{} NaN 4.0\n",
          "a 1 1000;a stale 2000;a 1 3000;a stale 4000;", true);
    check("a{} 1 1.0\na{} NaN 2.0\na{} NaN 3.0\na{} 1 4.0\nb{} NaN 3.0\nb{} NaN 4.0\n",
          "a 1 1000;a nan 2000;a nan 3000;a 1 4000;b nan 3000;b nan 4000;", true);
    check("a{} NaN 1.0\na{} NaN 2.0\na{} NaN 9.0\nb{} NaN 1.0\nb{} NaN 2.0\n",
          "a nan 1000;a stale 2000;a nan 9000;b nan 1000;b stale 2000;", true);
    check("a{} 1 1.0\na{} NaN 2.0\na{} NaN 9.0\n", "a 1 1000;a stale 2000;a nan 9000;", true);
}

Test(promtool, a_bad_line_is_named)
{
    static const char *const examples[][2] = {
        {"{__name__=\"h\"} {count:1, sum:2, (0.5,1]:1} 5\n", "native histogram"},
        {"\n{__name__=\"a\"} 1\n", "line 2: the sample has no timestamp"},
        {"{__name__=\"a\"} 1 17000", "truncated"},
        {"{__name__=\"a\"} 1 x\n", "invalid timestamp"},
        {"{__name__=\"a\", b=\"\\xff\"} 1 5\n", "UTF-8"},
        {"{__name__=\"a\", b=\"\\ud800\"} 1 5\n", "UTF-8"},
        {"{__name__=\"a\", b=\"\\u12\"} 1 5\n", "expected"},
        {"{__name__=\"a\", b=\"\\q\"} 1 5\n", "expected"},
        {"{__name__=\"a\", __name__=\"b\"} 1 5\n", "different names"},
        {"{b=\"a\"} 1 5\n", "the name of a metric"}};

    for (size_t i = 0; i < sizeof examples / sizeof *examples; i++)
        check(examples[i][0], examples[i][1], false);
}

Test(promtool, no_other_format_is_taken_for_it)
{
    static const char *const others[] = {"",         "cpu,a=b v=1 5\n", "log m=\"{} 1 2\" 5\n",
                                         "time,v\n", "{\"a\":1} 1 5\n", "a b c\n"};

    for (size_t i = 0; i < sizeof others / sizeof *others; i++)
        cr_assert_not(promtool_detect(&reader, slice_from_text(others[i])), "%s", others[i]);
    cr_assert(promtool_detect(&reader, slice_from_text("# TYPE a gauge\na{} 1 5.000\n")));
    cr_assert(promtool_detect(&reader, slice_from_text("{__name__=\"h\"} {count:1} 5\n")));
}
