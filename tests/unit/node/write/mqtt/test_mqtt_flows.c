/*
 * When a broker or the port counts as stopped.
 */
#include "node/write/mqtt/mqtt_flows.h"

#include <criterion/criterion.h>

#include "node/write/mqtt/mqtt_trouble.h"

static struct flow flow;

static bool has_stopped(struct mqtt_subscriber_status status, bool has_other_leader,
                        uint64_t now_ms)
{
    flow_init(&flow, FLOW_BROKER, "plant", "hall");
    mqtt_flows_broker(&status, has_other_leader, now_ms, &flow);
    return flow_has_stopped(&flow);
}

Test(mqtt_flows, a_broker_has_time_to_connect_and_stops_within_half_a_minute)
{
    struct mqtt_subscriber_status status = {
        .is_active = true, .proven_ms = 1000, .problem = "connection refused", .problem_ms = 1100};

    cr_expect(!has_stopped(status, false, 21000));
    cr_expect(has_stopped(status, false, 29000));
    cr_expect_str_eq(flow.cause, "connection refused");
    status.is_subscribed = true;
    cr_expect(has_stopped(status, false, 29000), "a silent connection proves nothing");
    status.proven_ms = 24000;
    cr_expect(!has_stopped(status, false, 29000) && flow.cause[0] == '\0');
}

Test(mqtt_flows, a_node_stands_by_only_for_a_known_leader)
{
    struct mqtt_subscriber_status status = {.led_ms = 100000};

    cr_expect(!has_stopped(status, true, 200000) && flow.state == FLOW_STANDBY);
    cr_expect(!has_stopped(status, false, 110000), "an election is no problem");
    cr_expect(has_stopped(status, false, 130000));
}

Test(mqtt_flows, a_handover_does_not_hide_an_unreachable_broker)
{
    struct mqtt_subscriber_status status = {
        .proven_ms = 1000, .problem_ms = 26000, .left_ms = 31000, .led_ms = 31000};

    cr_expect(has_stopped(status, true, 31000 + MQTT_FLOWS_PATIENCE_MS + 1));
    cr_expect(!has_stopped(status, true, 61000));
    status.proven_ms = 30000;
    cr_expect(!has_stopped(status, true, 57000), "it had the broker when it handed over");
}

Test(mqtt_flows, a_node_that_resumes_without_the_lead_stands_by)
{
    struct mqtt_subscriber_status status = {
        .proven_ms = 300000, .left_ms = 332000, .led_ms = 332000};

    cr_expect(!has_stopped(status, true, 333000) && flow.state == FLOW_STANDBY);
    cr_expect(!has_stopped(status, false, 333000), "it has yet to learn of its successor");
    status.problem_ms = 1000;
    cr_expect(!has_stopped(status, true, 333000), "that failure was repaired");
    status.problem_ms = 301000;
    cr_expect(!has_stopped(status, true, 333000), "it has not looked since that failure");
}

Test(mqtt_flows, a_failure_before_the_last_success_is_no_cause)
{
    struct mqtt_subscriber_status status = {
        .is_active = true, .proven_ms = 300000, .problem = "refused", .problem_ms = 1000};

    cr_expect(has_stopped(status, false, 330000));
    cr_expect_str_eq(flow.cause, "the site is not subscribed");
}

static void take_blocked(void *ctx, const struct flow *each)
{
    (void)ctx;
    if (strcmp(each->part, "blocked clients") == 0)
        flow = *each;
}

Test(mqtt_flows, a_blocked_client_that_stays_away_becomes_a_warning)
{
    static _Atomic uint64_t leaders[META_GROUP + 1];
    static struct node node = {.leaders = leaders};
    static struct worker worker = {.node = &node};
    uint64_t now_ms = worker_now_ms();

    node.options.mqtt.port = 1883;
    mqtt_trouble_block(1, "gone", err_set(ERR_NOT_FOUND, "dropped"), now_ms - 50000);
    mqtt_flows(&worker, take_blocked, NULL);
    cr_expect(!flow_has_stopped(&flow) && strstr(flow.warning, "\"gone\"") != NULL);
    mqtt_trouble_block(2, "here", err_set(ERR_DENIED, "denied"), now_ms);
    mqtt_flows(&worker, take_blocked, NULL);
    cr_expect(flow_has_stopped(&flow) && flow.failing == 1 && flow.warning[0] == '\0');
    cr_expect(strstr(flow.cause, "\"here\"") != NULL);
}
