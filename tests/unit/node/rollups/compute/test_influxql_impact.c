/*
 * What statements report about the readers of the rows that they remove, on real stores in one
 * thread (query_rig.h).
 */
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

#include "client/common/protocol/explain.h"
#include "node/query/influxql/influxql.h"
#include "node/query/influxql/output/influxql_text.h"
#include "node/rollups/compute/influxql_round.h"
#include "tests/support/query_rig.h"
#include "tests/support/seed.h"

#define NOW_NS (INT64_C(1800000000) * 1000000000)

static struct query_rig *rig;

static void open_rig(void)
{
    rig = query_rig_new(2);
    query_rig_write(rig, "long", slice_from_text(""));
    query_rig_write(rig, "raw",
                    slice_from_text("t,id=1 v=1i,w=1i 1000000000\nt,id=2 v=1i 2000000000\n"
                                    "t,id=1 v=1i 1800000000000000000\nu v=1i 1000000000"));
}

static void close_rig(void)
{
    query_rig_free(rig);
}

TestSuite(influxql_impact, .init = open_rig, .fini = close_rig);

/* The response as JSON, with ' for each quote. It is valid until the next call. */
static const char *run_with(const char *text, query_rig_hook hook)
{
    static char response[1 << 14];
    struct influxql_request request = {
        .text = slice_from_text(text), .database = {"raw", 3}, .style.form = &influxql_text_json};
    struct bytes out = {0};
    size_t size = 0;
    struct job *job;

    cr_assert_eq(influxql_new(&request, &job), ERR_OK);
    cr_assert_eq(query_rig_run_with(rig, job, NOW_NS, hook, NULL, &out), ERR_OK, "%s",
                 err_detail());
    cr_assert_lt(out.size, sizeof response);
    for (size_t i = 0; i < out.size; i++) {
        if (out.size - i > 5 && memcmp(out.data + i, "\\u003", 5) == 0) { /* The signs < and >. */
            response[size++] = out.data[i + 5] == 'c' ? '<' : '>';
            i += 5;
        } else if (out.data[i] != '\\')
            response[size++] = (char)(out.data[i] == '"' ? '\'' : out.data[i]);
    }
    response[size] = '\0';
    bytes_fini(&out);
    return response;
}

static const char *run(const char *text)
{
    return run_with(text, NULL);
}

static void expect(const char *response, const char *part, bool is_there)
{
    cr_assert_eq(strstr(response, part) != NULL, is_there, "%s in %s", part, response);
}

static void add_reader(const char *database, enum mark_kind kind, const char *name, bool forwards)
{
    struct mark mark =
        mark_initial((struct mark_key){slice_from_text(database), kind, slice_from_text(name)});

    mark.wants_deletes = forwards;
    query_rig_mark(rig, &mark);
}

static void run_round(const char *source)
{
    struct bytes out = {0};
    struct job *job;

    cr_assert_eq(influxql_round_new(
                     &(struct influxql_round_request){.source = slice_from_text(source)}, &job),
                 ERR_OK);
    cr_assert_eq(query_rig_run(rig, job, NOW_NS, &out), ERR_OK);
    bytes_fini(&out);
}

Test(influxql_impact, without_readers_there_is_no_report_and_explain_changes_nothing)
{
    cr_assert_str_eq(run(EXPLAIN_READERS "DROP MEASUREMENT t"),
                     "{'results':[{'statement_id':0}]}\n");
    expect(run("EXPLAIN DROP MEASUREMENT t"), "readers", false);
    expect(run("SELECT count(v) FROM t"), ",3]", true);
    cr_assert_str_eq(run("DROP MEASUREMENT t"), "{'results':[{'statement_id':0}]}\n");
    expect(run("EXPLAIN SELECT v FROM u"), "EXPLAIN of this statement is not supported", true);
}

Test(influxql_impact, only_the_unread_rows_that_a_statement_removes_are_counted)
{
    add_reader("raw", MARK_POSITION, "tail", false);
    expect(run("EXPLAIN DELETE FROM t WHERE id = '1'"), "'tail','raw','misses',2,", true);
    expect(run("EXPLAIN DELETE FROM t WHERE id = '3'"), "tail", false);
    expect(run("EXPLAIN DELETE FROM t WHERE w::field = 1"), "'misses',1,", true);
    expect(run("EXPLAIN ALTER RETENTION POLICY autogen ON raw DURATION 1d"), "'misses',3,", true);
    expect(run("EXPLAIN ALTER RETENTION POLICY autogen ON raw DURATION INF"), "tail", false);
    expect(run("EXPLAIN DROP DATABASE raw"), "'misses',4,", true);
    expect(run("EXPLAIN DROP DATABASE long"), "tail", false);
    expect(run("DELETE FROM t WHERE time < 1d"),
           "'warning','text':'subscription 'tail' has not read about 2 rows of 'raw', the oldest "
           "from 1970-01-01T00:00:01Z",
           true);
}

