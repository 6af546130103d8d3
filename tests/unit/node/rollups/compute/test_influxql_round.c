/*
 * Continuous queries from CREATE to their results, on real stores in one thread (query_rig.h). Rows
 * go to the database `raw`, and rollups to `long`.
 */
#include <criterion/criterion.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "client/common/meta/rollup_list.h"
#include "node/query/influxql/influxql.h"
#include "node/query/influxql/output/influxql_text.h"
#include "node/rollups/compute/influxql_round.h"
#include "node/rollups/compute/influxql_survey.h"
#include "node/rollups/compute/influxql_sweep.h"
#include "tests/support/query_rig.h"
#include "tests/support/seed.h"

#define S_NS   INT64_C(1000000000)
#define NOW_NS (INT64_C(1800000000) * S_NS)

enum { SHARDS = 2 };

static struct query_rig *rig;
static uint32_t epoch = 1; /* That of the newest leader. */

static void open_rig(void)
{
    rig = query_rig_new(SHARDS);
    query_rig_write(rig, "raw", slice_from_text(""));
    query_rig_write(rig, "long", slice_from_text(""));
}

static void close_rig(void)
{
    query_rig_free(rig);
}

TestSuite(influxql_round, .init = open_rig, .fini = close_rig);

/* The response as CSV, with times in seconds. It is valid until the call after the next. */
PRINTF_LIKE(1, 2) static const char *execute(const char *format, ...)
{
    static char responses[2][1 << 16];
    static unsigned turn;
    static char text[1 << 17];
    char *response = responses[turn++ % 2];
    struct influxql_request request = {.database = {"raw", 3},
                                       .style = {.form = &influxql_text_csv, .epoch_ns = S_NS}};
    struct bytes out = {0};
    struct job *job;
    va_list args;

    va_start(args, format);
    request.text = (struct slice){text, (size_t)vsnprintf(text, sizeof text, format, args)};
    va_end(args);
    cr_assert_eq(influxql_new(&request, &job), ERR_OK);
    if (query_rig_run(rig, job, NOW_NS, &out) != ERR_OK)
        bytes_put_text(&out, err_detail());
    cr_assert_lt(out.size, sizeof responses[0]);
    (void)snprintf(response, sizeof responses[0], "%.*s", (int)out.size,
                   out.size > 0 ? (const char *)out.data : "");
    bytes_fini(&out);
    return response;
}

static const char *try_create(const char *name, const char *select)
{
    return execute("CREATE CONTINUOUS QUERY %s ON raw BEGIN %s END", name, select);
}

static void create(const char *name, const char *select)
{
    const char *response = try_create(name, select);

    cr_assert_null(strstr(response, "error"), "%s", response);
}

static void put(const char *series, int64_t value, int64_t time_s)
{
    char line[128];

    (void)snprintf(line, sizeof line, "%s v=%" PRId64 "i %" PRId64, series, value, time_s * S_NS);
    query_rig_write(rig, "raw", slice_from_text(line));
}

static void cut(int64_t cutoff_s, bool reopens)
{
    for (uint32_t i = 0; i < SHARDS; i++)
        query_rig_cut(rig, i, "raw", cutoff_s * S_NS, reopens);
}

struct result {
    struct influxql_round_outcome outcome;
    struct influxql_round_report reports[8];
    bool is_complete;
};

static struct result run_with(struct influxql_round_request request, query_rig_hook hook, void *ctx)
{
    struct result result = {.is_complete = true};
    struct bytes out = {0};
    struct job *job;
    size_t size;

    cr_assert_eq(influxql_round_new(&request, &job), ERR_OK);
    cr_assert_eq(query_rig_run_with(rig, job, NOW_NS, hook, ctx, &out), ERR_OK);
    size = out.size - sizeof result.outcome;
    cr_assert_leq(size, sizeof result.reports);
    memcpy(&result.outcome, out.data, sizeof result.outcome);
    memcpy(result.reports, out.data + sizeof result.outcome, size);
    for (size_t i = 0; i < size / sizeof *result.reports; i++)
        result.is_complete &= result.reports[i].is_complete;
    bytes_fini(&out);
    return result;
}

static struct influxql_round_request request_for(const char *source)
{
    return (struct influxql_round_request){.source = slice_from_text(source), .epoch = epoch};
}

/* Rounds until there is no backlog, which a slow machine may leave. The counts are their sums. */
static struct influxql_round_report settle(const char *source)
{
    struct influxql_round_report sum = {0};
    struct result result;

    do {
        result = run_with(request_for(source), NULL, NULL);
        cr_assert_eq(result.outcome.error.code, ERR_OK, "%s", result.outcome.error.detail);
        for (size_t i = 0; i < sizeof result.reports / sizeof *result.reports; i++)
            cr_assert_eq(result.reports[i].error.code, ERR_OK, "%s",
                         result.reports[i].error.detail);
        sum.id = result.reports[0].id;
        sum.windows += result.reports[0].windows;
        sum.skipped += result.reports[0].skipped;
        sum.lost = result.reports[0].lost;
        sum.kept = rollup_windows_span(sum.kept, result.reports[0].kept);
    } while (!result.is_complete);
    return sum;
}

#define SUMS "SELECT sum(v) INTO long..t FROM t GROUP BY time(1m), host"
#define HEAD "name,tags,time,sum\n"

static const char *sums(void)
{
    return execute("SELECT sum FROM long..t GROUP BY *");
}

/* ---- Which windows ------------------------------------------------------------------------- */

