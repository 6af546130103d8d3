/* The queries of templates, and their errors, in whole evaluations of a rule. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "node/query/promql/series/promql_labels.h"
#include "node/rules/evaluate/rule_file.h"
#include "node/rules/evaluate/rule_job.h"
#include "node/rules/evaluate/rule_state.h"
#include "tests/support/query_rig.h"

static struct query_rig *rig;
static struct rule_outcome outcome;
static struct bytes state;
static int64_t now_ms = 1000;
static uint32_t timeout_ms;
static enum err slow_error;           /* Of the queries of the table `slow`. */
static uint32_t requests, new_clocks; /* Of the last evaluation. */

static void set_up(void)
{
    rig = query_rig_new(2);
    query_rig_write(rig, "d",
                    slice_from_text("oven,id=a temp=260 0\noven,id=b temp=270 0\n"
                                    "slow,level=critical value=1 0\n"));
}

static void tear_down(void)
{
    bytes_fini(&state);
    query_rig_free(rig);
}

TestSuite(rule_queries, .init = set_up, .fini = tear_down);

static enum err watch(void *ctx, struct job_env *env, enum job_next request)
{
    (void)ctx;
    requests += request == JOB_REQUEST;
    new_clocks += request == JOB_LOOKUP && !env->lookup.keeps_time;
    if (request == JOB_REQUEST && slow_error != ERR_OK &&
        strcmp(env->requests->query.table, "slow") == 0)
        return err_set(slow_error, "it failed");
    return ERR_OK;
}

static void evaluate(const char *expression, const char *label, const char *annotation)
{
    static const struct options_rules options = {.database = "d", .interval_ms = 1000};
    struct rule_request request = {.now_ms = now_ms += 1000,
                                   .state = bytes_slice(&state),
                                   .state_bytes_max = 1 << 20,
                                   .timeout_ms = timeout_ms,
                                   .plain_tables = ""};
    struct bytes out = {0};
    char text[1000];
    struct job *job;

    (void)snprintf(text, sizeof text,
                   "groups: [{name: g, rules: [{alert: A, expr: '%s', labels: {l: '%s'}, "
                   "annotations: {a: '%s'}}]}]",
                   expression, label, annotation);
    cr_assert_eq(rule_set_new(&options, &request.set), ERR_OK);
    cr_assert_eq(rule_file_read(request.set, "r.yml", slice_from_text(text)), ERR_OK, "%s",
                 err_detail());
    cr_assert_eq(rule_job_new(&request, &job), ERR_OK);
    requests = new_clocks = 0;
    cr_assert_eq(query_rig_run_with(rig, job, 0, watch, NULL, &out), ERR_OK);
    memcpy(&outcome, out.data, sizeof outcome);
    if (outcome.is_decided) {
        bytes_clear(&state);
        bytes_put(&state, out.data + sizeof outcome, out.size - sizeof outcome);
    }
    bytes_fini(&out);
    rule_set_unref(request.set);
}

/* "LABEL/ANNOTATION;" for each firing alert. */
static void expect(const char *expected)
{
    struct bytes text = {0};
    struct rule_alert alert;

    for (struct slice rest = bytes_slice(&state); rule_state_next(&rest, &alert);) {
        struct slice label = promql_labels_get(alert.labels, slice_from_text("l"));
        struct slice annotation = promql_labels_get(alert.annotations, slice_from_text("a"));

        if (rule_state_phase(&alert) != RULE_FIRING)
            continue;
        bytes_put(&text, label.data, label.size);
        bytes_put_u8(&text, '/');
        bytes_put(&text, annotation.data, annotation.size);
        bytes_put_u8(&text, ';');
    }
    bytes_put_u8(&text, 0);
    cr_expect_str_eq((char *)text.data, expected, "got %s", text.data);
    bytes_fini(&text);
}

#define LEVEL_OF_SLOW "{{ query `slow` | first | label `level` }}"

Test(rule_queries, alerts_share_results_and_the_time_of_their_rule)
{
    evaluate("oven_temp", LEVEL_OF_SLOW,
             "{{ printf `oven_temp{id=%q}` $labels.id | query | first | value }} "
             "{{ query `1 + 1` | first | value }}");
    expect("critical/260 2;critical/270 2;");
    cr_expect(outcome.error.code == ERR_OK && outcome.warnings[0] == '\0');
    cr_expect_eq(requests, 4);
    cr_expect_eq(new_clocks, 2); /* For the expression, and for the write. */
}

