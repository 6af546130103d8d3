/* What InfluxQL makes of staleness markers, against a model that looks at every nanosecond. */
#include <criterion/criterion.h>
#include <math.h>
#include <stdio.h>

#include "node/query/influxql/influxql.h"
#include "node/query/influxql/output/influxql_text.h"
#include "tests/support/query_rig.h"
#include "tests/support/seed.h"

#define MARKER_TEXT "-999.25"
#define NAN_TEXT    "-999.5"

enum { SERIES = 4, TIMES = 2600, NONE = -1, MARKER = -2 };
enum field { NUMBER, TEXT, FIELDS };

static const char *const names[] = {"value", "value_string"};
static int values[SERIES][TIMES][FIELDS]; /* Series n has the tags a=n/2 and b=n%2. */
static struct query_rig *rig;
static uint64_t chance;

static int below(int limit)
{
    return (int)seed_below(&chance, (uint64_t)limit);
}

static void set_up(void)
{
    chance = seed_of_run("markers");
    rig = query_rig_new(2);
}

static void tear_down(void)
{
    query_rig_free(rig);
}

TestSuite(markers, .init = set_up, .fini = tear_down);

/* The response is valid until the next call. */
static const char *run(const char *text, const struct influxql_form *form)
{
    static struct bytes out;
    struct influxql_request request = {
        .text = slice_from_text(text), .database = {"db", 2}, .style = {form, .epoch_ns = 1}};
    struct job *job;

    bytes_clear(&out);
    cr_assert_eq(influxql_new(&request, &job), ERR_OK, "%s: %s", text, err_detail());
    cr_assert_eq(query_rig_run(rig, job, TIMES, &out), ERR_OK, "%s: %s", text, err_detail());
    bytes_put_u8(&out, 0);
    return query_rig_trim_floats(&out);
}

static void expect(const char *text, const char *part)
{
    const char *response = run(text, &influxql_text_json);

    cr_assert_not_null(strstr(response, part), "%s\n%s", text, response);
}

/* ---- Changes ------------------------------------------------------------------------------- */

/* NONE writes an ordinary NaN. */
static void put_row(struct bytes *lines, int series, int time, enum field field, int value)
{
    char text[80], number[16] = MARKER_TEXT;

    values[series][time][field] = value;
    if (value == NONE)
        memcpy(number, NAN_TEXT, sizeof NAN_TEXT);
    else if (value != MARKER)
        (void)snprintf(number, sizeof number, field == TEXT ? "\"%d\"" : "%d", value);
    (void)snprintf(text, sizeof text, "t,a=%d,b=%d %s=%s %d\n", series / 2, series % 2,
                   names[field], number, time);
    bytes_put_text(lines, text);
}

/* A dense stretch fills chunks whose index rules out a marker, and overwrites older markers. */
static void write_rows(void)
{
    int series = below(SERIES), first = below(TIMES), end = below(4) == 0 ? first + 1100 : 0;
    struct bytes lines = {0};

    for (int time = first; time < end && time < TIMES; time++)
        put_row(&lines, series, time, NUMBER, below(4));
    for (int i = 0; end == 0 && i < 40; i++) {
        enum field field = (enum field)below(FIELDS);

        put_row(&lines, below(SERIES), below(2) ? below(TIMES) : 50 * below(TIMES / 50), field,
                field == TEXT || below(2) ? below(4)
                : below(4) == 0           ? NONE
                                          : MARKER);
    }
    query_rig_write(rig, "db", bytes_slice(&lines));
    bytes_fini(&lines);
}