Test(influxql_impact, a_delete_names_what_it_changes_along_a_chain_and_pruning_changes_nothing)
{
    const char *response;

    add_reader("raw", MARK_UPLINK, "hq", true);
    add_reader("long", MARK_UPLINK, "sums", true);
    (void)run("CREATE CONTINUOUS QUERY a ON raw BEGIN SELECT sum(v) INTO long..m FROM t "
              "GROUP BY time(1m) END; CREATE CONTINUOUS QUERY b ON long BEGIN SELECT sum(sum) "
              "INTO long..h FROM long..m GROUP BY time(1h) END");
    response = run("EXPLAIN DROP SERIES FROM t WHERE id = '2'");
    expect(response, "continuous query 'a' clears", true);
    expect(response, "continuous query 'b' clears", true);
    expect(response, "uplink 'hq' forwards this delete", true);
    expect(response, "uplink 'sums' forwards the changed rollups", true);
    expect(run("EXPLAIN DROP MEASUREMENT u"), "continuous query", false);
    response = run("EXPLAIN DELETE FROM t WHERE time < 1d");
    expect(response, "'changes'", false);
    expect(response, "uplink 'hq' has not sent about 2 rows", true);
    expect(run("DROP MEASUREMENT t"), "1 more findings", true);
}

Test(influxql_impact, pruning_all_tables_spares_the_rollups_among_them)
{
    (void)run("CREATE CONTINUOUS QUERY q ON raw BEGIN SELECT sum(v) INTO sums FROM t "
              "GROUP BY time(1m) END");
    run_round("raw");
    expect(run("DELETE WHERE time < 1d"), "continuous query 'q' in 'raw' are kept", true);
    expect(run("SELECT count(v) FROM t"), ",1]", true);
    expect(run("SELECT count(sum) FROM sums"), ",2]", true);
    (void)run("DELETE FROM sums WHERE time < 1d");
    expect(run("SELECT count(sum) FROM sums"), ",1]", true);
}

Test(influxql_impact, a_drop_names_the_queries_that_lose_their_target)
{
    (void)run("CREATE CONTINUOUS QUERY q ON raw BEGIN SELECT sum(v) INTO long..m FROM t "
              "GROUP BY time(1m) END");
    expect(run("EXPLAIN DROP DATABASE long"), "query 'q' writes to 'long', and fails", true);
    expect(run("EXPLAIN DROP DATABASE raw"), "writes to", false);
    expect(run("EXPLAIN ALTER RETENTION POLICY autogen ON long DURATION 9d"), "writes to", false);
}

Test(influxql_impact, pruning_spares_the_rollups_of_a_table_that_is_gone)
{
    (void)run("CREATE CONTINUOUS QUERY q ON raw BEGIN SELECT sum(v) INTO sums FROM gone "
              "GROUP BY time(1m) END");
    query_rig_write(rig, "raw", slice_from_text("sums sum=1i 0"));
    expect(run("DELETE WHERE time < 1d"), "continuous query 'q' in 'raw' are kept", true);
    expect(run("DELETE FROM /^(gone|sums)/ WHERE time < 1d"), "are kept", true);
    expect(run("SELECT count(sum) FROM sums"), ",1]", true);
    expect(run("DELETE FROM /^su/ WHERE time < 1d"), "are kept", false);
    expect(run("SELECT count(sum) FROM sums"), "series", false);
}

Test(influxql_impact, alter_has_the_checks_of_create)
{
    (void)run("CREATE CONTINUOUS QUERY q ON raw RESAMPLE EVERY 3d BEGIN SELECT sum(v) INTO long..t "
              "FROM t GROUP BY time(1d) END");
    expect(run("ALTER RETENTION POLICY autogen ON raw DURATION 2h"),
           "'error':'drop continuous query 'q' first: the windows are wider", true);
    expect(run("EXPLAIN ALTER RETENTION POLICY autogen ON raw DURATION 3d"), "'error':'drop", true);
    expect(run("EXPLAIN ALTER RETENTION POLICY autogen ON raw DURATION 4d"), "error", false);
    expect(run(EXPLAIN_READERS "ALTER RETENTION POLICY autogen ON raw DURATION 1m"), "'refuses'",
           true);
    expect(run("EXPLAIN ALTER RETENTION POLICY \"autogen\" ON \"raw\" DURATION 60000000000ns"),
           "'refuses'", true);
}

