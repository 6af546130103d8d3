/* Wildcards over more fields than a result has columns. Each device of the database `wide` has
 * fields of its own, and the database `alone` has the same rows of device 1, and no others. */
#include <criterion/criterion.h>
#include <stdarg.h>
#include <stdio.h>

#include "node/query/influxql/influxql.h"
#include "node/query/influxql/output/influxql_text.h"
#include "tests/support/query_rig.h"

#define NOW_NS INT64_C(3600000000000)

enum { FIELDS = 500, DEVICES = 10 };

static struct query_rig *rig;

/* One row with `count` fields from `first` on. */
static void put_row(const char *database, const char *table, unsigned device, unsigned first,
                    unsigned count, unsigned time_s)
{
    struct bytes line = {0};
    char text[64];

    (void)snprintf(text, sizeof text, "%s,id=%u", table, device);
    bytes_put_text(&line, text);
    for (unsigned i = first; i < first + count; i++) {
        (void)snprintf(text, sizeof text, "%cf%05u=%u", i == first ? ' ' : ',', i, i + time_s);
        bytes_put_text(&line, text);
    }
    (void)snprintf(text, sizeof text, " %u000000000", time_s);
    bytes_put_text(&line, text);
    query_rig_write(rig, database, bytes_slice(&line));
    bytes_fini(&line);
}

static void put_device(const char *database, unsigned device)
{
    put_row(database, "t", device, device * FIELDS, FIELDS, 10);
    put_row(database, "t", device, device * FIELDS + 7, 3, 70);
    put_row(database, "t", device, device * FIELDS + 8, 3, 130);
}

static void open_rig(void)
{
    rig = query_rig_new(2);
    for (unsigned device = 0; device < DEVICES; device++)
        put_device("wide", device);
    put_device("alone", 1);
    query_rig_write(rig, "copy", slice_from_text(""));
}

static void close_rig(void)
{
    query_rig_free(rig);
}

TestSuite(influxql_wide, .init = open_rig, .fini = close_rig);

/* The response as CSV. It is valid until the call after the next. */
PRINTF_LIKE(2, 3) static const char *execute(const char *database, const char *format, ...)
{
    static struct bytes responses[2];
    static unsigned turn;
    struct bytes *out = &responses[turn++ % 2];
    char text[512];
    struct influxql_request request = {
        .database = slice_from_text(database),
        .style = {.form = &influxql_text_csv, .epoch_ns = 1000000000}};
    struct job *job;
    va_list args;

    va_start(args, format);
    request.text = (struct slice){text, (size_t)vsnprintf(text, sizeof text, format, args)};
    va_end(args);
    bytes_clear(out);
    cr_assert_eq(influxql_new(&request, &job), ERR_OK);
    cr_assert_eq(query_rig_run(rig, job, NOW_NS, out), ERR_OK, "%s: %s", text, err_detail());
    bytes_put_u8(out, 0);
    return (const char *)out->data;
}

static void expect_same(const char *database, const char *other, const char *statement)
{
    const char *found = execute(database, "%s", statement);
    const char *expected = execute(other, "%s", statement);

    cr_assert(strstr(expected, "f0") != NULL && strstr(expected, "error") == NULL, "%s: %.300s",
              statement, expected);
    cr_assert_eq(strcmp(found, expected), 0, "%s\n%.300s\n%.300s", statement, found, expected);
}

static void expect_as_if_alone(void)
{
    static const char *const statements[] = {
        "SELECT last(*) FROM t WHERE id = '1'",
        "SELECT * FROM t WHERE id = '1'",
        "SELECT * FROM /.*/ WHERE id =~ /^1$/ GROUP BY * ORDER BY time DESC LIMIT 1",
        "SELECT /^f/ FROM t WHERE id = '1' LIMIT 1 OFFSET 1",
        "SELECT /^f00[5-9]/ FROM t WHERE id = '1'",
        "SELECT max(f00508), * FROM t WHERE id = '1'",
        "SELECT count(f00500), round(mean(*)), median(/f/) FROM t WHERE id = '1' AND time < 3m "
        "GROUP BY time(1m), *",
        "SELECT max(*) FROM (SELECT * FROM t WHERE id = '1')",
        "SELECT max(*) FROM (SELECT mean(*) FROM t WHERE id = '1' AND time < 3m GROUP BY time(1m))",
        "SELECT last(*) FROM t WHERE id = '1' AND time >= 2m AND time < 4m GROUP BY time(1m) "
        "fill(previous, 1h)",
        "SELECT difference(count(*)) FROM t WHERE id = '1' AND time >= 1m AND time < 3m "
        "GROUP BY time(1m) fill(0)",
        "SELECT time_weighted_mean(*, 1h) FROM t WHERE id = '1' AND time >= 2m AND time < 3m",
    };

    for (size_t i = 0; i < sizeof statements / sizeof *statements; i++)
        expect_same("wide", "alone", statements[i]);
}

