/* The functions that InfluxDB lacks, against a model that looks at every nanosecond. */
#include <criterion/criterion.h>
#include <inttypes.h>
#include <math.h>
#include <stdio.h>

#include "node/query/influxql/influxql.h"
#include "node/query/influxql/output/influxql_text.h"
#include "tests/support/query_rig.h"
#include "tests/support/seed.h"

enum { SERIES = 6, TIMES = 2600, NONE = -1 };
enum field { FLOAT, INTEGER, BOOLEAN, STRING, FIELDS, ROW = FIELDS };
enum grouping { BY_NOTHING, BY_B, BY_ALL };

static const char *const names[] = {"f", "i", "o", "s", "row()"};
static int values[SERIES][TIMES][FIELDS]; /* Series n has the tags a=n/2 and b=n%2. */
static struct query_rig *rig;
static uint64_t chance, memory_bytes;

static int below(int limit)
{
    return (int)seed_below(&chance, (uint64_t)limit);
}

static void set_up(void)
{
    chance = seed_of_run("extensions");
    rig = query_rig_new(2);
}

static void tear_down(void)
{
    query_rig_free(rig);
}

TestSuite(extensions, .init = set_up, .fini = tear_down);

static enum err limit_memory(void *ctx, struct job_env *env, enum job_next next)
{
    (void)ctx, (void)next;
    if (memory_bytes > 0)
        env->memory.limit = memory_bytes;
    return ERR_OK;
}

/* The response is valid until the next call. */
static const char *run(const char *text, const struct influxql_form *form, int64_t now_ns)
{
    static struct bytes out;
    struct influxql_request request = {
        .text = slice_from_text(text), .database = {"db", 2}, .style = {form, .epoch_ns = 1}};
    struct job *job;

    bytes_clear(&out);
    cr_assert_eq(influxql_new(&request, &job), ERR_OK);
    cr_assert_eq(query_rig_run_with(rig, job, now_ns, limit_memory, NULL, &out), ERR_OK, "%s: %s",
                 text, err_detail());
    bytes_put_u8(&out, 0);
    return query_rig_trim_floats(&out);
}

static void expect(const char *text, const char *part)
{
    const char *response = run(text, &influxql_text_json, INT64_C(2000000000000000000));

    cr_assert_not_null(strstr(response, part), "%s\n%s", text, response);
}

/* ---- Changes ------------------------------------------------------------------------------- */

static void put_row(struct bytes *lines, int series, int time, int fields)
{
    char text[64];
    char separator = ' ';

    (void)snprintf(text, sizeof text, "t,a=%d,b=%d", series / 2, series % 2);
    bytes_put_text(lines, text);
    for (int field = 0; field < FIELDS; field++) {
        int value = below(field == BOOLEAN ? 2 : 4);
        const char *quote = field == STRING ? "\"" : "";

        if ((fields >> field & 1) == 0)
            continue;
        values[series][time][field] = value;
        (void)snprintf(text, sizeof text, "%c%s=%s%c%s", separator, names[field], quote,
                       field == BOOLEAN ? "ft"[value] : '0' + value,
                       field == INTEGER ? "i" : quote);
        bytes_put_text(lines, text);
        separator = ',';
    }
    (void)snprintf(text, sizeof text, " %d\n", time);
    bytes_put_text(lines, text);
}

/* Write either a few scattered rows, or enough of one series to fill chunks. */
static void write_rows(void)
{
    bool is_dense = below(3) == 0;
    int series = below(SERIES), fields = 1 + below(15), first = below(TIMES / 4);
    struct bytes lines = {0};

    for (int time = first; is_dense && time < TIMES; time++)
        put_row(&lines, series, time, fields);
    for (int i = 0; !is_dense && i < 30; i++)
        put_row(&lines, below(SERIES), below(TIMES), 1 + below(15));
    query_rig_write(rig, "db", bytes_slice(&lines));
    bytes_fini(&lines);
}

static void delete_values(void)
{
    int a = below(SERIES / 2), from = below(TIMES), to = from + 1 + below(TIMES - from);
    int field = below(FIELDS + 2);
    char text[200];

    (void)snprintf(text, sizeof text,
                   "DELETE %s %s FROM t WHERE a = '%d' AND time >= %d AND time < %d",
                   field < FIELDS ? "FIELD" : "", field < FIELDS ? names[field] : "", a, from, to);
    cr_assert_null(strstr(run(text, &influxql_text_json, TIMES), "error"), "%s", text);
    for (int series = 2 * a; series < 2 * a + 2; series++) {
        for (int time = from; time < to; time++) {
            for (int i = 0; i < FIELDS; i++)
                values[series][time][i] =
                    field >= FIELDS || i == field ? NONE : values[series][time][i];
        }
    }
}

/* ---- The model ----------------------------------------------------------------------------- */

