#include <criterion/criterion.h>

#include "node/write/mqtt/mqtt_stall.h"

static const struct sparkplug_stall stall = {{"plant", 5}, {"tank\n", 5}, .since_ms = 1000};

Test(mqtt_stall, an_edge_node_has_time_to_respond_if_it_gets_a_request)
{
    struct sparkplug_stall large = stall;
    struct mqtt_stalls stalls = {0};

    large.is_too_large = true;
    mqtt_stall_add(&stalls, "hall", MQTT_STALL_BROKER, &stall, 999 + MQTT_STALL_GRACE_MS);
    cr_assert_eq(stalls.count, 0);
    mqtt_stall_add(&stalls, "hall", MQTT_STALL_BROKER, &stall, 1000 + MQTT_STALL_GRACE_MS);
    mqtt_stall_add(&stalls, "hall", MQTT_STALL_NO_REBIRTH, &stall, 1000);
    mqtt_stall_add(&stalls, "hall", MQTT_STALL_PORT, &large, 1000);
    cr_assert_eq(stalls.count, 3);
    cr_assert_str_eq(stalls.listed[0].node, "tank\\x0a");
    cr_assert_not_null(strstr(stalls.listed[0].problem, "publish to its NCMD topic"));
    cr_assert_not_null(strstr(stalls.listed[1].problem, "rebirth: true"));
    cr_assert_not_null(strstr(stalls.listed[2].problem, "too large"));
}

Test(mqtt_stall, the_remedies_for_gaps_include_the_rule)
{
    struct sparkplug_stall gap = stall, relapse = stall;
    struct mqtt_stalls stalls = {0};

    gap.has_gap = relapse.has_relapses = true;
    mqtt_stall_add(&stalls, "hall", MQTT_STALL_BROKER, &gap, 1000 + MQTT_STALL_GRACE_MS);
    mqtt_stall_add(&stalls, "hall", MQTT_STALL_PORT, &gap, 1000 + MQTT_STALL_GRACE_MS);
    mqtt_stall_add(&stalls, "hall", MQTT_STALL_NO_REBIRTH, &gap, 1000);
    mqtt_stall_add(&stalls, "hall", MQTT_STALL_BROKER, &relapse, 1000);
    cr_assert_eq(stalls.count, 4);
    cr_assert_not_null(strstr(stalls.listed[0].problem, "allow the site to publish"));
    for (uint32_t i = 0; i < stalls.count; i++)
        cr_assert_not_null(strstr(stalls.listed[i].problem, "disable: [sequence]"));
}

Test(mqtt_stall, the_reports_of_all_connections_are_added_up)
{
    bool first = false, second = false;
    struct mqtt_stalls stalls = {0}, all;

    mqtt_stall_add(&stalls, "first", MQTT_STALL_NO_REBIRTH, &stall, 1000);
    mqtt_stall_publish(&first, &stalls);
    mqtt_stall_publish(&first, &stalls);
    stalls.count = 0;
    for (int i = 0; i < 100; i++)
        mqtt_stall_add(&stalls, "second", MQTT_STALL_NO_REBIRTH, &stall, 1000);
    mqtt_stall_publish(&second, &stalls);
    mqtt_stall_list(&all);
    cr_assert_eq(all.count, 101);

    mqtt_stall_publish(&second, &(struct mqtt_stalls){0});
    mqtt_stall_list(&all);
    cr_assert(all.count == 1 && strcmp(all.listed[0].source, "first") == 0);
    mqtt_stall_publish(&first, NULL);
    mqtt_stall_list(&all);
    cr_assert(all.count == 0 && !first && !second);
}