Test(influxql_wide, one_device_has_the_result_that_it_would_have_alone)
{
    expect_as_if_alone();
    query_rig_seal(rig);
    expect_as_if_alone();
}

Test(influxql_wide, a_table_may_have_as_many_fields_as_a_write_allows)
{
    for (unsigned first = DEVICES * FIELDS; first < 65535; first += 1000)
        put_row("wide", "t", first, first, first + 1000 < 65535 ? 1000 : 65535 - first, 10);
    expect_same("wide", "alone", "SELECT last(*) FROM t WHERE id = '1'");
    expect_same("wide", "alone", "SELECT * FROM t WHERE id = '1'");
    expect_same("wide", "alone", "SELECT f00500 FROM t");
}

Test(influxql_wide, only_the_selected_rows_count)
{
    cr_assert_str_eq(execute("wide", "SELECT * FROM t WHERE id = '2' AND time > 2m"),
                     "name,tags,time,f01008,f01009,f01010,id\nt,,130,1138,1139,1140,2\n");
    cr_assert_str_eq(execute("wide", "SELECT * FROM t WHERE f00007 = 77"),
                     "name,tags,time,f00007,f00008,f00009,id\nt,,70,77,78,79,0\n");
    cr_assert_str_eq(execute("wide", "SELECT last(*) FROM t WHERE id = 'none'"), "");
}

Test(influxql_wide, a_statement_within_the_limit_keeps_its_empty_columns)
{
    const char *response =
        execute("wide", "SELECT last(/^f0(0|1|20[0-3]|204[0-7])/) FROM t WHERE id = '1'");

    cr_assert(strstr(response, "last_f00000,") != NULL &&
              strstr(response, "last_f02047\n") != NULL);
    response = execute("wide", "SELECT last(/^f0(0|1|20[0-3]|204[0-8])/) FROM t WHERE id = '1'");
    cr_assert(strstr(response, "last_f00000,") == NULL &&
              strstr(response, "last_f00999\n") != NULL);
}

Test(influxql_wide, some_fields_of_all_devices_can_be_read)
{
    expect_same("wide", "alone", "SELECT /^f00[5-9]/ FROM t");
    query_rig_seal(rig);
    expect_same("wide", "alone", "SELECT /^f00[5-9]/ FROM t");
}

Test(influxql_wide, too_many_fields_with_values_are_an_error_with_a_remedy)
{
    static const char *const statements[] = {
        "SELECT * FROM t", "SELECT last(*) FROM t GROUP BY *", "SELECT * INTO copy..t FROM t",
        "SELECT max(*) FROM (SELECT * FROM t WHERE id =~ /[123]/)"};

    for (size_t i = 0; i < sizeof statements / sizeof *statements; i++)
        cr_assert_not_null(
            strstr(execute("wide", "%s", statements[i]), "name the fields, or select"), "%s",
            statements[i]);
}

Test(influxql_wide, into_copies_all_fields)
{
    cr_assert_null(strstr(execute("wide", "SELECT * INTO copy..t FROM t GROUP BY *"), "error"));
    expect_same("copy", "wide", "SELECT * FROM t WHERE id =~ /[0-3]/");
    expect_same("copy", "wide", "SELECT * FROM t WHERE id =~ /[4-6]/");
    expect_same("copy", "wide", "SELECT * FROM t WHERE id =~ /[7-9]/");
}

Test(influxql_wide, into_aggregates_all_fields)
{
    static const char into[] = "SELECT count(f00508), min(*), max(*) INTO copy..%s FROM t WHERE "
                               "time < 3m GROUP BY time(2m), *";
    const char *expected;

    cr_assert_null(strstr(execute("wide", into, "t"), "error"));
    cr_assert_null(strstr(execute("alone", into, "u"), "error"));
    expected = execute("copy", "SELECT * FROM u");
    cr_assert_not_null(strstr(expected, "\nu,,120,1,1,"), "%.300s", expected);
    for (char *at = (char *)(uintptr_t)expected; (at = strstr(at, "\nu,")) != NULL;)
        *++at = 't';
    cr_assert_str_eq(execute("copy", "SELECT * FROM t WHERE id = '1'"), expected);
    cr_assert_str_eq(execute("copy", "SELECT max_f04999 FROM t"),
                     "name,tags,time,max_f04999\nt,,0,5009\n");
}