Test(influxql_impact, a_chain_that_begins_with_explain_removes_nothing)
{
    struct influxql_request request = {.text =
                                           slice_from_text("EXPLAIN DELETE FROM u; DELETE FROM t"),
                                       .database = {"raw", 3},
                                       .style.form = &influxql_text_json};
    struct bytes out = {0};
    struct job *job;

    cr_assert_eq(influxql_new(&request, &job), ERR_OK);
    cr_assert_eq(query_rig_run(rig, job, NOW_NS, &out), ERR_INVALID);
    bytes_fini(&out);
    expect(run("EXPLAIN DELETE FROM u; EXPLAIN DELETE FROM t; SELECT count(v) FROM t"), ",3]]",
           true);
}

Test(influxql_impact, explain_fails_as_its_statement_does)
{
    static const char *const statements[] = {
        "ALTER RETENTION POLICY autogen ON raw DURATION 12m",
        "ALTER RETENTION POLICY \"autogen\" ON \"raw\" DURATION 12m",
        "ALTER RETENTION POLICY yaer ON raw DURATION 1d",
        "ALTER RETENTION POLICY autogen ON nowhere DURATION 1d",
        "DROP RETENTION POLICY \"a/b\" ON raw",
        "DELETE FROM t WHERE Id != '1'",
        "DELETE FROM t WHERE id = 1",
        "DELETE FROM t WHERE time > -1h",
        "DELETE FROM t WHERE time < 1767830400",
        "DROP SERIES FROM t WHERE Id != '1'",
        "DROP SERIES FROM t WHERE time > 0",
        "DELETE FROM yaer.t WHERE v::field = 1"};

    for (size_t i = 0; i < sizeof statements / sizeof *statements; i++) {
        char text[128], refusal[512];

        (void)snprintf(refusal, sizeof refusal, "%s", run(statements[i]));
        (void)snprintf(text, sizeof text, "EXPLAIN %s", statements[i]);
        cr_expect_not_null(strstr(refusal, "'error'"), "%s: %s", statements[i], refusal);
        cr_expect_str_eq(run(text), refusal, "%s: %s", text, refusal);
    }
}

Test(influxql_impact, explain_meets_the_limits_that_a_delete_meets_only_as_it_runs)
{
    struct bytes text = {0};
    char term[300];

    bytes_put_text(&text, "EXPLAIN DELETE FROM t WHERE id = '1'");
    for (unsigned i = 0; i < 800; i++) {
        (void)snprintf(term, sizeof term, " OR id = '%0250u'", i);
        bytes_put_text(&text, term);
    }
    bytes_put_u8(&text, 0);
    expect(run((const char *)text.data), "'error':'the conditions exceed", true);
    expect(run((const char *)text.data + strlen("EXPLAIN ")), "'error':'the conditions exceed",
           true);
    bytes_fini(&text);
}

Test(influxql_impact, a_lower_bound_at_1970_does_not_turn_pruning_into_a_delete_of_rollups)
{
    (void)run("CREATE CONTINUOUS QUERY q ON raw BEGIN SELECT sum(v) INTO sums FROM t "
              "GROUP BY time(1m) END");
    run_round("raw");
    query_rig_write(rig, "raw", slice_from_text("t,id=1 v=1i -1"));
    run_round("raw");
    expect(run("EXPLAIN DELETE FROM t WHERE time >= '1970-01-01T00:00:01Z' AND time < now() - 30d"),
           "'sums',1,", true);
    expect(run("EXPLAIN DELETE WHERE time >= '1970-01-01' AND time < now() - 30d"), "sums", false);
    expect(run("DELETE WHERE time > 0 AND time < now() - 30d"), "are kept", true);
    run_round("raw");
    expect(run("SELECT count(v) FROM t"), ",2]", true);
    expect(run("SELECT sum(sum) FROM sums"), ",4]", true);
}