static struct {
    enum field field;
    enum grouping grouping;
    int from, to, now, width, max_age; /* 0 stands for no start, no windows and no maximum age. */
    bool filters;                      /* It has the condition i > 0. */
    double (*model)(int group, int from, int to, int column); /* NAN is null. */
    int columns;
    char text[400];

    int group, rows; /* The response so far. */
} trial;

static int value_of(int series, int time, enum field field)
{
    const int *row = values[series][time];

    if (trial.filters && row[INTEGER] <= 0)
        return NONE;
    if (field != ROW)
        return row[field];
    return row[0] != NONE || row[1] != NONE || row[2] != NONE || row[3] != NONE ? 1 : NONE;
}

static int group_of(int series)
{
    return trial.grouping == BY_ALL ? series : trial.grouping == BY_B ? series % 2 : 0;
}

/* count(row()), first_time(x), last_time(x) */
static double model_rows(int group, int from, int to, int column)
{
    double result = NAN;

    for (int time = from; time < to; time++) {
        for (int series = 0; series < SERIES; series++) {
            if (group_of(series) != group ||
                value_of(series, time, column == 0 ? ROW : trial.field) == NONE)
                continue;
            if (column == 0)
                result = isnan(result) ? 1 : result + 1;
            else if (column == 2 || isnan(result))
                result = time;
        }
    }
    return result;
}

static int held[SERIES][TIMES];

static void find_held(void)
{
    for (int series = 0; series < SERIES; series++) {
        for (int time = 0, value = NONE, since = 0; time < TIMES; time++) {
            if (value_of(series, time, trial.field) != NONE) {
                value = value_of(series, time, trial.field);
                since = time;
            }
            held[series][time] =
                time < trial.now && (trial.max_age == 0 || time - since < trial.max_age) ? value
                                                                                         : NONE;
        }
    }
}

/* time_in_state(x, 0), time_in_state(x, 1), time_weighted_mean(x) */
static double model_weighted(int group, int from, int to, int column)
{
    double sum = 0, length = 0;

    for (int series = 0; series < SERIES; series++) {
        for (int time = from; time < to && group_of(series) == group; time++) {
            if (held[series][time] == NONE)
                continue;
            sum += column == 2 ? held[series][time] : held[series][time] == column;
            length++;
        }
    }
    return length == 0 ? (double)NAN : column == 2 ? sum / length : sum;
}

static double model_window(int group, int start, int column)
{
    int end = trial.width > 0 && start + trial.width < trial.to ? start + trial.width : trial.to;

    return trial.model(group, start > trial.from ? start : trial.from, end, column);
}

/* ---- Comparing ----------------------------------------------------------------------------- */

static void take_series(struct influxql_response *response, const struct influxql_series *series)
{
    (void)response;
    trial.group = 0;
    for (uint32_t i = 0; i < series->tag_count && trial.grouping != BY_NOTHING; i++)
        trial.group = 2 * trial.group + series->tags[i].value.data[0] - '0';
}

