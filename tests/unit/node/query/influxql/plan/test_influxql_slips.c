#include <criterion/criterion.h>
#include <stdio.h>

#include "node/query/influxql/influxql.h"
#include "node/query/influxql/output/influxql_text.h"
#include "node/query/influxql/plan/influxql_slips.h"
#include "tests/support/query_rig.h"

#define NOW_S  INT64_C(1767830400)
#define NOW_NS (NOW_S * 1000000000)

static struct query_rig *rig;
static unsigned requests;

static void set_up(void)
{
    rig = query_rig_new(2);
    query_rig_write(rig, "db",
                    slice_from_text("pump,id=1,site=a bar=1,state=\"ok\" 1767820000000000000\n"
                                    "pump,id=2,site=a bar=2,state=\"bad\" 1767830000000000000\n"
                                    "pump,site=b bar=4,state=\"ok\" 1767830000000000000\n"
                                    "tank,zone1=x level=1 1767830000000000000\n"
                                    "bare v=1 1767830000000000000\n"
                                    "uptime v=1 2000000000\n"
                                    "mixed v=1 2000000000\n"
                                    "mixed v=1 1767830000000000000\n"));
}

static void tear_down(void)
{
    query_rig_free(rig);
}

TestSuite(slips, .init = set_up, .fini = tear_down);

static enum err count_request(void *ctx, struct job_env *env, enum job_next next)
{
    (void)ctx, (void)env;
    requests += next == JOB_REQUEST;
    return ERR_OK;
}

/* The response is valid until the next call. */
static const char *run(const char *text)
{
    static struct bytes out;
    struct influxql_request request = {
        .text = slice_from_text(text),
        .params =
            slice_from_text("{\"s\":1767830400,\"ms\":{\"duration\":\"1767830400ms\"},"
                            "\"ago\":{\"duration\":-3600000000000},\"name\":{\"ident\":\"Id\"}}"),
        .database = {"db", 2},
        .style = {&influxql_text_json, .epoch_ns = 1}};
    struct job *job;

    bytes_clear(&out);
    requests = 0;
    cr_assert_eq(influxql_new(&request, &job), ERR_OK);
    cr_assert_eq(query_rig_run_with(rig, job, NOW_NS, count_request, NULL, &out), ERR_OK, "%s: %s",
                 text, err_detail());
    bytes_put_u8(&out, 0);
    return (const char *)out.data;
}

static void passes(const char *text)
{
    const char *response = run(text);

    cr_expect_null(strstr(response, "\"error\""), "%s\n%s", text, response);
}

static void refused(const char *text, const char *part)
{
    uint64_t entries = query_rig_entries(rig);
    const char *response = run(text), *error = strstr(response, "\"error\"");

    cr_expect(error != NULL && strstr(error, part) != NULL, "%s\n%s", text, response);
    cr_expect_eq(query_rig_entries(rig), entries, "%s", text);
}

Test(slips, a_delete_is_refused_where_an_unknown_name_would_widen_it)
{
    refused("DELETE FROM pump WHERE State != 'ok'", "did you mean the field \\\"state\\\"?");
    refused("DELETE FROM pump WHERE $name != '1'", "did you mean the tag \\\"id\\\"?");
    refused("DELETE FROM pump WHERE '1' != nothing::tag", "nothing::tag would spare no row");
    refused("DELETE FROM pump WHERE nothing = ''", "has no tag");
    refused("DELETE FROM pump WHERE nothing =~ /.*/", "has no tag");
    refused("DELETE FROM pump WHERE nothing !~ /a/", "has no tag");
    refused("DELETE FROM pump WHERE id = '1' OR site = 'a' AND nothing != 'x'", "has no tag");
    refused("DELETE FROM pump WHERE bar > 1 AND Id != '1'", "has no tag");
    refused("DELETE FIELD bar FROM pump WHERE Id != '1'", "has no tag");
    refused("EXPLAIN DELETE FROM pump WHERE Id != '1'", "has no tag");
    refused("DELETE FROM pump WHERE state::tag != 'ok'", "is a field");
    refused("DELETE FROM pump WHERE state::tag = 'bad'", "is a field");
    refused("DELETE FROM bare WHERE id != '1'", "has no tag");
    refused("DELETE FROM pump, tank WHERE id != '1'", "table \\\"tank\\\"");
    refused("DROP SERIES WHERE id != '1'", "name only the tables");
    refused("DELETE FROM pump WHERE id = '1' OR id = '2' AND time > now() - 1h", "ambiguous");
}