Test(influxql_round, covers_earlier_rows_and_then_only_the_windows_that_change)
{
    for (int64_t minute = 0; minute < 100; minute++)
        put("t,host=a", 1, minute * 60);
    create("q", SUMS);
    cr_assert_eq(settle("raw").windows, 100);
    put("t,host=a", 5, 61);
    put("t,host=a", 7, 99 * 60);
    put("other", 1, 3000);
    cr_assert_eq(settle("raw").windows, 2);
    cr_assert_str_eq(execute("SELECT sum FROM long..t WHERE sum > 1"), HEAD "t,,60,6\nt,,5940,7\n");
}

Test(influxql_round, an_idle_round_logs_nothing)
{
    uint64_t entries;

    put("t,host=a", 1, 0);
    create("q", "SELECT sum(v) INTO sums FROM t GROUP BY time(1m)");
    (void)settle("raw");
    (void)settle("raw"); /* It passes the query's own rows. */
    entries = query_rig_entries(rig);
    cr_assert_eq(settle("raw").windows, 0);
    cr_assert_eq(query_rig_entries(rig), entries);
}

Test(influxql_round, a_query_that_is_not_due_keeps_its_windows_for_later)
{
    struct influxql_round_request request = request_for("raw");
    struct result result;
    uint64_t id;

    create("q", SUMS);
    id = settle("raw").id;
    put("t,host=a", 3, 0);
    request.resting = &id;
    request.resting_count = 1;
    result = run_with(request, NULL, NULL);
    cr_assert(!result.reports[0].ran && result.reports[0].backlog == 1);
    cr_assert_str_eq(sums(), "");
    (void)settle("raw");
    cr_assert_str_eq(sums(), HEAD "t,host=a,0,3\n");
}

Test(influxql_round, rows_centuries_apart_take_few_steps_and_fill_adds_no_rows)
{
    put("t,host=a", 1, -9000000000);
    put("t,host=a", 2, 9000000000);
    query_rig_write(rig, "raw", slice_from_text("t,host=a w=1i 0\nt v=1i 9223372036854775806"));
    create("q",
           "SELECT sum(v), max(w) INTO long..t FROM t WHERE host = 'a' GROUP BY time(1s) fill(9)");
    (void)settle("raw");
    cr_assert_str_eq(execute("SELECT sum, max FROM long..t"),
                     "name,tags,time,sum,max\nt,,-9000000000,1,9\nt,,0,9,1\nt,,9000000000,2,9\n");
}

Test(influxql_round, a_restored_site_computes_all_windows_again)
{
    struct influxql_round_request request = request_for("raw");

    put("t,host=a", 1, 0);
    create("q", SUMS);
    (void)settle("raw");
    (void)execute("DELETE FROM long..t WHERE sum::field > 0"); /* The backup has missed it. */
    cr_assert_str_eq(sums(), "");
    request.producer++;
    (void)run_with(request, NULL, NULL);
    cr_assert_str_eq(sums(), HEAD "t,host=a,0,1\n");
}

static enum err refuse_wide_steps(void *ctx, struct job_env *env, enum job_next request)
{
    const struct query *query = request == JOB_REQUEST ? &env->requests->query : NULL;

    (void)ctx;
    return query != NULL && query->agg == QUERY_SUM && query->to_ns - query->from_ns > 120 * S_NS
               ? err_set(ERR_TIMEOUT, "too slow")
               : ERR_OK;
}

Test(influxql_round, a_step_that_takes_too_long_is_narrowed)
{
    for (int64_t minute = 0; minute < 20; minute++)
        put("t,host=a", 1, minute * 60);
    create("q", SUMS);
    for (unsigned rounds = 0; !run_with(request_for("raw"), refuse_wide_steps, NULL).is_complete;)
        cr_assert_lt(++rounds, 20);
    cr_assert_str_eq(execute("SELECT count(sum) AS sum FROM long..t"), HEAD "t,,0,20\n");
}

Test(influxql_round, a_query_that_fails_keeps_its_windows_and_stops_no_other)
{
    struct result result;

    create("bad", "SELECT count(v) INTO long..u FROM t WHERE state = 'on' GROUP BY time(1m)");
    create("q", SUMS);
    query_rig_write(rig, "raw", slice_from_text("t,host=a v=1i,state=\"on\" 0"));
    result = run_with(request_for("raw"), NULL, NULL);
    cr_assert_not_null(strstr(result.reports[0].error.detail, "a condition on a field"));
    cr_assert(result.reports[0].backlog == 1 && !result.reports[0].is_complete);
    cr_assert_str_eq(sums(), HEAD "t,host=a,0,1\n");
}

/* ---- Retention ----------------------------------------------------------------------------- */

Test(influxql_round, a_window_that_begins_before_the_cutoff_is_left_alone)
{
    put("t,host=a", 1, 60);
    put("t,host=a", 2, 100);
    create("q", SUMS);
    (void)settle("raw");
    cut(90, false);
    put("t,host=a", 4, 110);
    put("t,host=a", 8, 120);
    cr_assert_eq(settle("raw").skipped, 1);
    cr_assert_str_eq(sums(), HEAD "t,host=a,60,3\nt,host=a,120,8\n");

    cut(0, true); /* A longer retention does not bring the rows back. */
    put("t,host=a", 16, 111);
    cr_assert_eq(settle("raw").skipped, 1);
    (void)execute("DELETE FROM t");
    (void)settle("raw");
    cr_assert_str_eq(sums(), HEAD "t,host=a,60,3\n");
}

