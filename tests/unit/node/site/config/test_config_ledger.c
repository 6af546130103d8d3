#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

#include "client/common/protocol/gateway_flows.h"
#include "node/api/status/problem_flow.h"
#include "node/site/config/config_ledger.h"

enum { START_S = 1798500000, WEEK_S = 7 * 86400 };

static json_t *ledger, *findings, *list;
static int64_t now_s;

static void set_up(void)
{
    ledger = config_ledger_new();
    findings = json_array();
    now_s = START_S;
}

static void tear_down(void)
{
    json_decref(ledger);
    json_decref(findings);
    json_decref(list);
}

TestSuite(config_ledger, .init = set_up, .fini = tear_down);

static void report(const char *name, uint64_t process, uint64_t lost, uint32_t failing)
{
    struct flow flow;

    flow_init(&flow, FLOW_OPCUA, "plant", name);
    flow.state = failing > 0 ? FLOW_FAILING : FLOW_IDLE;
    flow.failing = failing;
    flow.lost = lost;
    problem_flow_add(&(struct problem_origin){findings, now_s, .process = process}, &flow);
}

/* Update the ledger, and return the count of the first problem that fails, or 0. */
static int64_t update(void)
{
    config_ledger_update(ledger, findings, now_s);
    json_decref(list);
    list = config_ledger_list(ledger, findings);
    return json_array_size(list) > 0 && problem_fails(json_array_get(list, 0))
               ? problem_integer(json_array_get(list, 0), "count")
               : 0;
}

/* A second in which only this is reported. */
static int64_t lose(uint64_t process, uint64_t total)
{
    json_array_clear(findings);
    report("press", process, total, 0);
    return update();
}

static int64_t fail(uint32_t count)
{
    json_array_clear(findings);
    report("press", 1, 0, count);
    return update();
}

static void report_cause(const char *cause)
{
    struct flow flow;

    flow_init(&flow, FLOW_OPCUA, "plant", "press");
    flow_set_text(flow.cause, "%s", cause);
    problem_flow_add(&(struct problem_origin){findings, now_s, .process = 1}, &flow);
}

static int64_t fail_with(const char *cause)
{
    json_array_clear(findings);
    report_cause(cause);
    return update();
}

static int64_t lose_in_outage(const char *name, uint64_t total)
{
    struct flow flow;

    flow_init(&flow, FLOW_OPCUA, "plant", name);
    (void)snprintf(flow.part, sizeof flow.part, GATEWAY_FLOWS_OUTAGE);
    flow.state = FLOW_IDLE;
    flow.lost = total;
    json_array_clear(findings);
    problem_flow_add(&(struct problem_origin){findings, now_s, .process = 1}, &flow);
    return update();
}

static enum err acknowledge(bool undo)
{
    return config_ledger_acknowledge(ledger, findings,
                                     problem_string(json_array_get(list, 0), "id"), undo);
}

static void restart(void)
{
    char *text = json_dumps(ledger, JSON_COMPACT);

    json_decref(ledger);
    cr_assert_eq(config_ledger_get(slice_from_text(text), &ledger), ERR_OK);
    free(text);
}

Test(config_ledger, totals_of_processes_add_up_once)
{
    cr_assert_eq(lose(1, 5), 5);
    cr_assert_eq(lose(1, 5), 5);
    now_s += 60;
    cr_assert_eq(lose(1, 8), 8);
    cr_assert_eq(lose(1, 7), 8, "a late report is no new loss");
    restart();
    cr_assert_eq(lose(2, 0), 8);
    cr_assert_eq(lose(2, 2), 10);
    report("press", 1, 9, 0);
    report("press", 1, 8, 0);
    cr_assert_eq(update(), 11);
    cr_assert_eq(json_array_size(list), 1);
    cr_assert_eq(problem_integer(json_array_get(list, 0), "since_unix_s"), START_S);
}

Test(config_ledger, a_loss_after_an_acknowledgment_begins_anew)
{
    cr_assert_eq(lose(1, 5), 5);
    cr_assert_eq(acknowledge(false), ERR_OK);
    restart();
    cr_assert_eq(lose(1, 5), 0);
    cr_assert_eq(json_array_size(list), 0);
    now_s += 60;
    cr_assert_eq(lose(1, 6), 1);
    cr_assert_eq(problem_integer(json_array_get(list, 0), "since_unix_s"), now_s);
}