Test(slips, a_delete_is_refused_if_it_misspells_the_value_that_it_spares)
{
    refused("DELETE FROM pump WHERE site != 'A'", "did you mean \\\"a\\\"?");
    refused("DELETE FROM pump WHERE id != '1' AND ' a' != site", "has no value");
    refused("DELETE FROM pump WHERE site != 'a|b'", "has no value");
    refused("DELETE FROM pump WHERE site != 'b AND id=1'", "has no value");
    passes("DELETE FROM pump WHERE site != 'a' AND id != '3'");
    cr_assert_not_null(strstr(run("SELECT sum(bar) FROM pump"), "[[0,3.0]]"));
}

Test(slips, a_delete_names_what_is_wrong_with_a_field)
{
    refused("DELETE FROM pump WHERE Bar > 1", "did you mean the field");
    refused("DELETE FROM pump, tank WHERE bar > 1", "append ::field");
    refused("DELETE FROM pump, tank WHERE state != 'ok'", "append ::field");
    refused("DELETE FROM pump WHERE time::field > 0", "neither a field nor a tag");
    refused("DELETE FROM pump WHERE time > -3600000000000ns", "only rows after 1990");
    passes("DELETE FROM db.autogen.pump WHERE bar > 1");
    cr_assert_not_null(strstr(run("SELECT sum(bar) FROM pump"), "[[0,1.0]]"));
}

Test(slips, a_delete_passes_the_tables_that_its_other_conditions_rule_out)
{
    passes("DROP SERIES WHERE nothing = 'x' OR nothing =~ /x/ OR nothing != '' OR nothing !~ /^$/");
    passes("DELETE WHERE _name = 'pump' AND id = '' OR _name = 'tank' AND zone1 != 'x'");
    passes("DROP SERIES WHERE site = 'a' AND id != '1'");
    cr_assert_not_null(strstr(run("SELECT sum(bar) FROM pump"), "[[0,1.0]]"));
    cr_assert_not_null(strstr(run("SELECT sum(v) FROM bare"), "[[0,1.0]]"));
}

Test(slips, a_repeated_delete_succeeds_or_says_that_the_tag_may_have_gone)
{
    passes("DROP SERIES FROM tank WHERE zone1 != 'y'");
    passes("DROP SERIES FROM tank WHERE zone1 != 'y'");
    passes("DROP SERIES FROM nothing WHERE zone1 != 'y'");
    passes("DROP SERIES FROM pump WHERE site = 'a'");
    passes("DROP SERIES FROM pump WHERE id = '2'");
    refused("DROP SERIES FROM pump WHERE id != '3'", "If its series may have gone");
    refused("DROP SERIES FROM pump WHERE Site != 'b' OR Site = ''", "did you mean");
    passes("DROP SERIES FROM pump WHERE id != '3' OR id = ''");
    cr_assert_null(strstr(run("SHOW SERIES FROM pump"), "site"));
}

Test(slips, a_read_is_refused_if_none_of_its_tables_has_a_negated_name)
{
    refused("SELECT bar FROM pump WHERE State != 'ok'", "did you mean the field");
    refused("SELECT * FROM /./ WHERE nothing !~ /x/", "append ::tag");
    refused("SELECT bar INTO copy FROM pump WHERE nothing != 'x'", "match every row");
    refused("SELECT max(b) FROM (SELECT bar AS b FROM pump WHERE Id != '1')", "has no tag");
    refused("SELECT max(bar) FROM (SELECT * FROM pump) WHERE Id != '1'", "has no tag");
    refused("SELECT bar FROM pump WHERE id != \"1\"", "write '1' in single quotes");
    refused("SELECT bar FROM pump WHERE state = ok", "write 'ok' in single quotes");
    refused("SELECT bar FROM pump WHERE 'state' != 'ok'", "is read as a string");
    refused("SELECT bar FROM pump WHERE 'time' > '2026-01-01'", "is read as a string");
    passes("SELECT bar FROM pump WHERE 'All' = 'All' OR id = 'All'");
    refused("SELECT bar FROM pump WHERE id != 1", "is a tag");
    passes("SELECT bar FROM pump WHERE nothing != 1");
    refused("SELECT bar FROM pump WHERE Id != site", "has no tag");
    refused("SHOW SERIES FROM pump WHERE Id != '1'", "has no tag");
    refused("SHOW TAG VALUES WITH KEY = id WHERE state = 'ok'", "is a field");
    refused("CREATE CONTINUOUS QUERY q ON db BEGIN SELECT max(bar) INTO top FROM pump "
            "WHERE State != 'ok' GROUP BY time(1h) END",
            "has no tag");
    passes("SELECT * FROM /./ WHERE id != '1' AND state != 'ok'");
    passes("SELECT * FROM tank, pump WHERE id != site");
    passes("SELECT * FROM nothing WHERE id != '1'");
    passes("SELECT * FROM (SELECT last(state), last(state) AS s FROM pump) "
           "WHERE last != 'x' AND s != 'x' AND _name != 'x'");
    passes("SHOW TAG VALUES WITH KEY = id WHERE value != '1'");
}