/* No shard has a cutoff, but retention may move one at any moment. */
Test(influxql_round, windows_at_the_end_of_the_retention_are_not_cleared)
{
    put("t,host=a", 1, NOW_NS / S_NS - 7200);
    put("t,host=a", 2, NOW_NS / S_NS - 3540);
    put("t,host=a", 4, NOW_NS / S_NS - 60);
    create("q", SUMS);
    (void)settle("raw");
    query_rig_retain(rig, "raw", 3600 * S_NS, 0);
    (void)settle("raw");
    (void)execute("DELETE FROM t");
    put("t,host=a", 8, NOW_NS / S_NS - 7200);
    cr_assert_eq(settle("raw").skipped, 1);
    cr_assert_str_eq(sums(), HEAD "t,host=a,1799992800,1\nt,host=a,1799996460,2\n");
}

Test(influxql_round, windows_that_a_size_limit_takes_next_are_not_cleared)
{
    put("t,host=a", 1, 120);
    put("t,host=a", 2, 3 * 86400);
    create("q", SUMS);
    (void)settle("raw");
    query_rig_retain(rig, "raw", 0, 1 << 30);
    cut(60, false);
    (void)execute("DELETE FROM t");
    (void)settle("raw");
    cr_assert_str_eq(sums(), HEAD "t,host=a,120,1\n");
}

Test(influxql_round, rows_that_were_stored_under_a_longer_retention_are_still_rolled_up)
{
    create("q", SUMS);
    (void)settle("raw");
    put("t,host=a", 1, 60);
    query_rig_retain(rig, "raw", 3600 * S_NS, 0);
    cr_assert_eq(settle("raw").skipped, 0);
    cr_assert_str_eq(sums(), HEAD "t,host=a,60,1\n");
}

Test(influxql_round, windows_whose_rows_expire_unread_are_counted_once_and_for_good)
{
    create("q", SUMS);
    (void)settle("raw");
    put("t,host=a", 1, 60);
    put("t,host=a", 1, 120);
    cut(600, false);
    cr_assert_eq(settle("raw").skipped, 2);
    epoch++;
    cr_assert_eq(settle("raw").skipped, 0);
    cr_assert_eq(settle("raw").lost.count, 2);
    cr_assert_eq(settle("raw").lost.range.to_ns, 180 * S_NS);
}

Test(influxql_round, a_retention_below_the_window_is_an_error_of_the_query)
{
    create("q", "SELECT sum(v) INTO long..t FROM t GROUP BY time(1d)");
    query_rig_retain(rig, "raw", 3600 * S_NS, 0);
    cr_assert_not_null(strstr(run_with(request_for("raw"), NULL, NULL).reports[0].error.detail,
                              "wider than the retention"));
}

Test(influxql_round, a_survey_finds_the_unread_rows_of_all_shards)
{
    struct influxql_survey_source found;
    struct bytes out = {0};
    struct job *job;

    create("q", SUMS);
    (void)settle("raw");
    query_rig_write(rig, "raw", slice_from_text("t,host=a v=1i 1\nt,host=b v=1i 1\nt v=1i 1"));
    cr_assert_eq(influxql_survey_new(&job), ERR_OK);
    cr_assert_eq(query_rig_run(rig, job, NOW_NS, &out), ERR_OK);
    cr_assert_eq(out.size, sizeof found);
    memcpy(&found, out.data, sizeof found);
    cr_assert(strcmp(found.name, "raw") == 0 && found.rows == 3 && !found.is_urgent);
    bytes_fini(&out);
}

static enum err cut_before_reading(void *ctx, struct job_env *env, enum job_next request)
{
    (void)ctx;
    if (request == JOB_REQUEST && env->requests->query.agg == QUERY_SUM)
        cut(90, false);
    return ERR_OK;
}

Test(influxql_round, retention_during_a_step_does_not_shrink_a_rollup)
{
    put("t,host=a", 1, 60);
    create("q", SUMS);
    (void)settle("raw");
    put("t,host=a", 2, 100);
    cr_assert_eq(run_with(request_for("raw"), cut_before_reading, NULL).reports[0].skipped, 1);
    cr_assert_str_eq(sums(), HEAD "t,host=a,60,1\n");
}

/* ---- Deletes ------------------------------------------------------------------------------- */

Test(influxql_round, a_delete_clears_only_what_the_query_may_have_written)
{
    query_rig_write(rig, "long",
                    slice_from_text("t,host=a sum=9i 0\nt,host=c sum=9i 60000000000\n"
                                    "t,host=a note=9i 60000000000"));
    put("t,host=a", 1, 60);
    put("t,host=b", 2, 60);
    create("q", SUMS);
    (void)settle("raw");
    (void)execute("DELETE FROM t WHERE host = 'a'");
    (void)settle("raw");
    cr_assert_str_eq(sums(), HEAD "t,host=a,0,9\nt,host=b,60,2\nt,host=c,60,9\n");
    cr_assert_str_eq(execute("SELECT note AS sum FROM long..t"), HEAD "t,,60,9\n");
}

Test(influxql_round, a_delete_clears_neither_the_windows_between_its_rows_nor_similar_series)
{
    query_rig_write(rig, "long",
                    slice_from_text("t,host=a sum=9i 120000000000\n"
                                    "t,host=a,core=0 sum=9i 60000000000"));
    put("t,host=a,id=9", 1, 60);
    put("t,host=a,id=9", 2, 600);
    put("t,host=a,id=1", 4, 610);
    create("q", "SELECT sum(v) INTO long..t FROM t GROUP BY time(1m), /^ho/");
    (void)settle("raw");
    (void)execute("DELETE FROM t WHERE id = '9'");
    cr_assert(rollup_windows_is_empty(settle("raw").kept));
    cr_assert_str_eq(execute("SELECT sum FROM long..t"), HEAD "t,,60,9\nt,,120,9\nt,,600,4\n");
}