Test(config_ledger, a_counter_of_the_site_may_begin_again)
{
    cr_assert_eq(lose(0, 5), 5);
    cr_assert_eq(acknowledge(false), ERR_OK);
    cr_assert_eq(lose(0, 0), 0);
    cr_assert_eq(lose(0, 5), 0);
    cr_assert_eq(lose(0, 2), 2);
    cr_assert_eq(lose(0, 2), 2);
}

Test(config_ledger, a_loss_stays_until_it_is_acknowledged_and_does_not_return)
{
    char id[PROBLEM_ID_DIGITS + 1];

    cr_assert_eq(lose(1, 5), 5);
    (void)snprintf(id, sizeof id, "%s", problem_string(json_array_get(list, 0), "id"));
    for (int week = 0; week < 5; week++) {
        now_s += WEEK_S;
        cr_assert_eq(lose(2, 0), 5);
    }
    cr_assert_eq(lose(1, 5), 5);
    cr_assert_eq(config_ledger_acknowledge(ledger, findings, id, false), ERR_OK);
    for (int week = 0; week < 5; week++) {
        now_s += WEEK_S;
        cr_assert_eq(lose(1, 5), 0);
    }
    now_s += 2 * (int64_t)WEEK_S + 1;
    cr_assert_eq(lose(2, 0), 0);
    cr_assert_eq(json_object_size(json_object_get(ledger, "losses")), 0);
}

Test(config_ledger, an_acknowledgment_ends_when_the_problem_grows_or_stays_away)
{
    cr_assert_eq(fail(2), 2);
    cr_assert_eq(acknowledge(false), ERR_OK);
    restart();
    cr_assert_eq(fail(2), 0);
    cr_assert(problem_flag(json_array_get(list, 0), "acknowledged"));
    cr_assert_eq(fail(3), 3);
    for (int gap = 0; gap < 3; gap++) {
        cr_assert_eq(fail(0), 0);
        now_s += LEDGER_ABSENT_S - 1;
        cr_assert_eq(fail(0), 0);
        cr_assert_eq(fail(1), 0);
    }
    cr_assert_eq(acknowledge(true), ERR_OK);
    cr_assert_eq(fail(1), 1);
    cr_assert_eq(acknowledge(false), ERR_OK);
    cr_assert_eq(fail(0), 0);
    now_s += LEDGER_ABSENT_S;
    cr_assert_eq(fail(0), 0);
    cr_assert_eq(fail(1), 1);
    cr_assert_eq(config_ledger_acknowledge(ledger, findings, "00000000", false), ERR_NOT_FOUND);
}

Test(config_ledger, a_cause_stays_the_same_while_its_details_change)
{
    static const char *const causes[][2] = {
        {"no connection to opc.tcp://a (BadTimeout)", "no connection: cannot resolve a"},
        {"it has made no progress for 59 s", "it has made no progress for 10 min"},
        {"1 window since 2027-01-02T03:04:05Z", "12 windows since 2027-11-12T13:14:15.5Z"},
        {"topic \"a b\" is refused (BadX)", "topic \"c\" is refused (BadY, and a text that is cu"},
        {"HTTP status 401; check the token", "HTTP status 403; check the token"},
        {"HTTP status 404; check path", "HTTP status 404; check path"},
    };

    for (size_t i = 0; i < sizeof causes / sizeof *causes; i++) {
        cr_assert_eq(fail_with(causes[i][0]), 1, "%s", causes[i][0]);
        cr_assert_eq(acknowledge(false), ERR_OK);
        restart();
        cr_assert_eq(fail_with(causes[i][1]), 0, "%s", causes[i][1]);
    }
}

Test(config_ledger, an_acknowledged_cause_hides_no_other_and_expires_beside_it)
{
    cr_assert_eq(fail_with("no connection"), 1);
    cr_assert_eq(acknowledge(false), ERR_OK);
    report_cause("the login is denied");
    cr_assert_eq(update(), 1);
    cr_assert_eq(json_array_size(list), 1);
    cr_assert_str_eq(problem_string(json_array_get(list, 0), "cause"), "the login is denied");
    cr_assert_eq(fail_with("the login is denied"), 1);
    now_s += LEDGER_ABSENT_S;
    cr_assert_eq(fail_with("the login is denied"), 1);
    cr_assert_eq(fail_with("no connection"), 1);
}

