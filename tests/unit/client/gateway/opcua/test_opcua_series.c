#include "client/gateway/opcua/opcua_series.h"

#include <criterion/criterion.h>
#include <inttypes.h>
#include <stdio.h>

#include "storage/base/clk.h"

#define START_S INT64_C(1800000000)

static struct opcua_server server;
static struct opcua_session session = {.server = &server};
static struct opcua_series series = {.session = &session};
static char rows[1024]; /* Each is "PATH=VALUE:QUALITY@SECOND ", and "-" is the staleness marker. */

static int64_t at(int64_t second)
{
    return (START_S + second) * NS_PER_S;
}

static int64_t now_ns(void *ctx)
{
    (void)ctx;
    return at(1000);
}

static void put(void *ctx, const struct line *row, bool may_be_old)
{
    struct slice path = row->tags[row->tag_count - 1].value;
    char value[32] = "-";

    (void)ctx;
    (void)may_be_old;
    if (row->fields[0].bits != UINT64_C(0x7ff0000000000002))
        (void)snprintf(value, sizeof value, "%g", float_from_bits(row->fields[0].bits));
    (void)snprintf(rows + strlen(rows), sizeof rows - strlen(rows),
                   "%.*s=%s:%" PRIx64 "@%" PRId64 " ", (int)path.size, path.data, value,
                   row->fields[row->field_count - 1].bits, row->time_ns / NS_PER_S - START_S);
}

static void start(void)
{
    server = opcua_config_default("plc");
    session.host = (struct opcua_host){.now_ns = now_ns, .put = put};
}

static void finish(void)
{
    opcua_series_fini(&series);
}

TestSuite(opcua_series, .init = start, .fini = finish);

static struct opcua_variable *monitor(const char *path)
{
    struct opcua_variable *variable = opcua_series_variable(&series, slice_from_text(path));

    variable->state = OPCUA_MONITORED;
    return variable;
}

/* The value is a scalar if `count` is 0, and else an array that counts up from it. */
static UA_DataValue sample(int64_t second, UA_StatusCode status, double value, size_t count)
{
    static double values[4];

    for (int i = 0; i < 4; i++)
        values[i] = value + i;
    return (UA_DataValue){
        .value = {.type = OPCUA_TYPE(DOUBLE), .data = values, .arrayLength = count},
        .status = status,
        .sourceTimestamp = UA_DateTime_fromUnixTime(START_S + second)};
}

static void feed(const char *path, UA_DataValue data)
{
    (void)opcua_series_put(&series, monitor(path), &data, 0, 0);
}

static void expect(const char *expected)
{
    cr_assert_str_eq(rows, expected);
    rows[0] = '\0';
}

Test(opcua_series, only_the_top_bits_of_a_status_decide)
{
    feed("a", sample(1, UA_STATUSCODE_GOODLOCALOVERRIDE, 1, 0));
    feed("a", sample(2, UA_STATUSCODE_UNCERTAIN | 0x480, 2, 0));
    feed("a", sample(3, 0x580, 3, 0));
    feed("a", sample(4, UA_STATUSCODE_BAD, 4, 0));
    feed("a", sample(5, 0xc0000000, 5, 0));
    expect("a=1:960000@1 a=2:40000000@2 a=3:500@3 a=-:80000000@4 a=-:c0000000@5 ");
}

Test(opcua_series, elements_end_when_they_vanish_or_go_bad)
{
    opcua_series_repeat(&series, at(0));
    feed("a", sample(1, 0, 1, 3));
    feed("a", sample(2, 0, 5, 2));
    expect("a/0=1:0@1 a/1=2:0@1 a/2=3:0@1 a/0=5:0@2 a/1=6:0@2 a/2=-:0@2 ");
    feed("a", sample(3, UA_STATUSCODE_BAD, 0, 0));
    opcua_series_repeat(&series, at(200));
    expect("a/0=-:80000000@3 a/1=-:80000000@3 ");
}

Test(opcua_series, a_value_repeats_only_when_it_is_known_to_have_stayed)
{
    opcua_series_repeat(&series, at(1));
    feed("a", sample(1, 0, 1, 0));
    feed("b", sample(61, 0, 2, 0));
    opcua_series_repeat(&series, at(61));
    expect("a=1:0@1 b=2:0@61 ");
    opcua_series_repeat(&series, at(125));
    expect("a=1:0@60 a=1:0@120 b=2:0@120 ");
    opcua_series_retire(&series, monitor("a"));
    opcua_series_repeat(&series, at(185));
    expect("b=2:0@180 ");
}

Test(opcua_series, a_late_sample_follows_the_repeats_and_replaces_none)
{
    UA_DataValue data;

    opcua_series_repeat(&series, at(1));
    feed("a", sample(1, 0, 1, 0));
    opcua_series_repeat(&series, at(125));
    expect("a=1:0@1 a=1:0@60 a=1:0@120 ");
    data = sample(110, 0, 7, 0);
    cr_assert_eq(opcua_series_put(&series, monitor("a"), &data, 0, at(130)), at(120) + 1);
    expect("a=7:0@120 ");
    /* Now that its lag is known, a change has arrived before the repeat that would follow it. */
    opcua_series_repeat(&series, at(185));
    data = sample(170, 0, 8, 0);
    (void)opcua_series_put(&series, monitor("a"), &data, 0, at(190));
    opcua_series_repeat(&series, at(245));
    expect("a=8:0@170 a=8:0@180 ");
}