Test(rule_queries, a_rule_reports_the_warnings_of_all_its_queries)
{
    evaluate("quantile(2, oven_temp)", "x", "y");
    cr_expect_not_null(strstr(outcome.warnings, "between 0 and 1"));
    evaluate("vector(1)", "x", "{{ query `quantile(2, oven_temp)` | len }}");
    cr_expect_not_null(strstr(outcome.warnings, "between 0 and 1"));
}

Test(rule_queries, a_template_finds_a_tag_by_its_own_name_or_warns)
{
    query_rig_write(rig, "d", slice_from_text("net,if.name=e,车间=a rx=1 0\n"));
    evaluate("net_rx", "x", "{{ index $labels `if.name` }} {{ $labels.车间 }}");
    expect("x/e ;");
    cr_expect_not_null(strstr(outcome.warnings, "by (\"车间\")"));
    evaluate("sum by (\"车间\") (net_rx)", "x", "{{ $labels.车间 }}{{ $labels.设备 }}");
    expect("x/a;");
    cr_expect_str_empty(outcome.warnings);
}

Test(rule_queries, a_failed_annotation_does_not_hold_back_its_alert)
{
    slow_error = ERR_TIMEOUT;
    timeout_ms = 3000;
    evaluate("oven_temp", "x", "{{ printf `slow{level!=%q}` $labels.id | query }}");
    expect("x/<error expanding template: query: it failed>;"
           "x/<error expanding template: query: it failed>;");
    cr_expect_eq(outcome.error.code, ERR_OK);
    cr_expect_str_eq(outcome.warnings, "the template of a: query: it failed");
    cr_expect_eq(requests, 2); /* No query starts after the timeout. */
    evaluate("oven_temp > 265", "x", "{{ query `slow[1m]` }}");
    cr_expect_not_null(strstr(outcome.warnings, "not an instant vector"));
    evaluate("oven_temp > 265", "x", "{{ query `(` }}");
    cr_expect_not_null(strstr(outcome.warnings, "parse error"));
    cr_expect(outcome.is_decided);
}

Test(rule_queries, a_failed_label_is_an_error_and_reroutes_no_active_alert)
{
    evaluate("oven_temp > 265", LEVEL_OF_SLOW, "y");
    slow_error = ERR_UNAVAILABLE;
    evaluate("oven_temp", LEVEL_OF_SLOW, "y");
    cr_expect(!outcome.is_decided && outcome.error.code == ERR_UNAVAILABLE);
    slow_error = ERR_TIMEOUT;
    timeout_ms = 3000;
    evaluate("oven_temp", LEVEL_OF_SLOW, "y");
    cr_expect(!outcome.is_decided && outcome.error.code == ERR_TIMEOUT);
    timeout_ms = 0;
    evaluate("oven_temp", LEVEL_OF_SLOW, "y");
    expect("/y;critical/y;");
    cr_expect_eq(outcome.error.code, ERR_INVALID);
    cr_expect_not_null(strstr(outcome.error.detail, "the template of l: query: it failed"));
}

Test(rule_queries, a_failed_label_leaves_that_of_the_series_and_adds_an_annotation)
{
    struct slice rest, error;
    struct rule_alert alert;

    query_rig_write(rig, "d", slice_from_text("fan,l=p value=1 0\nfan,l=q value=1 0\n"));
    evaluate("fan", "{{ query `none` | first | value }}", "y");
    expect("p/y;q/y;");
    rest = bytes_slice(&state);
    cr_assert(rule_state_next(&rest, &alert));
    error = promql_labels_get(alert.annotations, slice_from_text("label_error"));
    cr_expect_not_null(memmem(error.data, error.size, "the template of l: first", 24));
}

Test(rule_queries, the_queries_of_one_alert_are_bounded)
{
    for (int i = 0; i < 300; i++) {
        char line[40];

        (void)snprintf(line, sizeof line, "many,id=%d value=%d 0\n", i, i);
        query_rig_write(rig, "d", slice_from_text(line));
    }
    evaluate("vector(1)", "x", "{{ range query `many` }}{{ query .Labels.id | len }}{{ end }}");
    cr_expect_not_null(strstr(outcome.warnings, "more than 256 queries"));
    evaluate("many", "x", "{{ query $labels.id | first | value }}");
    cr_expect(outcome.is_decided && outcome.warnings[0] == '\0', "%s", outcome.warnings);
}