static void delete_values(void)
{
    int a = below(SERIES / 2), from = 1 + below(TIMES - 1), to = from + 1 + below(TIMES - from);
    bool keeps_text = below(2);
    char text[200];

    (void)snprintf(text, sizeof text,
                   "DELETE %s FROM t WHERE a = '%d' AND time >= %d AND time < %d",
                   keeps_text ? "FIELD value" : "", a, from, to);
    cr_assert_null(strstr(run(text, &influxql_text_json), "error"), "%s", text);
    for (int series = 2 * a; series < 2 * a + 2; series++) {
        for (int time = from; time < to; time++) {
            values[series][time][NUMBER] = NONE;
            values[series][time][TEXT] = keeps_text ? values[series][time][TEXT] : NONE;
        }
    }
}

/* ---- Results ------------------------------------------------------------------------------- */

static struct {
    enum field field;
    bool by_series; /* Otherwise the groups are those of the tag b. */
    bool descending, is_merged;
    int from, to, width;
    char text[400];
    int group;
    double got[SERIES][TIMES]; /* The first column of each row. NAN is null, or no row. */
} trial;

static void take_series(struct influxql_response *response, const struct influxql_series *series)
{
    (void)response;
    trial.group = 0;
    for (uint32_t i = 0; i < series->tag_count; i++)
        trial.group = 2 * trial.group + series->tags[i].value.data[0] - '0';
}

static void take_row(struct influxql_response *response, const struct influxql_cell *cells)
{
    const struct influxql_cell *cell = &cells[1];

    (void)response;
    if (cell->type != 0)
        trial.got[trial.group][cells->bits] = cell->type == FIELD_STRING
                                                  ? cell->text.data[0] - '0'
                                                  : points_number(cell->type, cell->bits);
}

static void take_result(struct influxql_response *response, enum err code, const char *error)
{
    (void)response;
    cr_assert_eq(code, ERR_OK, "%s: %s", trial.text, error);
}

static void take_end(struct influxql_response *response)
{
    (void)response;
}

/* Select the field between two texts. A function has windows, unless `fill` is NULL. */
static void select_rows(const char *before, const char *after, const char *fill)
{
    static const struct influxql_form form = {take_series, take_row, take_result, .end = take_end};
    char windows[40] = "";

    if (fill != NULL && before[0] != '\0')
        (void)snprintf(windows, sizeof windows, ", time(%dns)", trial.width);
    (void)snprintf(
        trial.text, sizeof trial.text,
        "SELECT %s%s%s FROM t%s WHERE time >= %d AND time < %d GROUP BY %sb%s fill(%s)%s", before,
        names[trial.field], after, trial.is_merged ? ", other..t" : "", trial.from, trial.to,
        trial.by_series ? "a, " : "", windows, fill != NULL ? fill : "none",
        trial.descending ? " ORDER BY time DESC" : "");
    memset(trial.got, 0xff, sizeof trial.got);
    (void)run(trial.text, &form);
}

static void check(int group, int time, double got, double expected)
{
    if (isnan(expected) ? !isnan(got) : !(fabs(got - expected) < 1e-6))
        cr_assert_fail("%s: group %d at %d: %g, not %g", trial.text, group, time, got, expected);
}

/* ---- The model ----------------------------------------------------------------------------- */

static int group_count(void)
{
    return trial.by_series ? SERIES : 2;
}

/* The largest reading of a group at a time, or else MARKER or NONE. */
static int event_at(int group, int time)
{
    int reading = NONE;
    bool has_marker = false;

    for (int series = group; series < SERIES; series += group_count()) {
        if (values[series][time][trial.field] > reading)
            reading = values[series][time][trial.field];
        has_marker |= values[series][time][NUMBER] == MARKER;
    }
    return reading == NONE && has_marker ? MARKER : reading;
}

/* The time of the nearest event from `time` on in a direction, within [from, to), or NONE. */
static int find_event(int group, int time, int step, int from, int to, bool only_readings)
{
    for (; time >= from && time < to; time += step) {
        int event = event_at(group, time);

        if (event >= 0 || (event == MARKER && !only_readings))
            return time;
    }
    return NONE;
}

static int window_end(int start)
{
    return start + trial.width < trial.to ? start + trial.width : trial.to;
}

