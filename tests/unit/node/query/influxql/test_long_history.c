/* Statements for the first or last rows of a long history open only a few of its segments. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "node/query/influxql/influxql.h"
#include "node/query/influxql/output/influxql_text.h"
#include "storage/segment/segment_cache.h"
#include "tests/support/query_rig.h"

#define DAY_NS (INT64_C(86400) * 1000000000)

enum { DAYS = 100, FEW = 8 };

static struct query_rig *rig;

/* Each day has a segment. Hall a has one pump all the time, and in hall b one replaces another on
 * day 50. A value is 1000 times its pump's number, plus the day. A valve's is the day. */
static void set_up(void)
{
    rig = query_rig_new(1);
    for (int day = 0; day < DAYS; day++) {
        int pump = day < DAYS / 2 ? 2 : 3;
        long long midnight = day * (long long)DAY_NS;
        char lines[200];

        (void)snprintf(
            lines, sizeof lines,
            "valve v=%di %lld\npump,hall=a,id=1 v=%di %lld\npump,hall=b,id=%d v=%di %lld\n", day,
            midnight, 1000 + day, midnight, pump, 1000 * pump + day, midnight + 1);
        query_rig_write(rig, "db", slice_from_text(lines));
        query_rig_seal(rig);
    }
}

static void tear_down(void)
{
    query_rig_free(rig);
}

TestSuite(long_history, .init = set_up, .fini = tear_down);

/* Check the lines of a response after its header, with times in days. Returns how many segments
 * were opened for it. */
static uint64_t run(const char *text, const char *expected)
{
    struct influxql_request request = {.text = slice_from_text(text),
                                       .database = {"db", 2},
                                       .style = {.form = &influxql_text_csv, .epoch_ns = DAY_NS}};
    struct bytes out = {0};
    struct job *job;

    segment_cache_limit(SEGMENT_CACHE_DIRECTORIES, 0);
    (void)segment_cache_close_idle();
    cr_assert_eq(influxql_new(&request, &job), ERR_OK);
    cr_assert_eq(query_rig_run(rig, job, DAYS * DAY_NS, &out), ERR_OK);
    bytes_put_u8(&out, '\0');
    cr_expect_str_eq(strchr((const char *)out.data, '\n') + 1, expected, "%s: %s", text, out.data);
    bytes_fini(&out);
    return segment_cache_weight(SEGMENT_CACHE_FILES);
}

Test(long_history, a_count_opens_all_segments)
{
    cr_expect_eq(run("SELECT count(v) FROM pump", "pump,,0,200\n"), DAYS);
}

Test(long_history, selectors_and_limits_open_few_segments)
{
    static const char *const cases[][2] = {
        {"SELECT first(v) FROM pump", "pump,,0,1000\n"},
        {"SELECT last(v) FROM pump", "pump,,99,3099\n"},
        {"SELECT last(v), id FROM pump", "pump,,99,3099,3\n"},
        {"SELECT first(v) FROM pump WHERE v > 2001", "pump,,2,2002\n"},
        {"SELECT last(v) FROM pump WHERE time < 30d", "pump,,29,2029\n"},
        {"SELECT first(v) FROM /.*/", "pump,,0,1000\nvalve,,0,0\n"},
        {"SELECT last(v) FROM /.*/", "pump,,99,3099\nvalve,,99,99\n"},
        {"SELECT v FROM pump LIMIT 2", "pump,,0,1000\npump,,0,2000\n"},
        {"SELECT v FROM pump ORDER BY time DESC LIMIT 1 OFFSET 2", "pump,,98,3098\n"},
        {"SELECT time_weighted_mean(v) FROM pump WHERE id = '1' AND time >= 98d AND time < 100d",
         "pump,,98,1098.5\n"},
    };

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        cr_expect_leq(run(cases[i][0], cases[i][1]), FEW, "%s", cases[i][0]);
}

Test(long_history, a_group_does_not_wait_for_its_series_that_began_late_or_ended_early)
{
    cr_expect_leq(
        run("SELECT first(v) FROM pump GROUP BY hall", "pump,hall=a,0,1000\npump,hall=b,0,2000\n"),
        FEW);
    cr_expect_leq(
        run("SELECT last(v) FROM pump GROUP BY hall", "pump,hall=a,99,1099\npump,hall=b,99,3099\n"),
        FEW);
}

Test(long_history, a_series_that_ended_early_is_searched_for_only_until_it_is_found)
{
    cr_expect_lt(run("SELECT last(v) FROM pump GROUP BY id",
                     "pump,id=1,99,1099\npump,id=2,49,2049\npump,id=3,99,3099\n"),
                 DAYS * 2 / 3);
}

Test(long_history, the_latest_windows_open_few_segments)
{
    cr_expect_leq(run("SELECT max(v) FROM pump WHERE time < 100d GROUP BY time(1d), hall "
                      "ORDER BY time DESC LIMIT 1 OFFSET 1",
                      "pump,hall=b,98,3098\npump,hall=a,98,1098\n"),
                  2 * FEW);
}

Test(long_history, the_latest_windows_include_a_group_that_has_ended_and_stop_where_one_begins)
{
    query_rig_write(rig, "db", slice_from_text("pump,hall=c,id=4 v=7i 8553600000000000\n"));
    (void)run("SELECT count(v) FROM pump WHERE time < 100d GROUP BY time(1d), id "
              "ORDER BY time DESC LIMIT 2",
              "pump,id=4,99,1\npump,id=3,99,1\npump,id=3,98,1\npump,id=2,99,0\npump,id=2,98,0\n"
              "pump,id=1,99,1\npump,id=1,98,1\n");
}

Test(long_history, a_limit_does_not_change_the_type_of_a_sum)
{
    query_rig_write(rig, "db",
                    slice_from_text("big v=9223372036854775807i 0\nbig v=9i 1\n"
                                    "big v=9007199254740993i 8553600000000000\n"));
    (void)run(
        "SELECT sum(v) FROM big WHERE time < 100d GROUP BY time(1d) ORDER BY time DESC LIMIT 1",
        "big,,99,9007199254740992\n");
}