static void take_row(struct influxql_response *response, const struct influxql_cell *cells)
{
    (void)response;
    for (int i = 0; i < trial.columns; i++) {
        double expected = model_window(trial.group, (int)cells->bits, i);
        const struct influxql_cell *cell = &cells[1 + i];

        if (cell->type == 0 ? !isnan(expected) : points_number(cell->type, cell->bits) != expected)
            cr_assert_fail("%s: group %d at %d, column %d: %g, not %g", trial.text, trial.group,
                           (int)cells->bits, i, points_number(cell->type, cell->bits), expected);
    }
    trial.rows++;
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

static void compare(const char *selected, int columns)
{
    static const struct influxql_form form = {take_series, take_row, take_result, .end = take_end};
    static const char *const tags[] = {"none", "b", "*"};
    char start[40] = "", windows[40] = "";
    int rows = 0;

    if (trial.from > 0)
        (void)snprintf(start, sizeof start, " AND time >= %d", trial.from);
    if (trial.width > 0)
        (void)snprintf(windows, sizeof windows, ", time(%dns) fill(none)", trial.width);
    (void)snprintf(trial.text, sizeof trial.text,
                   "SELECT %s FROM t WHERE time < %d%s%s GROUP BY %s%s%s", selected, trial.to,
                   start, trial.filters ? " AND i > 0" : "", tags[trial.grouping], windows,
                   below(2) ? " ORDER BY time DESC" : "");
    trial.columns = columns;
    trial.rows = 0;
    (void)run(trial.text, &form, trial.now);
    for (int group = 0; group < SERIES; group++) {
        for (int time = 0; time<trial.to; time += trial.width> 0 ? trial.width : TIMES)
            rows += !isnan(model_window(group, time, 0));
    }
    cr_assert_eq(trial.rows, rows, "%s: %d rows, not %d", trial.text, trial.rows, rows);
}

static void choose_query(void)
{
    trial.field = (enum field)below(FIELDS + 1);
    trial.grouping = (enum grouping)below(3);
    trial.from = below(3) == 0 ? 0 : below(TIMES);
    trial.to = below(3) == 0 ? TIMES : trial.from + 1 + below(TIMES - trial.from);
    trial.now = below(4) == 0 ? below(TIMES) : TIMES;
    trial.width = below(3) == 0 ? 0 : 1 + below(below(2) ? 20 : TIMES);
    trial.max_age = below(2) * below(300);
    trial.filters = below(4) == 0;
    memory_bytes = below(3) == 0 ? 1 << 20 : 0;
}

static void compare_raw_rows(void)
{
    const char *response;
    int rows = 0;

    (void)snprintf(trial.text, sizeof trial.text,
                   "SELECT row(), s FROM t WHERE time >= %d AND time < %d%s", trial.from, trial.to,
                   trial.filters ? " AND i > 0" : "");
    response = run(trial.text, &influxql_text_json, TIMES);
    for (; *response != '\0'; response++)
        rows += *response == ',' && strncmp(response, ",true,", 6) == 0;
    for (int series = 0; series < SERIES; series++) {
        for (int time = trial.from; time < trial.to; time++)
            rows -= value_of(series, time, ROW) != NONE;
    }
    cr_assert_eq(rows, 0, "%s", trial.text);
}

static void compare_all(void)
{
    static const char *const states[][2] = {
        {"0", "1.0"}, {"0.0", "1"}, {"false", "true"}, {"'0'", "'1'"}, {"false", "true"}};
    const char *x = names[trial.field];
    char selected[200], age[20] = "";

    compare_raw_rows();
    trial.model = model_rows;
    (void)snprintf(selected, sizeof selected, "count(row()), first_time(%s), last_time(%s)", x, x);
    compare(selected, 3);

    trial.filters = false; /* The weighted functions refuse a condition on a field. */
    find_held();
    trial.model = model_weighted;
    if (trial.max_age > 0)
        (void)snprintf(age, sizeof age, ", %dns", trial.max_age);
    (void)snprintf(
        selected, sizeof selected,
        "time_in_state(%s, %s, 1ns%s), time_in_state(%s, %s, 1ns%s), time_weighted_mean(%s%s)", x,
        states[trial.field][0], age, x, states[trial.field][1], age,
        trial.field == STRING ? "absent" : x, age);
    compare(selected, trial.field == STRING ? 2 : 3);
}

Test(extensions, agree_with_the_model_under_overwrites_sparse_rows_and_deletes)
{
    memset(values, 0xff, sizeof values);
    query_rig_write(rig, "db", slice_from_text("t,a=0,b=0 f=0,i=0i,o=f,s=\"0\" 0\n"));
    memset(values[0][0], 0, sizeof values[0][0]);
    for (int round = 0; round < 24; round++) {
        memory_bytes = 0;
        if (below(4) == 0)
            delete_values();
        else
            write_rows();
        if (below(2) == 0)
            query_rig_seal(rig);
        for (int i = 0; i < 3; i++) {
            choose_query();
            compare_all();
        }
    }
}

/* ---- Examples ------------------------------------------------------------------------------ */

Test(extensions, sums_beyond_64_bits_are_exact)
{
    query_rig_write(rig, "db",
                    slice_from_text("t,a=1 i=-9223372036854775808i,u=18446744073709551615u,f=1 1\n"
                                    "t,a=2 i=-9223372036854775807i,u=1553255926290448392u 2\n"
                                    "t,a=1 i=0i 11\n"));
    expect("SELECT exact_sum(*), count(i) FROM t WHERE time >= 0 AND time < 30 GROUP BY time(10ns)",
           "[0,\"-18446744073709551615\",\"20000000000000000007\",2],[10,\"0\",null,1],[20,null,"
           "null,0]");
    expect("SELECT exact_sum(i), sum(i) FROM t WHERE a = '2'",
           "\"-9223372036854775807\",-9223372036854775807]");
    expect("SELECT exact_sum(x) FROM (SELECT u AS x FROM t)", "\"20000000000000000007\"");
    expect("SELECT exact_sum(f) FROM t", "f is a float field");
    expect("SELECT exact_sum(f::integer) FROM t", "omit the cast");
}

Test(extensions, row_works_wherever_a_field_does)
{
    struct bytes lines = {0};

    query_rig_write(rig, "db",
                    slice_from_text("t,a=1 v=1,row=7 1\nt,a=1 w=2 2\nt,a=2 w=3 3\nu w=1 1\n"));
    expect("SELECT row(), v, \"row\" FROM t",
           "[\"time\",\"row\",\"v\",\"row_1\"],\"values\":[[1,true,1,7],[2,true,null,null],[3,");
    expect("SELECT last(row()), v, a FROM t", "[[3,true,null,\"2\"]]");
    expect("SELECT max(row()), count(row()), mode(row()) FROM t", "[[0,true,3,true]]");
    expect("SELECT count(row()) FROM /./",
           "[[0,3]]},{\"name\":\"u\",\"columns\":[\"time\",\"count\"],\"values\":[[0,1]]");
    expect("SELECT count(row()) FROM (SELECT w FROM t)", "[[0,2]]");
    expect("SELECT row(), w FROM (SELECT w FROM t)", "[[2,true,2],[3,true,3]]");
    expect("SELECT sum(n) FROM (SELECT count(row()) AS n FROM t GROUP BY time(1ns), * fill(none)) "
           "WHERE time >= 0 AND time < 99",
           "[[0,3]]");
    expect("SELECT v FROM t WHERE row() = true", "\"error\"");
    for (int time = 0; time < 20000; time++) { /* So many rows of a subquery are streamed. */
        char line[32];

        (void)snprintf(line, sizeof line, "many v=1 %d\n", time);
        bytes_put_text(&lines, line);
    }
    query_rig_write(rig, "db", bytes_slice(&lines));
    bytes_fini(&lines);
    expect("SELECT count(row()) FROM (SELECT v FROM many)", "[[0,20000]]");
}

Test(extensions, a_value_holds_through_local_days_fills_and_subqueries)
{
    query_rig_write(rig, "db",
                    slice_from_text("t,a=1 v=0.1,on=t 0\nt,a=2 v=0.1,on=t 1711836000000000000\n"));
    expect("SELECT time_in_state(\"on\", true, 1h), time_weighted_mean(v) FROM t WHERE time >= "
           "'2024-03-30' AND time < '2024-04-01' GROUP BY time(1d) tz('Europe/Berlin')",
           "[[1711753200000000000,25,0.1],[1711839600000000000,46,0.1]]");
    expect("SELECT time_in_state(\"on\", true, 1d) FROM t WHERE a = '1' AND time >= '2024-02-01' "
           "AND time < '2024-04-01' GROUP BY time(1mo)",
           ",29],[1709251200000000000,31]]");
    expect("SELECT time_weighted_mean(v, 15ns) FROM t WHERE time >= 10 AND time < 30 GROUP BY "
           "time(10ns) fill(-1)",
           "[[10,0.1],[20,-1]]");
    expect("SELECT sum(m) FROM (SELECT time_weighted_mean(v) AS m FROM t GROUP BY a) WHERE time >= "
           "'2025-01-01' AND time < '2025-01-02' GROUP BY time(1d)",
           ",0.2]]");
}

Test(extensions, what_cannot_be_right_is_refused)
{
    query_rig_write(rig, "db", slice_from_text("t,mode=on v=1,i=1i,s=\"a\" 1\n"));
    query_rig_write(rig, "other", slice_from_text("t v=1 1\n"));
    expect("SELECT time_weighted_mean(v) FROM (SELECT v FROM t)", "must read a table");
    expect("SELECT time_weighted_mean(v) FROM t WHERE time < 5 OR time > 9", "single time range");
    expect(
        "SELECT max(m) FROM (SELECT time_weighted_mean(v) AS m FROM t) WHERE time < 5 OR time > 9",
        "single time range");
    expect("SELECT time_in_state(s, 'a') FROM t WHERE s = 'a'", "condition on a field");
    expect("SELECT time_weighted_mean(v) FROM t WHERE v > 0", "condition on a field");
    expect("SELECT time_weighted_mean(*) FROM /t/ WHERE mode = 'on' OR i > 0",
           "condition on a field");
    expect("SELECT max(m) FROM (SELECT time_weighted_mean(v) AS m FROM t WHERE s = 'a')",
           "condition on a field");
    expect("SELECT time_weighted_mean(s) FROM t", "s is a string field");
    expect("SELECT time_weighted_mean(v, 5) FROM t", "must be a positive duration");
    expect("SELECT time_in_state(s, a) FROM t", "in single quotes");
    expect("SELECT time_in_state(s, 1) FROM t", "so it is never 1");
    expect("SELECT time_in_state(mode, 'on') FROM t", "mode is a tag");
    expect("SELECT time_in_state(mode::tag, 'on') FROM t", "mode is a tag");
    expect("SELECT exact_sum(i) FROM t GROUP BY time(1h) fill(0)", "a number cannot fill");
    expect("SELECT time_in_state(*, 1) FROM t", "expected field argument");
    expect("SELECT first_time(v) FROM db..t, other..t", "query each by itself");
    expect("CREATE CONTINUOUS QUERY q ON db BEGIN SELECT time_weighted_mean(v) INTO u FROM t GROUP "
           "BY time(1m) END",
           "reads beyond one window");
}