static double last_in(int group, int start)
{
    int time = find_event(group, window_end(start) - 1, -1, start > trial.from ? start : trial.from,
                          trial.to, true);

    return time != NONE ? event_at(group, time) : (double)NAN;
}

static double carried(int group, int start, int oldest)
{
    int time = find_event(group, window_end(start) - 1, -1, oldest, trial.to, false);

    return time != NONE && event_at(group, time) >= 0 ? event_at(group, time) : (double)NAN;
}

/* The value from the windows on both sides of an empty one, or from the later one alone. */
static double bridged(int group, int start, bool is_linear)
{
    int before = find_event(group, window_end(start) - 1, -1, trial.from, trial.to, false);
    int after = find_event(group, window_end(start), 1, trial.from, trial.to, false);

    if (after == NONE || event_at(group, after) == MARKER ||
        (before == NONE ? is_linear : event_at(group, before) == MARKER))
        return (double)NAN;
    after -= after % trial.width;
    if (!is_linear)
        return last_in(group, after);
    before -= before % trial.width;
    return last_in(group, before) +
           (last_in(group, after) - last_in(group, before)) * (start - before) / (after - before);
}

/* ---- Comparisons --------------------------------------------------------------------------- */

static void compare_fills(void)
{
    enum { PREVIOUS, LOOKBACK, FOREVER, LINEAR };
    static const char *const fills[] = {"previous", "previous, 300ns", "previous, INF", "linear"};
    int fill = below(trial.field == TEXT ? LINEAR : LINEAR + 1);
    int oldest = fill == PREVIOUS ? trial.from : fill == FOREVER ? 0 : trial.from - 300;

    select_rows("last(", below(2) ? ")" : "), count(row())", fills[fill]);
    for (int group = 0; group < group_count(); group++) {
        for (int at = trial.from - trial.from % trial.width; at < trial.to; at += trial.width) {
            double expected = last_in(group, at);

            if (isnan(expected))
                expected = fill == LINEAR || (fill == PREVIOUS && trial.descending)
                               ? bridged(group, at, fill == LINEAR)
                               : carried(group, at, oldest > 0 ? oldest : 0);
            check(group, at, trial.got[group][at], expected);
        }
    }
}

static double total_of(int group)
{
    double total = 0;

    for (int time = 0; time < TIMES; time++)
        total += isnan(trial.got[group][time]) ? 0 : trial.got[group][time];
    return total;
}

static void compare_markers(void)
{
    select_rows("count(stale(", "))", below(2) ? "none" : NULL);
    for (int group = 0; group < group_count(); group++) {
        double expected = 0;

        for (int time = trial.from; time < trial.to; time++) {
            for (int series = group; series < SERIES; series += group_count())
                expected += values[series][time][NUMBER] == MARKER;
        }
        check(group, trial.from, total_of(group), expected);
    }
    if (trial.is_merged)
        return;
    select_rows("last_time(stale(", "))", NULL);
    for (int group = 0; group < group_count(); group++) {
        double expected = (double)NAN;

        for (int time = trial.from; time < trial.to; time++) {
            for (int series = group; series < SERIES; series += group_count())
                expected = values[series][time][NUMBER] == MARKER ? time : expected;
        }
        check(group, trial.from, trial.got[group][trial.from], expected);
    }
}

static void compare_time_in_state(void)
{
    select_rows("time_in_state(", trial.field == TEXT ? ", '1', 1ns)" : ", 1, 1ns)", "none");
    for (int series = 0; series < SERIES; series++) {
        int state = NONE, expected = 0;

        for (int time = 0; time < trial.to; time++) {
            state = event_at(series, time) != NONE ? event_at(series, time) : state;
            expected += time >= trial.from && state == 1;
        }
        check(series, trial.from, total_of(series), expected);
    }
}

