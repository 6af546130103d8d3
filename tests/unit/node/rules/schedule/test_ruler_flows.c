#include <criterion/criterion.h>
#include <stdio.h>

#include "node/rules/evaluate/rule_file.h"
#include "node/rules/evaluate/rule_table.h"
#include "node/rules/schedule/ruler_flows.h"
#include "storage/base/clk.h"

static struct rule_table table = {.bytes_max = 1000, .heavy_max = 2};
static struct ruler_duty duty = {.query_ms = 1000, .now_ms = 1000000000, .cause = "no fence"};
static struct flow flows[RULER_FLOWS_GROUPS_MAX + RULER_FLOWS_RULES_MAX];
static uint32_t count;

static void release(void)
{
    ruler_flows_publish(NULL, NULL);
    rule_table_fini(&table);
}

TestSuite(ruler_flows, .fini = release);

static void use(uint32_t groups)
{
    static const struct options_rules options = {.database = "plant", .interval_ms = 1000};
    static char text[16384] = "groups:\n";
    struct rule_set *set;

    for (uint32_t i = 0; i < groups; i++)
        (void)snprintf(text + strlen(text), sizeof text - strlen(text),
                       "- {name: g%u, rules: [{alert: A, expr: up}]}\n", i);
    cr_assert_eq(rule_set_new(&options, &set), ERR_OK);
    cr_assert_eq(rule_file_read(set, "r.yml", slice_from_text(text)), ERR_OK);
    cr_assert(rule_table_use(&table, set));
    rule_set_unref(set);
    duty.since_ms = clk_coarse_ms();
}

static void take(void *ctx, const struct flow *flow)
{
    (void)ctx;
    cr_assert_lt(count, sizeof flows / sizeof *flows);
    flows[count++] = *flow;
}

static uint32_t publish(void)
{
    ruler_flows_publish(&table, &duty);
    count = 0;
    ruler_flows(take, NULL);
    return count;
}

static void evaluate(struct rule_outcome outcome)
{
    struct rule_request request;

    outcome.is_decided = outcome.error.code == ERR_OK;
    duty.now_ms += 1000;
    while (rule_table_choose(&table, duty.now_ms, &request))
        (void)rule_table_finish(&table, request.rule, &outcome, (struct slice){"", 0}, duty.now_ms,
                                1);
}

Test(ruler_flows, a_group_that_proves_no_progress_has_stopped)
{
    use(1);
    cr_assert(publish() == 1 && !flow_has_stopped(flows), "a new evaluator gets time");
    cr_assert(strcmp(flows->name, "g0") == 0 && strcmp(flows->database, "plant") == 0);
    duty.since_ms -= RULER_FLOWS_GRACE_MS + 4000;
    cr_assert(publish() == 1 && flow_has_stopped(flows));
    cr_assert_str_eq(flows->cause, "no fence");
    table.groups[0].progress_ms = clk_coarse_ms();
    table.groups[0].duration_ns = 5 * (uint64_t)NS_PER_S;
    cr_assert(publish() == 1 && !flow_has_stopped(flows));
    cr_assert_not_null(strstr(flows->warning, "longer than its interval"));
    ruler_flows_publish(NULL, NULL);
    ruler_flows(take, NULL);
    cr_assert_eq(count, 1, "a node that does not evaluate has no records");
}

Test(ruler_flows, a_failure_stops_a_rule_and_no_data_only_warns)
{
    use(1);
    evaluate((struct rule_outcome){.no_data = "silent"});
    cr_assert_eq(publish(), 1, "one evaluation may precede the data");
    evaluate((struct rule_outcome){.no_data = "silent"});
    cr_assert(publish() == 2 && !flow_has_stopped(&flows[1]) && strcmp(flows[1].part, "A") == 0);
    cr_assert_str_eq(flows[1].warning, "it has no data: silent");
    evaluate((struct rule_outcome){.error = {ERR_INVALID, "why"}});
    cr_assert(publish() == 2 && flow_has_stopped(&flows[1]) && strcmp(flows[1].cause, "why") == 0);
    evaluate((struct rule_outcome){.is_decided = true});
    cr_assert_eq(publish(), 1);
}

Test(ruler_flows, rules_of_a_group_that_fail_alike_are_one_problem)
{
    static const struct options_rules options = {.database = "plant", .interval_ms = 1000};
    struct rule_set *set;

    cr_assert_eq(rule_set_new(&options, &set), ERR_OK);
    cr_assert_eq(rule_file_read(set, "r.yml",
                                slice_from_text("groups: [{name: g, rules: [{alert: A, expr: up}, "
                                                "{alert: B, expr: up}, {alert: C, expr: up}]}]")),
                 ERR_OK);
    cr_assert(rule_table_use(&table, set));
    rule_set_unref(set);
    evaluate((struct rule_outcome){.error = {ERR_NOT_FOUND, "why"}});
    cr_assert(publish() == 2 && flows[1].failing == 3);
    table.rules[1].error[0] = '!';
    cr_assert(publish() == 3 && flows[1].failing == 2 && strcmp(flows[2].part, "B") == 0);
}

Test(ruler_flows, the_worst_records_are_within_the_limits)
{
    use(100);
    evaluate((struct rule_outcome){.warnings = "odd"});
    table.rules[99].error[0] = '!';
    duty.since_ms -= RULER_FLOWS_GRACE_MS + 4000;
    for (uint32_t i = 0; i < 99; i++)
        table.groups[i].progress_ms = clk_coarse_ms();
    cr_assert_eq(publish(), RULER_FLOWS_GROUPS_MAX + RULER_FLOWS_RULES_MAX);
    cr_assert(strcmp(flows->name, "g99") == 0 && flow_has_stopped(flows));
    cr_assert_eq(flows[RULER_FLOWS_GROUPS_MAX].state, FLOW_FAILING);
}