Test(config_ledger, an_acknowledged_outage_covers_its_own_gap_alone)
{
    cr_assert_eq(fail_with("no connection"), 1);
    cr_assert_eq(acknowledge(false), ERR_OK);
    cr_assert_eq(lose_in_outage("press", 1), 0);
    restart();
    cr_assert_eq(lose_in_outage("oven", 1), 1);
    cr_assert_eq(acknowledge(false), ERR_OK);
    cr_assert_eq(lose(1, 3), 3);
    cr_assert_eq(acknowledge(false), ERR_OK);
    now_s += LEDGER_ABSENT_S;
    cr_assert_eq(lose_in_outage("press", 1), 0);
    cr_assert_eq(fail_with("the login is denied"), 1);
    cr_assert_eq(acknowledge(false), ERR_OK);
    cr_assert_eq(lose_in_outage("press", 2), 1);
}

Test(config_ledger, an_acknowledgment_without_a_cause_holds_and_adopts_an_outage)
{
    cr_assert_eq(fail_with("cannot connect to it"), 1);
    json_object_set_new(json_object_get(ledger, "acknowledged"),
                        problem_string(json_array_get(list, 0), "id"),
                        json_pack("{s:i}", "count", 1));
    restart();
    cr_assert_eq(fail_with("cannot connect to it"), 0);
    cr_assert_eq(fail_with("no connection to it"), 0);
    cr_assert_eq(lose_in_outage("press", 1), 0);
    cr_assert_eq(fail_with("the login is denied"), 1);
}

Test(config_ledger, a_steady_loss_is_stored_only_when_it_has_doubled)
{
    json_t *saved = config_ledger_new();
    int stores = 0;

    for (uint64_t total = 1; total <= 1000; total++) {
        cr_assert_eq(lose(1, total), (int64_t)total);
        if (!config_ledger_is_urgent(ledger, saved))
            continue;
        cr_assert(stores > 0 || total == 1);
        stores++;
        json_decref(saved);
        saved = json_deep_copy(ledger);
    }
    cr_assert_eq(stores, 9);
    json_decref(saved);
}

Test(config_ledger, it_stays_bounded_and_hides_no_loss)
{
    const json_t *losses = json_object_get(ledger, "losses");
    char name[16];

    for (uint64_t process = 1; process <= 100; process++)
        cr_assert_eq(lose(process, 1), (int64_t)process);
    cr_assert_leq(
        json_object_size(json_object_get(
            json_object_get(losses, problem_string(json_array_get(list, 0), "id")), "seen")),
        8);
    for (int flow = 0; flow < LEDGER_ENTRIES_MAX + 10; flow++) {
        (void)snprintf(name, sizeof name, "%d", flow);
        report(name, 1, 1, 0);
    }
    cr_assert_gt(update(), 0);
    cr_assert_eq(json_object_size(losses), LEDGER_ENTRIES_MAX);
    cr_assert_eq(json_array_size(list), LEDGER_ENTRIES_MAX + 11);
}

Test(config_ledger, version_1_is_read_and_others_are_refused)
{
    json_t *golden = json_load_file(GOLDEN_DIR "/problems_v1.json", 0, NULL), *other = NULL;
    const json_t *loss;

    json_decref(ledger);
    ledger = golden;
    restart();
    now_s += 100;
    cr_assert_eq(update(), 7);
    loss = problem_find(list, "0a1b2c3d");
    cr_assert_str_eq(problem_string(loss, "subject"), "opcua press");
    cr_assert_eq(problem_integer(loss, "since_unix_s"), START_S);
    cr_assert_eq(json_object_size(json_object_get(ledger, "acknowledged")), 2);
    cr_assert_eq(config_ledger_get(slice_from_text("{\"version\":2}"), &other), ERR_VERSION);
    cr_assert_eq(config_ledger_get(slice_from_text("{\"version\":1}"), &other), ERR_CORRUPT);
}