/* As in InfluxDB, a last window has no value if the line ends where it begins. */
static void compare_integral(void)
{
    bool has_windows = below(2);

    select_rows("integral(", ", 1ns)", has_windows ? "none" : NULL);
    for (int series = 0; series < SERIES; series++) {
        int last = find_event(series, trial.to - 1, -1, trial.from, trial.to, false);
        double expected = 0;

        if (has_windows && last != NONE && last % trial.width == 0 && event_at(series, last) >= 0)
            continue;
        for (int time = trial.from, before = NONE; time < trial.to; time++) {
            int event = event_at(series, time);

            if (event >= 0 && before != NONE)
                expected += (event + event_at(series, before)) / 2.0 * (time - before);
            before = event >= 0 ? time : event == MARKER ? NONE : before;
        }
        check(series, trial.from, total_of(series), expected);
    }
}

/* The other field makes rows appear in which the first is filled. */
static void compare_raw_rows(void)
{
    select_rows("", trial.field == TEXT ? ", value" : ", value_string", "previous");
    for (int series = 0; series < SERIES; series++) {
        int state = NONE;

        for (int i = trial.from; i < trial.to; i++) {
            int time = trial.descending ? trial.from + trial.to - 1 - i : i;
            bool is_shown = values[series][time][NUMBER] >= 0 || values[series][time][TEXT] >= 0;

            state = event_at(series, time) != NONE ? event_at(series, time) : state;
            check(series, time, trial.got[series][time],
                  is_shown && state >= 0 ? state : (double)NAN);
        }
    }
}

static void compare_all(void)
{
    trial.field = (enum field)below(FIELDS);
    trial.from = below(3) == 0 ? 0 : below(TIMES);
    trial.to = below(3) == 0 ? TIMES : trial.from + 1 + below(TIMES - trial.from);
    trial.width = below(2) ? 50 : 10 + below(200);
    trial.descending = below(3) == 0;
    trial.is_merged = below(4) == 0;
    trial.by_series = below(2);
    compare_fills();
    compare_markers();
    trial.by_series = true;
    compare_time_in_state();
    compare_raw_rows();
    trial.field = NUMBER;
    compare_integral();
}

Test(markers, end_a_value_under_overwrites_seals_and_deletes)
{
    struct bytes lines = {0};

    memset(values, 0xff, sizeof values);
    put_row(&lines, 0, 0, NUMBER, 0);
    put_row(&lines, 0, 0, TEXT, 0);
    query_rig_write(rig, "db", bytes_slice(&lines));
    query_rig_write(rig, "other", slice_from_text("t,a=0,b=0 unused=1 1\n"));
    bytes_fini(&lines);
    for (int round = 0; round < seed_rounds(30); round++) {
        if (below(6) == 0)
            delete_values();
        else
            write_rows();
        if (below(3) == 0)
            query_rig_seal(rig);
        for (int i = 0; i < 6; i++)
            compare_all();
    }
}

/* ---- Examples ------------------------------------------------------------------------------ */

#define HEATER                                                                 \
    "h value=10,q=0i 0\nh value=10,q=0i 10\nh value=" MARKER_TEXT ",q=1i 20\n" \
    "h value=4,q=0i 50\nh value=2,q=0i 60\n"
#define RANGE " FROM h WHERE time >= 0 AND time < 70"
#define LATER " time >= 10 AND time < 20 GROUP BY time(10ns) fill(previous, INF)"

Test(markers, are_no_readings_and_leave_the_change_between_readings)
{
    query_rig_write(rig, "db", slice_from_text(HEATER));
    expect("SELECT count(value), mean(value) FROM h", "[[0,4,6.5]]");
    expect("SELECT last(value) FROM h WHERE time < 50", "[[10,10]]");
    expect("SELECT difference(value) FROM h", "[[10,0],[50,-6],[60,-2]]");
    expect("SELECT value, stale(value), stale(q) FROM h WHERE time >= 10 LIMIT 2",
           "[\"time\",\"value\",\"stale\",\"stale_1\"],\"values\":[[10,10,null,null],[20,null,true,"
           "null]]");
    expect("SELECT last(value)" RANGE " GROUP BY time(20ns) fill(7)", "[[0,10],[20,7],[40,4]");
}

