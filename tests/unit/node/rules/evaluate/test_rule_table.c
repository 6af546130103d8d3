#include <criterion/criterion.h>

#include "node/rules/evaluate/rule_file.h"
#include "node/rules/evaluate/rule_state.h"
#include "node/rules/evaluate/rule_table.h"

#define LONG "{name: a, rules: [{alert: A, expr: up}, {alert: B, expr: up}, {alert: C, expr: up}]}"

static struct rule_table table = {.resend_ms = 3000, .bytes_max = 1000, .heavy_max = 2};
static struct rule_request request;
static int64_t now_ms = 1000000000;

static void release(void)
{
    rule_table_fini(&table);
}

TestSuite(rule_table, .fini = release);

static void use(const char *text)
{
    static const struct options_rules options = {.database = "default", .interval_ms = 1000};
    struct rule_set *set;

    cr_assert_eq(rule_set_new(&options, &set), ERR_OK);
    cr_assert_eq(rule_file_read(set, "r.yml", slice_from_text(text)), ERR_OK);
    cr_assert(rule_table_use(&table, set));
    rule_set_unref(set);
}

/* Evaluate what is due, with one firing alert each or with an error. Returns the rules' names. */
static const char *run(enum err err)
{
    static char order[32];
    struct bytes state = {0};
    size_t count = 0;

    rule_state_put(&state, &(struct rule_alert){.ms = {[RULE_ACTIVE] = 1, [RULE_FIRED] = 1}});
    while (rule_table_choose(&table, now_ms, &request)) {
        struct rule_outcome outcome = {
            .error = {err, "why"}, .is_decided = err == ERR_OK, .now_ms = request.now_ms};

        order[count++] = table.set->rules[request.rule].name.data[0];
        (void)rule_table_finish(&table, request.rule, &outcome, bytes_slice(&state), now_ms, 1);
    }
    order[count] = '\0';
    bytes_fini(&state);
    return order;
}

Test(rule_table, groups_take_turns_at_aligned_times)
{
    int64_t first_ms;

    use("groups: [" LONG ", {name: b, rules: [{alert: X, expr: up}]}]");
    cr_assert_str_eq(run(ERR_OK), "AXBC");
    cr_assert(request.restores && request.now_ms <= now_ms && request.now_ms > now_ms - 1000);
    cr_assert_eq(request.state_bytes_max, 1000 - 3 * table.rules[0].state.size);
    first_ms = request.now_ms;
    cr_assert_str_eq(run(ERR_OK), "");
    now_ms += 3000;
    cr_assert_str_eq(run(ERR_OK), "XABC");
    cr_assert(!request.restores && request.now_ms == first_ms + 3000 && table.missed == 4);
    table.generation++;
    now_ms += 1000;
    (void)run(ERR_OK);
    cr_assert(request.restores);
    now_ms -= 3600000;
    cr_assert_eq(strlen(run(ERR_OK)), 4, "a clock that is set back must not stop the rules");
}

Test(rule_table, a_restored_rule_is_evaluated_once_the_webhooks_have_stored_its_alerts)
{
    struct rule_outcome outcome = {.is_decided = true, .only_restored = true, .now_ms = 1};
    struct bytes state = {0};

    use("groups: [" LONG ", {name: b, rules: [{alert: X, expr: up}]}]");
    rule_state_put(&state, &(struct rule_alert){.ms = {1, 1, 1}});
    cr_assert(rule_table_choose(&table, now_ms, &request));
    table.rules[0].observation = 1;
    (void)rule_table_finish(&table, 0, &outcome, bytes_slice(&state), now_ms, 1);
    bytes_fini(&state);
    cr_assert_str_eq(run(ERR_OK), "X");
    cr_assert_eq(table.rules[0].unsent, 0);
    table.queued = 1;
    cr_assert_str_eq(run(ERR_OK), "ABC");
    cr_assert_neq(table.rules[0].unsent, 0);
}

#define ALARM(limit) "{name: x, rules: [{alert: X, alarm: {table: t, field: f, above: " limit "}}]}"

/* Evaluate the only rule, and return whether it was to search its whole past. */
static bool searches(int64_t after_ms, uint64_t duration_ms)
{
    struct rule_outcome outcome = {.is_decided = true};

    now_ms += after_ms;
    cr_assert(rule_table_choose(&table, now_ms, &request));
    outcome.now_ms = request.now_ms;
    (void)rule_table_finish(&table, 0, &outcome, (struct slice){0}, now_ms, duration_ms * 1000000);
    return request.searches;
}