Test(influxql_impact, explain_bounds_the_rollups_that_continuous_queries_clear)
{
    const char *response;

    (void)run("CREATE CONTINUOUS QUERY b ON long BEGIN SELECT sum(sum) INTO long..h FROM long..t "
              "GROUP BY time(1h) END; CREATE CONTINUOUS QUERY a ON raw BEGIN SELECT sum(v) INTO "
              "long..:MEASUREMENT FROM /^[tu]$/ GROUP BY time(1m), * END");
    run_round("raw");
    run_round("long");
    response = run("EXPLAIN DELETE FIELD v FROM t");
    expect(response,
           "['long/autogen','t',3,'1970-01-01T00:00:00Z','2027-01-15T08:00:00Z','at most: "
           "continuous query 'a'",
           true);
    expect(response, "['long/autogen','h',2,", true);
    expect(response, "'u'", false);
    expect(run("EXPLAIN DELETE FIELD w FROM t"), "at most", false);
    response = run("EXPLAIN DELETE FROM t WHERE w::field = 1 AND id = '1'");
    expect(response, "['long/autogen','t',1,", true);
    expect(response, "['long/autogen','h',1,", true);
    expect(run("EXPLAIN DELETE FROM t WHERE w::field = 1 OR id = '2'"), "['long/autogen','t',2,",
           true);
    expect(run("EXPLAIN DELETE FROM t WHERE id = '2' AND time > '1970-01-01T00:00:01Z'"),
           "['long/autogen','t',1,", true);
    expect(run("EXPLAIN DELETE LOCAL FROM t WHERE id = '2'"), "at most", false);
}

Test(influxql_impact, explain_lists_the_removed_rows_and_the_range_that_it_understood)
{
    expect(
        run("EXPLAIN DROP DATABASE raw"),
        "'values':[['raw/autogen','t',3,'1970-01-01T00:00:01Z','2027-01-15T08:00:00Z','all "
        "times'],['raw/autogen','u',1,'1970-01-01T00:00:01Z','1970-01-01T00:00:01Z','all times']]",
        true);
    expect(run("EXPLAIN ALTER RETENTION POLICY autogen ON raw DURATION 1d"),
           "'t',2,'1970-01-01T00:00:01Z','1970-01-01T00:00:02Z','time < 2027-01-14T08:00:00Z']",
           true);
    expect(run("EXPLAIN DELETE FROM t WHERE time > 3s AND time < 1d"),
           "[[null,null,0,null,null,'time >= 1970-01-01T00:00:03.000000001Z AND time < "
           "1970-01-02T00:00:00Z']]",
           true);
    expect(run("EXPLAIN DELETE FIELD w FROM t, u"), "[['raw/autogen','t',1,", true);
    expect(run("EXPLAIN DROP DATABASE long"), "[[null,null,0,", true);
}

/* The number after `before` in a response, or 0 if that is missing. */
static long number_after(const char *response, const char *before)
{
    const char *at = strstr(response, before);

    return at != NULL ? strtol(at + strlen(before), NULL, 10) : 0;
}

static long count_of(const char *table)
{
    char text[64];

    (void)snprintf(text, sizeof text, "SELECT count(row()) FROM %s", table);
    return number_after(run(text), "Z',");
}

Test(influxql_impact, explain_counts_exactly_the_rows_that_the_statement_then_removes)
{
    static const char *const statements[] = {
        "DELETE FROM a WHERE id = '1'",
        "DELETE FROM a, b WHERE id != '1' AND time >= 20s",
        "DELETE FROM /^[ab]/ WHERE id =~ /[12]/ AND time > 10s AND time <= 30s",
        "DELETE FROM a, b WHERE time < 25s",
        "DELETE LOCAL FROM b WHERE id = '0' OR id = '3'",
        "DELETE FROM a WHERE x::field > 4",
        "DELETE FROM a, b WHERE y::field < 5 AND id = '2'",
        "DELETE WHERE _name = 'b' AND time > '1970-01-01T00:00:30Z'",
        "DROP SERIES FROM a, b WHERE id = '2'",
        "DROP MEASUREMENT b"};
    uint64_t seed = seed_of_run("influxql_impact");

    for (size_t i = 0; i < sizeof statements / sizeof *statements; i++) {
        long a, b, total;
        char text[128];

        /* Rows have either field or both, and some are written twice, before and after a seal. */
        for (unsigned n = 0; n < 400; n++) {
            (void)snprintf(text, sizeof text, "%c,id=%u %c=%ui %u000000000", "ab"[n % 2],
                           (unsigned)seed_below(&seed, 4), "xy"[seed_below(&seed, 2)],
                           (unsigned)seed_below(&seed, 10), 1 + (unsigned)seed_below(&seed, 40));
            query_rig_write(rig, "raw", slice_from_text(text));
            if (n == 200)
                query_rig_seal(rig);
        }
        a = count_of("a");
        b = count_of("b");
        total = a + b;
        (void)snprintf(text, sizeof text, "EXPLAIN %s", statements[i]);
        a -= number_after(run(text), "'a',");
        b -= number_after(run(text), "'b',");
        expect(run(statements[i]), "error", false);
        cr_assert(a == count_of("a") && b == count_of("b") && a + b < total, "%s", statements[i]);
    }
}