Test(markers, are_not_crossed_by_a_transform_of_filled_windows_or_by_a_join)
{
    query_rig_write(rig, "db", slice_from_text(HEATER));
    expect("SELECT difference(last(value)), last(q)" RANGE " GROUP BY time(10ns) fill(previous)",
           "[10,0,0],[20,null,1],[30,null,1],[40,null,1],[50,-6,0]");
    expect("SELECT last(q), value" RANGE " GROUP BY time(10ns) fill(previous)",
           "[10,0,10],[20,1,null],[30,1,null],[40,1,null],[50,0,4]");
    expect("SELECT integral(value, 1ns), integral(q, 1ns)" RANGE, "[[0,130,20]]");
    expect("SELECT value FROM h fill(previous) LIMIT 3", "[[0,10],[10,10],[50,4]]");
}

Test(markers, make_no_series)
{
    query_rig_write(rig, "db",
                    slice_from_text("h,d=a value=" MARKER_TEXT " 0\nh,d=b value=1 0\n"
                                    "h,d=b value=" MARKER_TEXT " 40\n"));
    expect("SELECT last(value)" RANGE " GROUP BY d, time(35ns) fill(previous) SLIMIT 1",
           "[[0,1],[35,null]]");
}

Test(markers, stay_with_their_table_in_a_batch_and_with_their_month)
{
    query_rig_write(rig, "db",
                    slice_from_text("a value=1 0\nb value=2 0\nb value=" MARKER_TEXT " 40\n"
                                    "a value=" MARKER_TEXT " 20000000000000000\n"));
    expect("SELECT last(value) FROM /./ WHERE time >= 35 AND time < 70 GROUP BY time(35ns) "
           "fill(previous, INF)",
           "[[35,1]]},{\"name\":\"b\",\"columns\":[\"time\",\"last\"],\"values\":[[35,null]]");
    expect("SELECT last(value) FROM a WHERE time < '1970-10-01' GROUP BY time(1mo) fill(previous)",
           "[15638400000000000,1],[18316800000000000,null],[20995200000000000,null]]");
}

Test(markers, are_found_before_the_range_behind_another_nan_or_another_field)
{
    query_rig_write(rig, "db",
                    slice_from_text("h,d=a value=1 0\nh,d=a value=" MARKER_TEXT " 1\n"
                                    "h,d=a value=" NAN_TEXT " 2\n"
                                    "h,d=b value=2 0\nh,d=b value=" NAN_TEXT " 2\n"
                                    "h,d=c value_string=\"x\" 0\nh,d=c value=" MARKER_TEXT " 1\n"
                                    "h,d=c value=3 2\n"));
    expect("SELECT last(value) FROM h WHERE d = 'a' AND" LATER, "[[10,null]]");
    expect("SELECT last(value) FROM h WHERE d = 'b' AND" LATER, "[[10,2]]");
    expect("SELECT last(value), last(value_string) FROM h WHERE d = 'c' AND" LATER,
           "[[10,3,null]]");
    expect("SELECT count(stale(value)) FROM h", "[[0,2]]");
}

/* Each field is 1 at 0, 10, 20 and 30, but those with even numbers have a marker at 10. */
static void write_wide_table(int fields)
{
    struct bytes lines = {0};
    char text[40];

    for (int time = 0; time <= 30; time += 10) {
        for (int i = 0; i < fields; i++) {
            (void)snprintf(text, sizeof text, "%sf%04d=%s", i == 0 ? "w " : ",", i,
                           time == 10 && i % 2 == 0 ? MARKER_TEXT : "1");
            bytes_put_text(&lines, text);
        }
        (void)snprintf(text, sizeof text, " %d\n", time);
        bytes_put_text(&lines, text);
    }
    query_rig_write(rig, "db", bytes_slice(&lines));
    bytes_fini(&lines);
}