Test(rule_table, an_alarm_searches_after_its_own_edit_and_the_rarer_the_more_it_costs)
{
    use("groups: [" ALARM("1") "]");
    cr_assert(searches(0, 1) && !searches(1000, 1));
    use("groups: [" ALARM("1") ", {name: other, rules: []}]");
    table.generation++;
    cr_assert(!searches(1000, 1));
    use("groups: [" ALARM("2") "]");
    cr_assert(searches(1000, 1) && searches(RULE_SEARCH_MS_MIN, 500));
    cr_assert(!searches(250 * RULE_SEARCH_FACTOR - 1000, 1));
    cr_assert(searches(250 * RULE_SEARCH_FACTOR + 1000, 1));
}

Test(rule_table, the_alerts_of_an_alarm_that_fails_are_still_resent)
{
    use("groups: [" ALARM("1") ", {name: b, rules: [{alert: A, expr: up}]}]");
    for (int i = 0; i < 7; i++, now_ms += 1000) {
        (void)run(i == 0 ? ERR_OK : ERR_NOT_FOUND);
        cr_assert_eq(table.rules[0].unsent != 0, i % 3 == 0);
        cr_assert_eq(table.rules[1].unsent != 0, i == 0);
        table.rules[0].unsent = table.rules[1].unsent = 0;
    }
}

Test(rule_table, retries_are_bounded_and_a_failure_keeps_the_alerts)
{
    use("groups: [" LONG "]");
    (void)run(ERR_OK);
    now_ms += 1000;
    for (int i = 0; i < RULE_RETRIES_MAX; i++, now_ms += RULE_RETRY_MS)
        cr_assert_str_eq(run(ERR_UNAVAILABLE), "A");
    cr_assert_eq(table.failures, 0);
    cr_assert_str_eq(run(ERR_UNAVAILABLE), "ABCA");
    cr_assert(table.failures == 3 && table.rules[1].firing == 1);
    cr_assert_str_eq(table.rules[1].error, "why");
}

Test(rule_table, unchanged_alerts_are_resent_and_survive_a_reload)
{
    use("groups: [" LONG "]");
    for (int i = 0; i < 7; i++, now_ms += 1000) {
        (void)run(ERR_OK);
        cr_assert_eq(table.rules[2].unsent != 0, i % 3 == 0);
        table.rules[2].unsent = 0;
    }
    use("groups: [{name: a, rules: [{alert: C, expr: down}, {alert: D, expr: up}]}]");
    cr_assert(table.rules[0].firing == 1 && table.rules[1].firing == 0);
    cr_assert_eq(table.bytes, table.rules[0].state.size);
}

Test(rule_table, an_alert_that_is_forgotten_before_it_is_sent_needs_no_request)
{
    use("groups: [" LONG "]");
    (void)run(ERR_OK);
    table.rules[0].sending = 1;
    now_ms += RULE_RESOLVED_KEPT_MS;
    cr_assert(rule_table_choose(&table, now_ms, &request) && table.rules[0].unsent != 0);
    (void)rule_table_finish(&table, 0, &(struct rule_outcome){.is_decided = true, .now_ms = now_ms},
                            (struct slice){0}, now_ms, 1);
    cr_assert(table.rules[0].unsent == 0 && table.rules[0].sending == 0);
}

Test(rule_table, a_reload_finds_moved_groups_and_equal_rules)
{
    use("groups: [" LONG ", {name: b, rules: [{alert: A, expr: up}, {alert: A, expr: up}]}]");
    (void)run(ERR_OK);
    for (uint32_t i = 0; i < 5; i++)
        table.rules[i].pending = i + 1;
    use("groups: [{name: b, rules: [{alert: A, expr: up}, {alert: A, expr: up}, {alert: A, expr: "
        "up}]},"
        "{name: c, rules: [{alert: B, expr: up}]}, " LONG "]");
    for (uint32_t i = 0; i < 7; i++)
        cr_assert_eq(table.rules[i].pending, (uint32_t)("4500123"[i] - '0'), "rule %u", i);
    cr_assert(table.set->rules[0].shares_name && table.set->rules[2].shares_name);
    cr_assert_not(table.set->rules[4].shares_name);
    cr_assert_str_eq(run(ERR_OK), "B", "only the new group is due");
}

#define GROUP(name) "{name: " name ", rules: [{alert: " name ", expr: up}]},"