Test(slips, a_read_may_select_a_missing_tag_unless_it_looks_like_another_name)
{
    passes("SELECT bar FROM pump WHERE env::tag != 'test' AND env = '' AND env =~ /^()$/");
    passes("SELECT level FROM tank WHERE zone2 = ''");
    passes("SELECT bar FROM pump WHERE Site =~ /.*/");
    refused("SELECT bar FROM pump WHERE Site = ''", "did you mean the tag");
    refused("SELECT bar FROM pump WHERE stie = ''", "did you mean the tag");
    refused("SELECT bar FROM pump WHERE Site::tag != 'a'", "did you mean the tag");
    passes("SELECT bar FROM pump WHERE size::tag != 'a'");
    refused("SELECT bar FROM pump WHERE state::tag = 'ok'", "leave out ::tag");
}

Test(slips, a_read_without_a_doubt_sends_no_further_request)
{
    unsigned plain;

    passes("SELECT max(bar) FROM pump");
    plain = requests;
    passes("SELECT max(bar) FROM pump WHERE id::tag = '1' AND site =~ /^(a|b)$/ AND state != 'x' "
           "AND id =~ /^.*$/ AND time >= 1767820000000ms");
    cr_assert_eq(requests, plain);
    passes("SELECT max(bar) FROM pump WHERE id != '1' AND site != 'b'");
    cr_assert_eq(requests, plain + 1);
    passes("SELECT max(bar) FROM pump WHERE site != 'a'");
    cr_assert_eq(requests, plain);
}

Test(slips, a_time_in_another_unit_is_refused_in_any_statement)
{
    static const char *const starts[] = {"SELECT bar", "DELETE", "SHOW SERIES"};
    static const char *const bounds[][2] = {
        {"1767830400", "1970-01-01T00:00:01Z: write 1767830400s for 2026-01-08T00:00:00Z"},
        {"1767830400.5", "write 1767830400s"},
        {"1767830400000", "write 1767830400000ms"},
        {"1767830400000000", "write 1767830400000000u"},
        {"1767830400 * 1000", "write 1767830400000ms"},
        {"1767830400 - 1h", "write 1767830400s"},
        {"1767830400ms", "write 1767830400s"},
        {"1767830400000u - 1h", "write 1767830400000ms"},
        {"$s", "write 1767830400s"},
        {"$ms", "write 1767830400s"},
        {"2026-01-08",
         "read as 2017 ns after 1970: write a date in single quotes, as '2026-01-08'"},
        {"2026/01/08", "'2026-01-08'"},
        {"20260108", "'2026-01-08'"},
        {"20260108120000", "'2026-01-08'"},
        {"2026-01-08 + 1h", "'2026-01-08'"},
        {"08-01-2026", "'YYYY-MM-DD'"},
        {"now() - 30", "30 has no unit"},
        {"now() - 1h - 60 * 30", "write 1800s"},
        {"'2026-01-08' + 30", "30 has no unit"},
        {"1767830400s - 30", "30 has no unit"},
        {"(now() - 30) * 1", "30 has no unit"},
        {"now() / 1000000000", "timestamps need no conversion"},
        {"1h - now()", "write now() - 1h"},
        {"$ago", "only rows after 1990"},
        {"now() - 2592000000000000", "write 30d"},
        {"-1h", "only rows after 1990"},
        {"now() - 1h / 0", "divides by zero"}};
    static const char *const good[] = {"0",
                                       "1767830400ns",

                                       "1767830400000000000 - 1h",
                                       "now() - 0",
                                       "now() / 1h * 1h",
                                       "now() - 10000w",
                                       "now() - 30 * 1d",
                                       "1767830400s",
                                       "1767830400 * 1000000000",
                                       "now() - 1767830400ms"};
    char text[200];

    for (size_t i = 0; i < sizeof starts / sizeof *starts; i++) {
        for (size_t k = 0; k < sizeof bounds / sizeof *bounds; k++) {
            (void)snprintf(text, sizeof text, "%s FROM pump WHERE time > %s", starts[i],
                           bounds[k][0]);
            refused(text, bounds[k][1]);
        }
    }
    for (size_t i = 0; i < sizeof starts / sizeof *starts; i++) {
        for (size_t k = 0; k < sizeof good / sizeof *good; k++) {
            (void)snprintf(text, sizeof text, "%s FROM pump WHERE time > %s", starts[i], good[k]);
            passes(text);
        }
    }
}