Test(influxql_round, deleting_a_field_changes_only_the_queries_that_read_it)
{
    query_rig_write(rig, "raw", slice_from_text("t,host=a v=1i,w=2i 0\nt,host=a w=4i 60000000000"));
    query_rig_write(rig, "long", slice_from_text("t,host=a sum=9i 60000000000"));
    create("q", SUMS);
    create("inner", "SELECT sum(x) INTO long..u FROM (SELECT w AS x FROM t) GROUP BY time(1m)");
    create("all", "SELECT max(*) INTO long..m FROM t GROUP BY time(1m)");
    (void)settle("raw");
    cr_assert_str_eq(execute("SELECT sum FROM long..u"), HEAD "u,,0,2\nu,,60,4\n");
    (void)execute("DELETE FIELD w FROM t");
    (void)settle("raw");
    cr_assert_str_eq(sums(), HEAD "t,host=a,0,1\nt,host=a,60,9\n");
    cr_assert_str_eq(execute("SELECT sum FROM long..u"), "");
    cr_assert_str_eq(execute("SELECT max_w FROM long..m"), "");
}

Test(influxql_round, a_large_delete_clears_all_its_windows)
{
    struct bytes lines = {0};
    char line[64];

    for (int64_t i = 0; i < 30000; i++) {
        (void)snprintf(line, sizeof line, "t,host=%d v=1i %" PRId64 "\n", (int)(i % 3),
                       i * 7 * S_NS);
        bytes_put_text(&lines, line);
    }
    query_rig_write(rig, "raw", bytes_slice(&lines));
    bytes_fini(&lines);
    create("q", SUMS);
    (void)settle("raw");
    (void)execute("DELETE FROM t WHERE time >= 60s");
    cr_assert(rollup_windows_is_empty(settle("raw").kept));
    cr_assert_str_eq(sums(), HEAD "t,host=0,0,3\nt,host=1,0,3\nt,host=2,0,3\n");
}

static void prune_within_a_window(void)
{
    put("t,host=a", 1, 0);
    put("t,host=a", 2, 60);
    put("t,host=a", 4, 100);
    put("u,host=a", 1, 60);
    query_rig_seal(rig);
    create("q", "SELECT sum(v) INTO long..:MEASUREMENT FROM /./ GROUP BY time(1m), host");
    (void)settle("raw");
    (void)execute("DELETE FROM t WHERE time < 90s");
}

Test(influxql_round, pruning_keeps_the_rollups_also_of_the_window_that_it_cuts_in_two)
{
    prune_within_a_window();
    cr_assert_eq(settle("raw").skipped, 0);
    put("t,host=a", 8, 110);
    put("t,host=a", 16, 120);
    put("u,host=a", 2, 61);
    cr_assert_eq(settle("raw").lost.count, 1);
    (void)execute("DELETE FROM t WHERE time = 100s");
    (void)settle("raw");
    cr_assert_str_eq(sums(), HEAD "t,host=a,0,1\nt,host=a,60,6\nt,host=a,120,16\n");
    cr_assert_str_eq(execute("SELECT sum FROM long..u"), HEAD "u,,60,3\n");
}

Test(influxql_round, pruning_outlasts_the_query)
{
    struct bytes out = {0};
    struct job *job;

    prune_within_a_window();
    (void)execute("DROP CONTINUOUS QUERY q ON raw");
    cr_assert_eq(influxql_sweep_new(&job), ERR_OK);
    cr_assert_eq(query_rig_run(rig, job, NOW_NS, &out), ERR_OK);
    create("q", SUMS);
    cr_assert_eq(settle("raw").lost.count, 0);
    cr_assert_str_eq(sums(), HEAD "t,host=a,0,1\nt,host=a,60,6\n");
}

static enum err prune_before_reading(void *is_done, struct job_env *env, enum job_next request)
{
    if (request == JOB_REQUEST && env->requests->query.agg == QUERY_SUM && !*(bool *)is_done) {
        *(bool *)is_done = true;
        (void)execute("DELETE FROM t WHERE time < 90s");
    }
    return ERR_OK;
}

Test(influxql_round, pruning_during_a_step_does_not_shrink_a_rollup)
{
    put("t,host=a", 1, 60);
    create("q", SUMS);
    (void)settle("raw");
    put("t,host=a", 2, 100);
    cr_assert_not(run_with(request_for("raw"), prune_before_reading, &(bool){false}).is_complete);
    cr_assert_gt(settle("raw").lost.count, 0);
    cr_assert_str_eq(sums(), HEAD "t,host=a,60,1\n");
}

Test(influxql_round, a_local_delete_freezes_only_the_groups_of_its_rows)
{
    put("t,host=a,core=0", 1, 60);
    put("t,host=a,core=1", 2, 60);
    put("t,host=b,core=1", 4, 60);
    create("q", SUMS);
    (void)settle("raw");
    query_rig_delete_locally(rig, true);
    (void)execute("DELETE FROM t WHERE core = '0'");
    put("t,host=a,core=1", 8, 61);
    put("t,host=b,core=1", 8, 61);
    put("t,host=a,core=0", 8, 120);
    cr_assert_eq(settle("raw").lost.count, 1);
    cr_assert_str_eq(sums(), HEAD "t,host=a,60,3\nt,host=a,120,8\nt,host=b,60,12\n");
}

Test(influxql_round, a_large_local_delete_freezes_the_series_with_its_common_tags)
{
    char series[32];

    for (int i = 0; i < 400; i++) {
        (void)snprintf(series, sizeof series, "t,host=a,core=%d", i);
        put(series, 1, 60);
    }
    put("t,host=b", 1, 60);
    create("q", SUMS);
    (void)settle("raw");
    query_rig_delete_locally(rig, true);
    (void)execute("DELETE FROM t WHERE host = 'a'");
    put("t,host=a", 2, 61);
    put("t,host=b", 2, 61);
    (void)settle("raw");
    cr_assert_str_eq(sums(), HEAD "t,host=a,60,400\nt,host=b,60,3\n");
}