Test(opcua_series, a_value_whose_source_is_lost_does_not_repeat)
{
    opcua_series_repeat(&series, at(1));
    feed("a", sample(1, UA_STATUSCODE_UNCERTAINNOCOMMUNICATIONLASTUSABLEVALUE, 1, 0));
    feed("b", sample(1, UA_STATUSCODE_UNCERTAINLASTUSABLEVALUE | 0x500, 2, 0));
    feed("c", sample(1, UA_STATUSCODE_UNCERTAINSENSORNOTACCURATE, 3, 0));
    opcua_series_repeat(&series, at(65));
    expect("a=1:408f0000@1 b=2:40900500@1 c=3:40930000@1 c=3:40930000@60 ");
    cr_assert_eq(series.counters[OPCUA_BAD_SAMPLES], 2);
}

Test(opcua_series, a_new_session_replaces_a_row_only_with_its_own_value)
{
    feed("a", sample(1, 0, 1, 0));
    opcua_series_retire(&series, monitor("a"));
    feed("a", sample(1, 0, 1, 0));
    opcua_series_retire(&series, monitor("a"));
    feed("a", sample(1, 0, 2, 0));
    expect("a=1:0@1 a=1:0@1 a=2:0@1000 ");
}

static void recall(const char *path, double number, int64_t time_ns)
{
    struct opcua_stored stored = {0};
    struct opcua_stored_row row = {.path = key_hash(path, strlen(path)), .number = number};

    /* The path has an older series too, with other tags. */
    for (row.time_ns = time_ns - 1; row.time_ns <= time_ns; row.time_ns++)
        cr_assert_eq(opcua_stored_add(&stored, row), ERR_OK);
    opcua_series_recall(&series, &stored, false);
}

static int64_t feed_late(const char *path, int64_t second, double value, size_t count)
{
    UA_DataValue data = sample(second, 0, value, count);

    data.serverTimestamp = UA_DateTime_fromUnixTime(START_S + 999);
    return opcua_series_put(&series, monitor(path), &data, 0, 0);
}

Test(opcua_series, a_wrong_clock_stays_out_of_use_after_a_restart)
{
    recall("stuck", 1, at(995));
    cr_assert_eq(feed_late("stuck", 1, 2, 0), at(999));
    recall("back/1", 1, at(995));
    cr_assert_eq(feed_late("back", 989, 2, 2), at(999));
    cr_assert_eq(monitor("back")->last.clock, OPCUA_TIME_SERVER);
    cr_assert_eq(monitor("back")->last.error_s, -10);
}

Test(opcua_series, a_right_clock_stays_in_use_after_a_restart)
{
    recall("constant", 1, at(960));
    cr_assert_eq(feed_late("constant", 1, 1, 0), at(960));
    recall("late", 1, at(960));
    cr_assert_eq(feed_late("late", 950, 2, 0), at(960) + 1);
    recall("changed", 1, at(500));
    cr_assert_eq(feed_late("changed", 600, 2, 0), at(600));
    for (uint32_t i = 0; i < series.variable_count; i++) {
        cr_assert_eq(series.variables[i].last.clock, OPCUA_TIME_SOURCE);
        cr_assert_eq(series.variables[i].last.error_s, 0);
    }
}

Test(opcua_series, a_source_clock_that_stands_still_continues_after_the_last_row)
{
    server.time = OPCUA_TIME_SOURCE;
    recall("a", 1, at(1) + 31);
    cr_assert_eq(feed_late("a", 1, 2, 0), at(1) + 32);
    cr_assert_eq(feed_late("a", 1, 3, 0), at(1) + 33);
    cr_assert_eq(monitor("a")->last.error_s, -998);
    recall("b", 1, at(1) + 31);
    cr_assert_eq(feed_late("b", 1, 1, 0), at(1) + 31);
    cr_assert_eq(feed_late("b", 1, 2, 0), at(1) + 32);
}

Test(opcua_series, known_and_past_samples_leave_the_current_value_right)
{
    UA_DataValue data = sample(1, 0, 1, 0);

    opcua_series_repeat(&series, at(1));
    (void)opcua_series_put(&series, monitor("a"), &data, at(2), 0);
    data = sample(0, 0, 9, 0);
    opcua_series_put_past(&series, monitor("a"), &data, at(0));
    opcua_series_repeat(&series, at(65));
    expect("a=9:0@0 a=1:0@60 ");
}

Test(opcua_series, a_listed_or_excluded_member_is_not_taken_from_its_parent)
{
    const char *excluded = "a/2";

    server.exclude = (struct opcua_patterns){&excluded, 1};
    (void)monitor("a/1");
    feed("a", sample(1, 0, 1, 3));
    expect("a/0=1:0@1 ");
    cr_assert_eq(series.counters[OPCUA_LEFT_OUT], 0);
}

Test(opcua_series, elements_count_against_the_limit)
{
    server.series_max = 3;
    feed("a", sample(1, 0, 1, 4));
    expect("a/0=1:0@1 a/1=2:0@1 ");
    cr_assert_str_eq(monitor("a")->problem, OPCUA_SERIES_FULL);
    cr_assert_eq(series.counters[OPCUA_LEFT_OUT], 1);
    cr_assert_eq(series.lost, 1);
    cr_assert_str_eq(series.loss, "left out a value of a: " OPCUA_SERIES_FULL);
    cr_assert_null(opcua_series_variable(&series, slice_from_text("b")));
}