Test(slips, a_delete_takes_a_length_for_a_time_only_where_the_rows_are_from_1970)
{
    refused("DELETE FROM pump WHERE time > -1h", "write now() - 30d");
    refused("DELETE FROM pump WHERE 30d < time", "1970-01-31");
    refused("DELETE FROM pump WHERE time >= 2026", "only rows after 1990");
    refused("DELETE FROM pump WHERE time < 30d", "only rows after 1990");
    refused("DELETE FROM mixed WHERE time > 1s", "rows after 1990");
    passes("DELETE FROM mixed WHERE time > 1s AND time < 1h");
    passes("DELETE FROM uptime WHERE time > 1s");
    passes("DELETE FROM pump WHERE time >= '1970-01-02'");
}

Test(slips, parentheses_keep_a_time_range_on_one_side_of_or)
{
    cr_assert_not_null(
        strstr(run("SELECT sum(bar) FROM pump WHERE id = '1' OR (id = '2' AND time > now() - 1h)"),
               ",3.0]]"));
    cr_assert_not_null(
        strstr(run("SELECT sum(bar) FROM pump WHERE (id = '1' OR id = '2') AND time > now() - 1h"),
               ",2.0]]"));
    cr_assert_not_null(
        strstr(run("SELECT sum(bar) FROM pump WHERE id = '1' OR id = '2' AND time > now() - 1h"),
               "ambiguous"));
}

/* Returns the error's detail, or else "confirmed" or "passes". */
static const char *verdict(const char *table, struct query_match match, int64_t from_ns,
                           bool removes)
{
    struct influxql_slips_request request = {"db",    table,     &match,  match.name != NULL,
                                             from_ns, INT64_MAX, removes, false};
    struct bytes out = {0};
    struct job *job;
    uint64_t bytes;
    const char *text;

    cr_assert_eq(influxql_slips_of_request(&request, &bytes, &job), ERR_OK);
    text = query_rig_run(rig, job, NOW_NS, &out) != ERR_OK ? err_detail()
           : out.size > 0                                  ? "confirmed"
                                                           : "passes";
    bytes_fini(&out);
    return text;
}

Test(slips, a_native_request_follows_the_same_rules)
{
    static const struct {
        const char *table;
        struct query_match match;
        int64_t from_ns;
        const char *read, *removal;
    } cases[] = {
        {"pump", {"id", "1", QUERY_NOT_EQUAL}, 0, "confirmed", "confirmed"},
        {"pump", {"state", "ok", QUERY_NOT_EQUAL}, 0, "SELECT ... WHERE", "delete --if"},
        {"pump", {"state", "bad", QUERY_EQUAL}, 0, "is a field", "is a field"},
        {"pump", {"env", "x", QUERY_NOT_EQUAL}, 0, "leave the condition out", "spare no row"},
        {"pump", {"env", "", QUERY_EQUAL}, 0, "passes", "spare no row"},
        {"pump", {"env", "x", QUERY_NOT_MATCHES}, 0, "has no tag", "has no tag"},
        {"", {"id", "1", QUERY_NOT_EQUAL}, 0, "passes", "has no tag"},
        {"nothing", {"id", "1", QUERY_NOT_EQUAL}, NOW_S, "passes", "passes"},
        {"pump", {0}, NOW_S, "if it is in s, multiply it by 1000000000", "only rows after"},
        {"pump", {0}, -3600000000000, "confirmed", "add the present time"},
        {"pump", {"site", "'a'", QUERY_NOT_EQUAL}, 0, "confirmed", "did you mean"},
        {"uptime", {0}, NOW_S, "confirmed", "confirmed"},
        {"mixed", {0}, NOW_S, "confirmed", "rows after 1990"},
    };

    for (size_t i = 0; i < 2 * (sizeof cases / sizeof *cases); i++) {
        const char *expected = i % 2 ? cases[i / 2].removal : cases[i / 2].read;
        const char *got =
            verdict(cases[i / 2].table, cases[i / 2].match, cases[i / 2].from_ns, i % 2);

        cr_expect_not_null(strstr(got, expected), "case %zu: %s", i, got);
    }
}