/* Table t has too many series to freeze them one by one, and u has not. */
Test(influxql_round, deleted_future_rows_freeze_neither_the_present_nor_the_future)
{
    const int64_t now_s = NOW_NS / S_NS;
    char series[32];

    for (int i = 0; i <= 100; i++) {
        (void)snprintf(series, sizeof series, "%s,host=a,core=%d", i < 100 ? "t" : "u", i);
        put(series, 1, now_s - 900);
        put(series, 1, now_s - 600);
        put(series, 1, now_s + 600);
        put(series, 1, now_s + 900);
    }
    create("q", "SELECT sum(v) INTO long..t FROM t, u GROUP BY time(1m), host");
    (void)settle("raw");
    (void)execute("DELETE FROM t, u WHERE time < now() - 700s");
    query_rig_delete_locally(rig, true);
    (void)execute("DELETE FROM t, u WHERE time > now() + 700s");
    (void)execute("DELETE FROM t, u WHERE host = 'a'");
    (void)settle("raw");
    for (int64_t offset_s = -900; offset_s <= 900; offset_s += 300)
        put("t,host=a", 7, now_s + offset_s);
    (void)settle("raw");
    cr_assert_str_eq(
        execute("SELECT sum FROM long..t WHERE sum = 7"), HEAD
        "t,,1799999700,7\nt,,1800000000,7\nt,,1800000300,7\nt,,1800000600,7\nt,,1800000900,7\n");
}

#define RELEASE "RELEASE FROZEN WINDOWS ON raw "
#define FROZEN  "name,tags,table,series,first,last\n"

static void freeze_three_windows(void)
{
    put("t,host=a", 1, 0);
    put("t,host=a", 1, 120);
    create("q", SUMS);
    (void)settle("raw");
    (void)execute("DELETE FROM t WHERE time < 180s");
    for (int64_t time_s = 1; time_s < 180; time_s += 60)
        put("t,host=a", 5, time_s);
    (void)settle("raw");
}

Test(influxql_round, released_windows_are_computed_and_the_others_stay_frozen)
{
    freeze_three_windows();
    cr_assert_not_null(strstr(execute(RELEASE), "needs one time range"));
    cr_assert_not_null(strstr(execute(RELEASE "WHERE time > 0 AND host = 'a'"), "needs one"));
    cr_assert_not_null(strstr(execute("SHOW FROZEN WINDOWS ON raw.none"), "not found"));
    cr_assert_not_null(strstr(execute("SHOW FROZEN WINDOWS ON none"), "not found"));
    (void)execute(RELEASE "FROM other WHERE time >= 0");
    cr_assert_str_eq(execute("SHOW FROZEN WINDOWS ON raw"), FROZEN "raw,,t,*,0,120\n");
    (void)execute(RELEASE "FROM t WHERE time >= 60s AND time < 120s");
    (void)settle("raw");
    cr_assert_str_eq(execute("SHOW FROZEN WINDOWS ON raw"),
                     FROZEN "raw,,t,*,0,59\nraw,,t,*,120,120\n");
    cr_assert_str_eq(sums(), HEAD "t,host=a,0,1\nt,host=a,60,5\nt,host=a,120,1\n");
}

Test(influxql_round, a_restored_site_counts_only_the_frozen_windows_that_have_changed)
{
    struct influxql_round_request request = request_for("raw");
    uint64_t before;

    freeze_three_windows();
    before = settle("raw").lost.count;
    request.producer++;
    cr_assert_eq(run_with(request, NULL, NULL).reports[0].lost.count, before);
    put("t,host=a", 16, 70);
    request.producer++;
    cr_assert_eq(run_with(request, NULL, NULL).reports[0].lost.count, before + 1);
    (void)execute("DELETE FROM t WHERE time = 1s");
    request.producer++;
    cr_assert_gt(run_with(request, NULL, NULL).reports[0].lost.count, before + 1);
}

Test(influxql_round, a_release_does_not_hide_a_late_row_of_a_window_that_stays_frozen)
{
    uint64_t before;

    freeze_three_windows();
    before = settle("raw").lost.count;
    put("t,host=a", 16, 10);
    (void)execute(RELEASE "FROM t WHERE time >= 60s AND time < 120s");
    cr_assert_eq(settle("raw").lost.count, before + 1);
}

static enum err run_a_round_between(void *commands, struct job_env *env, enum job_next request)
{
    (void)env;
    if (request == JOB_COMMAND && ++*(unsigned *)commands <= 7 && *(unsigned *)commands > 2)
        (void)settle("raw");
    return ERR_OK;
}

Test(influxql_round, rounds_during_a_release_do_not_undo_it)
{
    struct influxql_request request = {.text = slice_from_text(RELEASE "WHERE time >= 0"),
                                       .database = {"raw", 3},
                                       .style.form = &influxql_text_csv};
    struct bytes out = {0};
    struct job *job;

    freeze_three_windows();
    cr_assert_eq(influxql_new(&request, &job), ERR_OK);
    cr_assert_eq(query_rig_run_with(rig, job, NOW_NS, run_a_round_between, &(unsigned){0}, &out),
                 ERR_OK);
    bytes_fini(&out);
    (void)settle("raw");
    cr_assert_str_eq(sums(), HEAD "t,host=a,0,5\nt,host=a,60,5\nt,host=a,120,5\n");
}

