/*
 * When a broker counts as stopped.
 */
#include "node/write/mqtt/mqtt_flows.h"

#include <criterion/criterion.h>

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
        .is_active = true, .proven_ms = 1000, .problem = "connection refused"};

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
    struct mqtt_subscriber_status status = {.proven_ms = 1000, .left_ms = 31000, .led_ms = 31000};

    cr_expect(has_stopped(status, true, 31000 + MQTT_FLOWS_PATIENCE_MS + 1));
    cr_expect(!has_stopped(status, true, 61000));
    status.proven_ms = 30000;
    cr_expect(!has_stopped(status, true, 57000), "it had the broker when it handed over");
}