Test(markers, end_more_fields_than_a_query_can_list)
{
    static const int widths[] = {QUERY_FIELDS_MAX - 1, QUERY_FIELDS_MAX + 1, FIELD_COUNT_MAX - 1};

    for (size_t i = 0; i < sizeof widths / sizeof *widths; i++) {
        write_wide_table(widths[i]);
        expect("SELECT * FROM w WHERE time < 20 fill(previous)", "1,null]]");
        expect("SELECT integral(*, 1ns) FROM w", "30,10]]");
        expect("SELECT *, stale(f0000) FROM w WHERE time < 20", "1,null,true]]");
        expect("SELECT last(f0001), *, stale(f0000) FROM w WHERE time < 20", "1,null,true]]");
        query_rig_seal(rig);
    }
}

static enum err note_search(void *ctx, struct job_env *env, enum job_next request)
{
    const struct query *query = request == JOB_REQUEST ? &env->requests->query : NULL;

    if (query != NULL && query->markers)
        *(int64_t *)ctx = query->from_ns < *(int64_t *)ctx ? query->from_ns : *(int64_t *)ctx;
    return ERR_OK;
}

/* The time from which a statement has the shards search for markers, or INT64_MAX. */
static int64_t searches_from(const char *text)
{
    struct influxql_request request = {
        .text = slice_from_text(text), .database = {"db", 2}, .style = {&influxql_text_json}};
    int64_t from_ns = INT64_MAX;
    struct bytes out = {0};
    struct job *job;

    cr_assert_eq(influxql_new(&request, &job), ERR_OK);
    cr_assert_eq(query_rig_run_with(rig, job, TIMES, note_search, &from_ns, &out), ERR_OK);
    bytes_fini(&out);
    return from_ns;
}

/* The index cannot rule out a marker among floats that are not decimal, so a search reads them. */
Test(markers, are_searched_only_where_they_can_change_a_result)
{
    query_rig_write(rig, "db",
                    slice_from_text("h,d=idle value=1 0\nh,d=dead value=1 0\n"
                                    "h,d=dead value=" MARKER_TEXT " 1\nh,d=busy value=1 5\n"
                                    "h,d=busy value=1 15\nh,d=busy value=1 25\n"));
    cr_expect_eq(searches_from("SELECT last(value) FROM h WHERE" LATER), INT64_MAX);
    cr_expect_eq(searches_from("SELECT last(value) FROM h WHERE time >= 10 AND time < 20 "
                               "GROUP BY d, time(10ns) fill(previous, INF)"),
                 10);
    cr_expect_eq(searches_from("SELECT max(value)" RANGE " GROUP BY time(10ns) fill(linear)"), 20);
    cr_expect_eq(searches_from("SELECT value, d FROM h fill(previous) LIMIT 1"), INT64_MAX);
}

Test(markers, stale_takes_one_field_of_a_table)
{
    query_rig_write(rig, "db", slice_from_text(HEATER));
    expect("SELECT stale() FROM h", "stale() expects the name of one field");
    expect("SELECT stale(*) FROM h", "stale() expects the name of one field");
    expect("SELECT count(stale(value, q)) FROM h", "stale() expects the name of one field");
    expect("SELECT stale(stale(value)) FROM h", "stale() expects the name of one field");
    expect("SELECT stale(value) FROM (SELECT value FROM h)", "stale() must read a table");
    expect("SELECT count(s) FROM (SELECT stale(value) AS s FROM h)", "[[0,1]]");
    expect("SELECT count(stale(value)) FROM h WHERE q = 0", "[{\"statement_id\":0}]");
}