Test(influxql_round, deletes_of_an_old_log_clear_nothing_and_say_so)
{
    query_rig_record_no_removals(rig);
    prune_within_a_window();
    put("t,host=a", 8, 110);
    put("t,host=a", 16, 120);
    put("t,host=a", 32, 180);
    put("t,host=a", 64, 181);
    cr_assert_eq(settle("raw").skipped, 1);
    (void)execute("DELETE FROM t WHERE time >= 120s AND time <= 180s");
    cr_assert_eq(settle("raw").kept.from_ns, 120 * S_NS);
    cr_assert_str_eq(sums(),
                     HEAD "t,host=a,0,1\nt,host=a,60,6\nt,host=a,120,16\nt,host=a,180,64\n");
}

Test(influxql_round, a_query_restores_what_the_clearing_of_another_has_removed)
{
    put("t,host=a", 1, 60);
    put("u,host=b", 2, 60);
    query_rig_seal(rig); /* Otherwise the delete seals them, and they count as changed. */
    create("q", SUMS);
    create("r", "SELECT sum(v) INTO long..t FROM u GROUP BY time(1m), host");
    (void)settle("raw");
    (void)execute("DROP MEASUREMENT t");
    (void)settle("raw");
    cr_assert_str_eq(sums(), HEAD "t,host=b,60,2\n");
}

Test(influxql_round, tables_that_would_overwrite_each_other_in_one_target_are_a_loss)
{
    struct result result;

    put("t,host=a", 1, 0);
    put("t,host=a", 2, 120);
    put("u,host=a", 4, 60);
    put("u,host=b", 8, 0);
    create("q", "SELECT sum(v) INTO long..t FROM t, u GROUP BY time(1m), host");
    result = run_with(request_for("raw"), NULL, NULL);
    cr_assert_eq(result.reports[0].rejected, 0);
    (void)settle("raw");
    put("u,host=a", 16, 120);
    result = run_with(request_for("raw"), NULL, NULL);
    cr_assert_gt(result.reports[0].rejected, 0);
    cr_assert_not_null(strstr(result.reports[0].rejection.detail, "overwrite each other"));
    cr_assert_str_eq(sums(), HEAD "t,host=a,0,1\nt,host=a,60,4\nt,host=a,120,2\nt,host=b,0,8\n");
}

/* About 36 large deletes fill a mark, so that only the times of the later ones are known. */
Test(influxql_round, deletes_that_do_not_fit_into_a_mark_keep_their_rollups_and_say_so)
{
    static char others[110 * 1024];

    for (int64_t minute = 0; minute < 40; minute++)
        put("t,host=a", 1, minute * 60);
    query_rig_seal(rig);
    create("q", SUMS);
    (void)settle("raw");
    for (size_t at = 0; at + 1024 < sizeof others;)
        at += (size_t)snprintf(others + at, 1024, " OR host = '%01000zu'", at);
    for (int minute = 0; minute < 40; minute++)
        (void)execute("DELETE FROM t WHERE (host = 'a'%s) AND time = %dm", others, minute);
    cr_assert_eq(settle("raw").kept.to_ns, 2400 * S_NS);
    cr_assert_str_eq(execute("SELECT sum FROM long..t WHERE time < 30m OR time = 39m"),
                     HEAD "t,,2340,1\n");
}

Test(influxql_round, a_round_for_a_source_without_queries_does_nothing)
{
    cr_assert_eq(run_with(request_for("raw"), NULL, NULL).outcome.error.code, ERR_OK);
    cr_assert_eq(query_rig_entries(rig), 0);
}

static enum err fail_to_compute(void *ctx, struct job_env *env, enum job_next request)
{
    (void)ctx;
    return request == JOB_REQUEST && env->requests->query.agg == QUERY_SUM
               ? err_set(ERR_UNAVAILABLE, "the node is gone")
               : ERR_OK;
}

static enum err take_over_after_a_write(void *last, struct job_env *env, enum job_next request)
{
    (void)env;
    if (*(enum job_next *)last == JOB_WRITE) {
        epoch++;
        cr_assert_not(run_with(request_for("raw"), fail_to_compute, NULL).is_complete);
    }
    *(enum job_next *)last = request;
    return ERR_OK;
}

/* The new leader clears the window a second time, and fails before it has computed it. */
Test(influxql_round, a_deposed_leader_cannot_report_a_delete_as_handled)
{
    enum job_next last = JOB_MORE;

    put("t,host=a,core=0", 1, 60);
    put("t,host=a,core=1", 2, 60);
    query_rig_seal(rig);
    create("q", SUMS);
    (void)settle("raw");
    (void)execute("DELETE FROM t WHERE core = '0'");
    cr_assert_eq(run_with(request_for("raw"), take_over_after_a_write, &last).outcome.error.code,
                 ERR_SEQUENCE);
    cr_assert_str_eq(sums(), "");
    (void)settle("raw");
    cr_assert_str_eq(sums(), HEAD "t,host=a,60,2\n");
}

Test(influxql_round, the_marks_go_with_the_last_query_of_their_source)
{
    struct bytes out = {0};
    struct job *job;

    create("q", SUMS);
    create("r", "SELECT sum(sum) INTO long..hours FROM long..t GROUP BY time(1h)");
    (void)settle("raw");
    (void)settle("long");
    cr_assert_eq(query_rig_marks(rig), 2 * SHARDS);
    (void)execute("DROP CONTINUOUS QUERY q ON raw");
    cr_assert_eq(influxql_sweep_new(&job), ERR_OK);
    cr_assert_eq(query_rig_run(rig, job, NOW_NS, &out), ERR_OK);
    cr_assert_eq(query_rig_marks(rig), SHARDS);
}

/* ---- CREATE -------------------------------------------------------------------------------- */

