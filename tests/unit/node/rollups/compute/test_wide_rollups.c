/* Continuous queries over more fields than a SELECT has columns, and over tables that fail. Rows go
 * to the database `raw`, and rollups to `long`. */
#include <criterion/criterion.h>
#include <inttypes.h>
#include <stdio.h>

#include "node/query/influxql/influxql.h"
#include "node/query/influxql/output/influxql_text.h"
#include "node/rollups/compute/influxql_round.h"
#include "storage/base/fault.h"
#include "tests/support/query_rig.h"
#include "tests/unit/client/common/net/clk_fake.h"

#define S_NS   INT64_C(1000000000)
#define NOW_NS (INT64_C(1800000000) * S_NS)

enum { SHARDS = 2 };

static struct query_rig *rig;
static struct bytes out;

/* A round takes the width of its steps and its random choices from the clocks, so the test owns
 * them. */
int64_t clk_thread_ms(void)
{
    return 0;
}

static void open_rig(void)
{
    rig = query_rig_new(SHARDS);
    query_rig_write(rig, "raw", slice_from_text(""));
    query_rig_write(rig, "long", slice_from_text(""));
}

static void close_rig(void)
{
    query_rig_free(rig);
    bytes_fini(&out);
}

TestSuite(wide_rollups, .init = open_rig, .fini = close_rig);

/* The response as CSV, with times in seconds. It is valid until the next call. */
static const char *execute(const char *text)
{
    struct influxql_request request = {.text = slice_from_text(text),
                                       .database = {"raw", 3},
                                       .style = {.form = &influxql_text_csv, .epoch_ns = S_NS}};
    struct job *job;

    bytes_clear(&out);
    cr_assert_eq(influxql_new(&request, &job), ERR_OK);
    cr_assert_eq(query_rig_run(rig, job, NOW_NS, &out), ERR_OK, "%s", err_detail());
    bytes_put_u8(&out, 0);
    cr_assert_null(strstr((const char *)out.data, "error"), "%s: %s", text, out.data);
    return (const char *)out.data;
}

static void create(const char *select)
{
    char text[512];

    (void)snprintf(text, sizeof text, "CREATE CONTINUOUS QUERY q ON raw BEGIN %s END", select);
    (void)execute(text);
}

static struct influxql_round_report run_round(void)
{
    struct influxql_round_request request = {.source = {"raw", 3}, .epoch = 1};
    struct influxql_round_outcome outcome;
    struct influxql_round_report report;
    struct job *job;

    now_ns += NS_PER_S;
    bytes_clear(&out);
    cr_assert_eq(influxql_round_new(&request, &job), ERR_OK);
    cr_assert_eq(query_rig_run(rig, job, NOW_NS, &out), ERR_OK);
    cr_assert_eq(out.size, sizeof outcome + sizeof report);
    memcpy(&outcome, out.data, sizeof outcome);
    memcpy(&report, out.data + sizeof outcome, sizeof report);
    cr_assert_eq(outcome.error.code, ERR_OK, "%s", outcome.error.detail);
    return report;
}

static void settle(void)
{
    for (struct influxql_round_report report = {0}; !report.is_complete;) {
        report = run_round();
        cr_assert_eq(report.error.code, ERR_OK, "%s", report.error.detail);
    }
}

/* A row at time 0 with 500 fields that no other device has. */
static void put_device(const char *table, unsigned device)
{
    struct bytes line = {0};
    char text[64];

    (void)snprintf(text, sizeof text, "%s,host=%u", table, device);
    bytes_put_text(&line, text);
    for (unsigned i = 0; i < 500; i++) {
        (void)snprintf(text, sizeof text, "%cline%u_drive_value%u=%u", i == 0 ? ' ' : ',', device,
                       i, i);
        bytes_put_text(&line, text);
    }
    bytes_put_text(&line, " 0");
    query_rig_write(rig, "raw", bytes_slice(&line));
    bytes_fini(&line);
}

#define ALL_SUMS "SELECT sum(*) INTO long..:MEASUREMENT FROM /.*/ GROUP BY time(1m), *"

Test(wide_rollups, wide_tables_and_many_narrow_ones_are_rolled_up_and_cleared)
{
    for (unsigned device = 0; device < 15; device++)
        put_device(device < 10 ? "wide" : (char[]){(char)('a' + device - 10), 0}, device);
    query_rig_write(rig, "raw", slice_from_text("t,host=a v=1i 0"));
    create(ALL_SUMS);
    settle();
    cr_assert_str_eq(execute("SELECT sum_v AS sum FROM long..t"), "name,tags,time,sum\nt,,0,1\n");
    cr_assert_str_eq(execute("SELECT sum(/_value499$/) FROM long..e"),
                     "name,tags,time,sum_sum_line14_drive_value499\ne,,0,499\n");
    cr_assert_not_null(
        strstr(execute("SELECT /_value499$/ FROM long..wide WHERE host = '9'"), ",499\n"));
    (void)execute("DELETE FROM wide WHERE host = '0' OR host = '9'");
    settle();
    cr_assert_str_eq(execute("SELECT * FROM long..wide WHERE host = '0' OR host = '9'"), "");
    cr_assert_not_null(
        strstr(execute("SELECT /_value499$/ FROM long..wide WHERE host = '8'"), ",499,"));
}

Test(wide_rollups, a_table_that_fails_is_named_keeps_its_windows_and_stops_no_other)
{
    struct influxql_round_report report;

    create("SELECT max(*) INTO long..:MEASUREMENT FROM (SELECT * FROM /.*/ WHERE state != "
           "'off' GROUP BY *) GROUP BY time(1m), *");
    for (unsigned device = 0; device < 3; device++)
        put_device("m", device);
    query_rig_write(rig, "raw",
                    slice_from_text("a v=0.5 0\nb state=\"on\" 0\nz v=2i 0\nz v=3i 60000000000"));
    report = run_round();
    cr_assert_not_null(strstr(report.error.detail, "left out tables \"b\", \"m\": "), "%s",
                       report.error.detail);
    cr_assert(report.backlog > 0 && !report.is_complete);
    cr_assert_str_eq(execute("SELECT max_v FROM long..a, long..z"),
                     "name,tags,time,max_v\na,,0,0.5\nz,,0,2\nz,,60,3\n");
    cr_assert_not_null(strstr(execute("SHOW FIELD KEYS ON long FROM z"), "max_v,float"));
    for (uint32_t i = 0; i < SHARDS; i++)
        query_rig_cut(rig, i, "raw", 120 * S_NS, false);
    cr_assert_gt(run_round().lost.count, 0);
}

Test(wide_rollups, a_table_that_is_left_out_does_not_hide_the_backlog_of_others)
{
    unsigned rounds = 0;

    create("SELECT max(v) INTO long..:MEASUREMENT FROM /.*/ WHERE state != 'off' "
           "GROUP BY time(1m), *");
    query_rig_write(rig, "raw", slice_from_text("b v=1,state=\"on\" 0"));
    for (int64_t hour = 0; hour < 24; hour += 6) {
        char line[64];

        (void)snprintf(line, sizeof line, "a v=1 %" PRId64, hour * 3600 * S_NS);
        query_rig_write(rig, "raw", slice_from_text(line));
    }
    cr_assert_eq(fault_arm("rollup.turn:broken:1"), ERR_OK); /* Each step uses up its turn. */
    do {
        cr_assert_not_null(strstr(run_round().error.detail, "left out table \"b\""));
        cr_assert_lt(++rounds, 1000);
    } while (strstr(execute("SELECT count(max) FROM long..a"), ",0,4\n") == NULL);
}