/* Finish a rule with one firing alert that takes about `size` bytes. */
static void finish(uint32_t rule, size_t size, uint64_t duration_ms)
{
    static const char text[1000];
    struct rule_outcome outcome = {.is_decided = true, .now_ms = now_ms};
    struct bytes state = {0};

    rule_state_put(&state, &(struct rule_alert){.annotations = {text, size},
                                                .ms = {[RULE_ACTIVE] = 1, [RULE_FIRED] = 1}});
    (void)rule_table_finish(&table, rule, &outcome, bytes_slice(&state), now_ms,
                            duration_ms * 1000000);
    bytes_fini(&state);
}

static uint32_t choose(void)
{
    return rule_table_choose(&table, now_ms, &request) ? request.rule : RULE_NONE;
}

Test(rule_table, groups_run_at_once_but_the_rules_of_one_group_do_not)
{
    use("groups: [" LONG ", " GROUP("X") "]");
    cr_assert_eq(choose(), 0);
    for (int i = 0; i < 3; i++, now_ms += 1000) {
        cr_assert_eq(choose(), 3);
        cr_assert_eq(choose(), RULE_NONE);
        finish(3, 0, 1);
    }
    cr_assert(rule_table_is_late(&table, 0, now_ms) && !rule_table_is_late(&table, 1, now_ms));
    table.generation++;
    finish(0, 0, 3000);
    cr_assert_neq(table.rules[0].generation, table.generation, "it began before the takeover");
    cr_assert_eq(choose(), 1);
}

static void time_out(uint32_t rule)
{
    (void)rule_table_finish(&table, rule, &(struct rule_outcome){.error = {ERR_TIMEOUT, "late"}},
                            (struct slice){0}, now_ms, UINT64_C(1000000) * RULE_QUICK_MS);
}

Test(rule_table, only_two_slow_rules_get_the_full_time_limit)
{
    use("groups: [" GROUP("A") GROUP("B") GROUP("C") GROUP("X") "]");
    for (uint32_t i = 0; i < 4; i++)
        cr_assert(choose() == i && request.timeout_ms == RULE_QUICK_MS);
    for (uint32_t i = 0; i < 3; i++)
        time_out(i);
    finish(3, 0, 1);
    cr_assert_eq(table.failures, 0);
    now_ms += 1000;
    cr_assert(choose() == 0 && request.timeout_ms == 0);
    cr_assert(choose() == 1 && request.timeout_ms == 0);
    cr_assert(choose() == 3 && request.timeout_ms == RULE_QUICK_MS);
    cr_assert_eq(choose(), RULE_NONE);
    time_out(0);
    cr_assert_eq(table.failures, 1);
    cr_assert(choose() == 2 && request.timeout_ms == 0);
}

Test(rule_table, a_rule_that_was_slow_once_does_not_stay_behind_the_reports)
{
    use("groups: [" GROUP("A") GROUP("B") GROUP("C") GROUP("X") "]");
    for (uint32_t i = 0; i < 4; i++)
        finish(choose(), 0, RULE_SLOW_MS);
    now_ms += 1000;
    for (uint32_t i = 0; i < 3; i++)
        cr_assert_eq(choose(), i);
    cr_assert(request.timeout_ms == RULE_QUICK_MS && choose() == RULE_NONE, "one probe at a time");
    time_out(2);
    cr_assert_eq(choose(), 3);
    finish(3, 0, 1);
    cr_assert(!table.rules[3].is_heavy && choose() == RULE_NONE);
    now_ms += RULE_PROBE_MS;
    cr_assert_eq(choose(), 2);
}

Test(rule_table, the_largest_rule_fails_first)
{
    use("groups: [" GROUP("A") GROUP("B") "]");
    finish(choose(), 900, 1);
    cr_assert_eq(choose(), 1);
    cr_assert_geq(request.state_bytes_max, table.bytes_max / 2, "its reserve");
    finish(1, 200, 1);
    cr_assert(table.rules[0].firing == 0 && strstr(table.rules[0].error, "largest") != NULL);
    cr_assert(table.rules[1].firing == 1 && table.rules[1].error[0] == '\0');
    now_ms += 1000;
    cr_assert_eq(choose(), 0);
    cr_assert(request.restores && request.state_bytes_max == 1000 - table.rules[1].state.size);
    cr_assert_eq(choose(), 1);
    finish(1, 300, 1);
    finish(0, 700, 1); /* It fitted when it began. */
    cr_assert(table.rules[0].error[0] != '\0' && table.rules[1].firing == 1);
    cr_assert_eq(table.bytes, table.rules[1].state.size);
}