Test(influxql_round, what_cannot_stay_correct_is_refused_with_advice)
{
    static const char *const cases[][2] = {
        {"SELECT sum(v) FROM t GROUP BY time(1m)", "needs INTO"},
        {"SELECT v INTO u FROM t", "needs an aggregate and GROUP BY time()"},
        {"SELECT sum(v) INTO u FROM t WHERE w > 0 GROUP BY time(1m)", "condition on a field"},
        {"SELECT sum(v) INTO u FROM t WHERE v = 'a' GROUP BY time(1m)", "condition on a field"},
        {"SELECT count(m) INTO u FROM (SELECT last(s) AS m FROM t) WHERE m = 'a' GROUP BY time(1m)",
         "condition on a field"},
        {"SELECT sum(v) INTO u FROM t WHERE a = 'b' OR time > 0 GROUP BY time(1m)",
         "own time ranges"},
        {"SELECT sum(v) INTO u FROM t WHERE time > now() - 1h GROUP BY time(1m)", "all times"},
        {"SELECT derivative(max(v)) INTO u FROM t GROUP BY time(1m)", "apply derivative() when"},
        {"SELECT 2 * integral(v) INTO u FROM t GROUP BY time(1m)", "beyond one window"},
        {"SELECT sum(v) INTO u FROM t GROUP BY time(1m) fill(previous)", "beyond one window"},
        {"SELECT top(v, 3) INTO u FROM t GROUP BY time(1m)", "several rows"},
        {"SELECT max(v), w INTO u FROM t GROUP BY time(1m)", "beside a function"},
        {"SELECT sum(v) INTO u FROM t GROUP BY time(1m) LIMIT 1", "LIMIT"},
        {"SELECT sum(v) INTO u FROM t GROUP BY time(1m, now())", "do not move"},
        {"SELECT max(sum) INTO u FROM (SELECT sum(v) FROM t GROUP BY time(7s)) GROUP BY time(1m)",
         "divide its own"},
        {"SELECT sum(v) INTO u FROM t, long..t GROUP BY time(1m)", "one retention policy"},
        {"SELECT sum(v) INTO u FROM t GROUP BY time(2d)", "wider than the retention"},
        {"SELECT sum(v) INTO none.u FROM t GROUP BY time(1m)", "policy not found: none"},
        {"SELECT sum(v) INTO u FROM t GROUP BY time(1m) tz('No/Where')", "time zone"},
        {"SELECT sum(v) INTO u FROM t WHERE a = $a GROUP BY time(1m)", "missing parameter"},
        {"SELECT sum(v) INTO t_1m FROM /^t/ GROUP BY time(1m)", "its own results"},
        {"SELECT sum(v) INTO raw..:MEASUREMENT FROM u GROUP BY time(1m)", "its own results"},
        {"SELECT max(*) INTO raw..:MEASUREMENT FROM long.././ GROUP BY time(1h)",
         "its own results"},
        {"SELECT sum(v) INTO long..t FROM long..u GROUP BY time(1m)", "writes the same fields"},
    };

    put("t", 1, 0);
    query_rig_retain(rig, "raw", 86400 * S_NS, 0);
    create("q", SUMS);
    cr_assert_not_null(
        strstr(execute("CREATE CONTINUOUS QUERY r ON raw RESAMPLE EVERY 1d BEGIN " SUMS " END"),
               "between two rounds"));
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        const char *response = try_create("r", cases[i][0]);

        cr_assert_not_null(strstr(response, cases[i][1]), "%s: %s", cases[i][0], response);
    }
    create("q", "SELECT  sum(v)\nINTO long..t FROM t GROUP BY time(1m),host -- The same.\n");
    cr_assert_not_null(
        strstr(try_create("q", "SELECT max(v) INTO u FROM t GROUP BY time(1m)"), "exists"));
    cr_assert_not_null(strstr(execute("SHOW CONTINUOUS QUERIES"),
                              "raw,,q,\"CREATE CONTINUOUS QUERY q ON raw BEGIN " SUMS " END\"\n"));
}

/* ---- SELECT INTO --------------------------------------------------------------------------- */

static enum err note_batch(void *largest, struct job_env *env, enum job_next request)
{
    size_t *size = largest;

    if (request == JOB_WRITE && env->write.rows.bytes.size > *size)
        *size = env->write.rows.bytes.size;
    return ERR_OK;
}

Test(influxql_round, select_into_writes_a_large_result_in_bounded_batches)
{
    struct influxql_request request = {
        .text =
            slice_from_text("SELECT sum(v) INTO long..t FROM t WHERE time >= 0 AND time < 30000s "
                            "GROUP BY time(1s), * fill(1)"),
        .database = {"raw", 3},
        .style.form = &influxql_text_csv};
    struct bytes out = {0};
    size_t largest = 0;
    struct job *job;

    put("t,host=a", 1, 0);
    cr_assert_eq(influxql_new(&request, &job), ERR_OK);
    cr_assert_eq(query_rig_run_with(rig, job, NOW_NS, note_batch, &largest, &out), ERR_OK);
    cr_assert(largest >= JOB_ROWS_BYTES && largest < JOB_ROWS_BYTES + 100);
    bytes_put_u8(&out, 0);
    cr_assert_str_eq((char *)out.data, "name,tags,time,written\nresult,,0,30000\n");
    cr_assert_str_eq(execute("SELECT sum(sum) FROM long..t GROUP BY *"), HEAD "t,host=a,0,30000\n");
    bytes_fini(&out);
}

Test(influxql_round, select_into_names_a_row_that_cannot_be_stored)
{
    put("t", 1, 0);
    cr_assert_not_null(
        strstr(execute("SELECT v INTO \"\" FROM t"), "partial write: the table name"));
    cr_assert_not_null(strstr(execute("SELECT v INTO none..t FROM t"), "database not found: none"));
    cr_assert_not_null(
        strstr(execute("SELECT v FROM (SELECT v INTO u FROM t)"), "cannot have INTO"));
}

