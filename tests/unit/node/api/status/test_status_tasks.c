#include <criterion/criterion.h>
#include <stdlib.h>

#include "node/api/status/problem_flow.h"
#include "node/api/status/status_health.h"
#include "node/api/status/status_tasks.h"

#define REPORT(members) "{\"findings\":[]," members "}"
#define PROBLEM(kind)   "{\"kind\":\"" kind "\",\"database\":\"d\",\"name\":\"\",\"error\":\"why\"}"

static enum err put(uint64_t server, const char *report, uint64_t now_ms)
{
    return status_tasks_put(server, slice_from_text(report), now_ms);
}

/* The servers of all problems, as the digits of a number. */
static json_int_t servers(uint64_t now_ms)
{
    json_t *problems = status_tasks_json(now_ms);
    json_int_t digits = 0;

    for (size_t i = 0; i < json_array_size(problems); i++)
        digits = 10 * digits +
                 json_integer_value(json_object_get(json_array_get(problems, i), "server"));
    json_decref(problems);
    return digits;
}

Test(status_tasks, a_report_counts_until_it_is_replaced_or_too_old)
{
    cr_assert_eq(put(1, REPORT("\"rules\":1,\"problems\":[" PROBLEM("rule") "]"), 1000), ERR_OK);
    cr_assert_eq(put(2, REPORT("\"problems\":[" PROBLEM("rule_file") "]"), 2000), ERR_OK);
    cr_assert_eq(servers(2000), 12);
    cr_assert_eq(status_tasks_summary(1, 2000).rules, 1);
    cr_assert_eq(status_tasks_summary(1, 2000).digest.form, 0, "as from release 0.14.0");
    cr_assert_not(status_tasks_summary(1, 2000).has_invalid_rule_file);
    cr_assert(status_tasks_summary(2, 2000).has_invalid_rule_file);
    cr_assert_eq(status_tasks_summary(3, 2000).rules, 0);
    cr_assert_eq(servers(1000 + STATUS_TASKS_VALID_MS), 2);
    cr_assert_eq(status_tasks_summary(1, 1000 + STATUS_TASKS_VALID_MS).rules, 0);
    cr_assert_eq(put(2, REPORT("\"problems\":[]"), 5000), ERR_OK);
    cr_assert_eq(servers(5000), 0);
    cr_assert_not(status_tasks_summary(2, 5000).has_invalid_rule_file);
}

Test(status_tasks, a_summary_arrives_under_the_keys_that_other_releases_know)
{
    struct status_tasks_summary summary = {3, true, .digest = {1, 70, INT64_MAX},
                                           .kept = {9, true, false, 4}};
    char *report = status_tasks_report(summary, json_array(), json_object(), json_array(), 1);

    cr_assert_str_eq(report,
                     "{\"rules\":3,\"no_settings\":true,\"meta_form\":1,\"meta_index\":70,"
                     "\"meta_hash\":9223372036854775807,\"kept_bound\":9,\"kept_measured\":true,"
                     "\"kept_sealed\":false,\"kept_bytes\":4,\"problems\":[],\"findings\":[],"
                     "\"health\":{},\"wanted\":[],\"senders\":[]}");
    cr_assert_eq(put(1, report, 1), ERR_OK);
    summary = status_tasks_summary(1, 1);
    cr_assert(summary.lacks_settings && summary.digest.hash == INT64_MAX &&
              summary.kept.bytes == 4);
    free(report);
}

Test(status_tasks, the_health_in_a_report_outlasts_it_and_has_its_true_sender_and_age)
{
    static struct survey_report report;

    cr_assert_eq(put(2, REPORT("\"problems\":[],\"health\":{\"server\":9,\"age_ms\":0}"), 1000),
                 ERR_OK);
    cr_assert_eq(put(3, REPORT("\"problems\":[],\"health\":[1]"), 1000), ERR_OK);
    cr_assert_eq(put(4, REPORT("\"problems\":[]"), 1000), ERR_OK);
    status_health_get(3, 9000, &report);
    status_health_get(4, 9000, &report);
    cr_assert_eq(report.server, 0);
    status_health_get(2, 9000, &report);
    cr_assert_eq(report.server, 2);
    cr_assert_eq(report.age_ms, 8000);
    report.server = 0;
    status_health_get(2, 1000 + STATUS_HEALTH_VALID_MS, &report);
    cr_assert_eq(report.server, 0);
}

Test(status_tasks, reports_of_former_members_are_replaced)
{
    for (uint64_t server = 100; server > 0; server--)
        cr_assert_eq(
            put(server, REPORT("\"problems\":[" PROBLEM("later") "]"), 200000 - 2000 * server),
            ERR_OK);
    cr_assert_eq(servers(200000), 1);
}

Test(status_tasks, a_malformed_report_changes_nothing)
{
    static const char *const reports[] = {"",
                                          "[]",
                                          "{\"problems\":[]}",
                                          REPORT("\"problems\":1"),
                                          REPORT("\"problems\":[1]"),
                                          REPORT("\"problems\":[{\"kind\":1}]")};

    cr_assert_eq(put(1, REPORT("\"problems\":[" PROBLEM("rule") "]"), 1), ERR_OK);
    for (size_t i = 0; i < sizeof reports / sizeof *reports; i++)
        cr_expect_eq(put(1, reports[i], 2), ERR_INVALID, "%s", reports[i]);
    cr_assert_eq(servers(2), 1);
}

static void add_stop(struct problem_origin *origin, enum flow_kind kind, const char *name,
                     const char *part)
{
    struct flow flow;

    flow_init(&flow, kind, "d", name);
    (void)stpcpy(flow.part, part);
    flow_set_text(flow.cause, "why");
    flow_set_text(flow.remedy, "how");
    problem_flow_add(origin, &flow);
}

Test(status_tasks, tasks_are_derived_from_findings_and_no_kind_crowds_out_another)
{
    struct problem_origin origin = {.list = json_array()};
    json_t *tasks,
        *expected =
            json_loads("[{\"kind\":\"scrape\",\"database\":\"d\",\"name\":\"j\",\"count\":2,"
                       "\"error\":\"a: why; how\"},"
                       "{\"kind\":\"gateway\",\"database\":\"d\",\"name\":\"gw\",\"count\":1,"
                       "\"error\":\"bus=hall: why; how\"}]",
                       0, NULL);

    for (int i = 0; i < 100; i++)
        add_stop(&origin, FLOW_ROLLUP, "means", "");
    add_stop(&origin, FLOW_BROKER, "it is no task", "");
    add_stop(&origin, FLOW_SCRAPE, "j", "a");
    add_stop(&origin, FLOW_SCRAPE, "j", "b");
    add_stop(&origin, FLOW_BUS, "hall", "");
    (void)json_object_set_new(json_array_get(origin.list, 103), "host", json_string("gw"));
    tasks = status_tasks_of(origin.list);
    for (int i = 0; i < STATUS_TASKS_PER_KIND; i++) {
        cr_assert_str_eq(problem_string(json_array_get(tasks, 0), "kind"), "continuous_query");
        (void)json_array_remove(tasks, 0);
    }
    cr_assert(json_equal(tasks, expected), "%s", json_dumps(tasks, 0));
    json_decref(tasks);
    json_decref(expected);
    json_decref(origin.list);
}