Test(influxql_impact, a_delete_of_all_tables_does_not_erase_rollups_whose_rows_are_gone)
{
    (void)run("CREATE CONTINUOUS QUERY q ON raw BEGIN SELECT sum(v) INTO sums FROM t "
              "GROUP BY time(1m), * END");
    run_round("raw");
    expect(run("EXPLAIN DELETE FROM t, sums WHERE id = '1'"), "error", false);
    expect(run("EXPLAIN DELETE FROM t, sums WHERE id = '1'"), "at most", false);
    expect(run("EXPLAIN DELETE FROM t, sums WHERE id = '1'"), "except those", false);
    expect(run("EXPLAIN DELETE FROM t WHERE id = '1'"), "except those", true);
    (void)run("DELETE FROM t WHERE time < 1d");
    expect(run("EXPLAIN DELETE FROM t, sums WHERE id = '1'"), "'error':'this would also", true);
    expect(run("DELETE FROM t, sums WHERE id = '1'"),
           "'error':'this would also erase rollups in 'raw/autogen' from 1970-01-01T00:00:00Z",
           true);
    cr_assert_eq(count_of("t"), 1);
    expect(run("DELETE FROM t, sums WHERE id = '1' AND time > '1970-01-02'"), "error", false);
    cr_assert_eq(count_of("sums"), 2);
    expect(run("DROP MEASUREMENT sums"), "error", false);
}

static enum err fail_requests(void *ctx, struct job_env *env, enum job_next request)
{
    (void)ctx, (void)env;
    return request == JOB_REQUEST ? err_set(ERR_CORRUPT, "a bad segment") : ERR_OK;
}

Test(influxql_impact, rows_that_cannot_be_counted_are_not_shown_as_none)
{
    const char *response = run_with("EXPLAIN DROP MEASUREMENT t", fail_requests);

    expect(response, "[['raw/autogen','t',null,null,null,'all times']]", true);
    expect(response, "could not be counted: a bad segment", true);
    (void)run("CREATE CONTINUOUS QUERY q ON raw BEGIN SELECT sum(v) INTO sums FROM t "
              "GROUP BY time(1m) END");
    run_round("raw");
    expect(run_with("DELETE FROM t, sums", fail_requests), "'error':'nothing was deleted", true);
    cr_assert_eq(count_of("t"), 3);
}

static enum err fail_second_delete(void *ctx, struct job_env *env, enum job_next request)
{
    static unsigned deletes;

    (void)ctx;
    return request == JOB_COMMAND && env->command.frame == 0 && ++deletes == 2
               ? err_set(ERR_TIMEOUT, "too slow")
               : ERR_OK;
}

Test(influxql_impact, a_delete_that_fails_between_a_rollup_and_its_source_can_be_repeated)
{
    query_rig_write(rig, "raw", slice_from_text("a,id=1 v=1i 1"));
    (void)run("CREATE CONTINUOUS QUERY q ON raw BEGIN SELECT sum(v) INTO sums FROM a "
              "GROUP BY time(1m), * END");
    run_round("raw");
    /* A tombstone has at most 256 tables, so these part the rollup from its source. */
    for (unsigned i = 0; i < 300; i++) {
        char line[32];

        (void)snprintf(line, sizeof line, "m%03u,id=1 v=1i 1", i);
        query_rig_write(rig, "raw", slice_from_text(line));
    }
    expect(run_with("DELETE WHERE time >= 0s", fail_second_delete), "too slow", true);
    expect(run("DELETE WHERE time >= 0s"), "error", false);
    cr_assert_eq(count_of("a") + count_of("sums") + count_of("m299"), 0);
}

static enum err fail_to_count(void *ctx, struct job_env *env, enum job_next request)
{
    (void)ctx;
    return request == JOB_REQUEST && env->requests->query.changes.on
               ? err_set(ERR_CORRUPT, "a bad segment")
               : ERR_OK;
}

Test(influxql_impact, a_report_that_fails_does_not_stop_the_delete)
{
    add_reader("raw", MARK_POSITION, "tail", false);
    expect(run_with("DELETE FROM t", fail_to_count), "unread rows in 'raw': a bad segment", true);
    expect(run("SELECT v FROM t"), "values", false);
}