/* ---- Any history --------------------------------------------------------------------------- */

#define DAY_S   86400
#define START_S 1774569600 /* Two days before the clocks change in Berlin. */

/* Each has the SELECT with a place for INTO, the target, and a SELECT of the target. */
static const char *const queries[][3] = {
    {"SELECT sum(v), percentile(v, 50) AS p %s FROM t, u GROUP BY time(6h, 1h), * fill(none)",
     "INTO long..:MEASUREMENT", "SELECT sum, p FROM long../^[tu]$/ GROUP BY *"},
    {"SELECT count(v) AS n %s FROM t WHERE core = '0' GROUP BY time(1d), host fill(none) "
     "tz('Europe/Berlin')",
     "INTO long..:MEASUREMENT", "SELECT n FROM long..t GROUP BY host"},
    {"SELECT max(s) AS m %s FROM (SELECT sum(v) AS s FROM u GROUP BY time(1h), host) GROUP BY "
     "time(12h) fill(none)",
     "INTO long..:MEASUREMENT", "SELECT m FROM long..u"},
    {"SELECT increase(k) AS i %s FROM t GROUP BY time(5h), host fill(none)",
     "INTO long..:MEASUREMENT", "SELECT i FROM long..t GROUP BY host"},
};

struct history {
    uint64_t seed;
    uint32_t epoch; /* Of the round that runs. */
    unsigned depth; /* Rounds that this one has interrupted. */
};

/* The counter `k` jitters for two days, and then restarts. */
static void put_with_counter(const char *series, int value, int64_t time_s)
{
    int hour = (int)(time_s - START_S) / 3600 - 47;
    int k = 10 * hour + (hour > 0 ? 0 : 1000000 - (value % 4 == 0) * 25);
    char line[128];

    (void)snprintf(line, sizeof line, "%s v=%di,k=%di %" PRId64, series, value, k, time_s * S_NS);
    query_rig_write(rig, "raw", slice_from_text(line));
}

static void change_rows(uint64_t *seed)
{
    static const char *const conditions[] = {"host = 'a'", "core = '1'",
                                             "host != 'a' OR core = '0'", "v > 50", "true"};
    int64_t time_s = START_S + 3600 * (int64_t)seed_below(seed, 4 * 24);
    char table = "tu"[seed_below(seed, 2)], series[32];
    uint64_t what = seed_below(seed, 12);

    (void)snprintf(series, sizeof series, "%c,host=%c,core=%c", table, "ab"[seed_below(seed, 2)],
                   "01"[seed_below(seed, 2)]);
    if (what == 0)
        query_rig_seal(rig);
    else if (what <= 2)
        (void)execute("DELETE FROM %c WHERE (%s) AND time >= %" PRId64 "s AND time < %" PRId64 "s",
                      table, conditions[seed_below(seed, 5)], time_s,
                      time_s + 1 + (int64_t)seed_below(seed, DAY_S));
    else
        put_with_counter(series, (int)seed_below(seed, 100), time_s);
}

static void run_troubled(struct history *history);

/* Between any two requests, rows may change, the round may fail, or a new leader may run a round
 * while this one goes on. The shards then refuse this one's writes and deletes. */
static enum err trouble(void *ctx, struct job_env *env, enum job_next request)
{
    struct history *history = ctx;
    uint64_t chance = seed_below(&history->seed, 100);

    if (chance < 6)
        change_rows(&history->seed);
    if (chance == 6 || chance == 7)
        return err_set(ERR_UNAVAILABLE, "the node is gone");
    if (chance == 8 && history->depth < 2) {
        struct history next = {seed_next(&history->seed), ++epoch, history->depth + 1};

        run_troubled(&next);
    }
    if (history->epoch < epoch &&
        (request == JOB_WRITE || (request == JOB_COMMAND && env->command.frame == 0)))
        return err_set(ERR_SEQUENCE, "fenced");
    return ERR_OK;
}

static void run_troubled(struct history *history)
{
    history->epoch = epoch;
    if (run_with(request_for("raw"), trouble, history).outcome.fence_lost &&
        history->epoch == epoch)
        epoch++;
}

static void check_history(uint64_t seed)
{
    struct history history = {.seed = seed};
    char select[256], name[] = "q0";

    for (size_t i = 0; i < sizeof queries / sizeof *queries; i++, name[1]++) {
        const char *into = strstr(queries[i][0], "%s");

        for (unsigned changes = 0; changes < 6; changes++)
            change_rows(&history.seed);
        (void)snprintf(select, sizeof select, "%.*s%s%s", (int)(into - queries[i][0]),
                       queries[i][0], queries[i][1], into + 2);
        create(name, select);
        run_troubled(&history);
    }
    for (unsigned rounds = 0; rounds < 6; rounds++) {
        for (unsigned changes = 0; changes < 3; changes++)
            change_rows(&history.seed);
        run_troubled(&history);
    }
    (void)settle("raw");
    for (size_t i = 0; i < sizeof queries / sizeof *queries; i++) {
        const char *into = strstr(queries[i][0], "%s");
        const char *wanted =
            execute("%.*s%s", (int)(into - queries[i][0]), queries[i][0], into + 2);
        const char *found = execute("%s", queries[i][2]);

        cr_assert_str_eq(found, wanted, "history %" PRIu64 ":\n%s\nis not\n%s", seed, found,
                         wanted);
    }
}

Test(influxql_round, rollups_equal_the_raw_rows_after_any_history)
{
    uint64_t seed = seed_of_run("influxql_round");

    for (int left = seed_rounds(32); left > 0; left--) {
        check_history(seed_next(&seed));
        close_rig();
        open_rig();
    }
}
