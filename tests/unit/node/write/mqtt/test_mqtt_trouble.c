#include <criterion/criterion.h>

#include "node/write/mqtt/mqtt_trouble.h"

static struct mqtt_trouble all[MQTT_TROUBLE_BLOCKED_MAX];

Test(mqtt_trouble, a_route_is_blocked_until_it_commits)
{
    cr_assert_not(mqtt_trouble_is_blocked());
    mqtt_trouble_block(1, "a", err_set(ERR_DENIED, "first"), 10);
    mqtt_trouble_block(2, "b", err_set(ERR_DENIED, "other"), 11);
    mqtt_trouble_block(1, "a\n", err_set(ERR_DENIED, "again"), 12);
    cr_assert_eq(mqtt_trouble_blocked(13, all), 2);
    cr_assert_str_eq(all[1].cause, "again");
    cr_assert_str_eq(all[1].source, "a\\x0a");
    mqtt_trouble_unblock(1);
    cr_assert(mqtt_trouble_blocked(15, all) == 1 && all[0].route == 2);
    mqtt_trouble_unblock(2);
    cr_assert_not(mqtt_trouble_is_blocked());
}

Test(mqtt_trouble, a_route_that_nobody_tries_is_forgotten)
{
    mqtt_trouble_block(1, "a", err_set(ERR_NOT_FOUND, "dropped"), 10);
    mqtt_trouble_block(2, "b", err_set(ERR_UNAVAILABLE, "no leader"), 10);
    cr_assert_eq(mqtt_trouble_blocked(9 + MQTT_TROUBLE_TRANSIENT_MS, all), 2);
    cr_assert_eq(mqtt_trouble_blocked(9 + MQTT_TROUBLE_LASTING_MS, all), 1);
    cr_assert_eq(mqtt_trouble_blocked(10 + MQTT_TROUBLE_LASTING_MS, all), 0);
}

Test(mqtt_trouble, only_the_latest_routes_are_remembered)
{
    for (uint64_t route = 0; route < 100; route++)
        mqtt_trouble_block(route, "a", err_set(ERR_DENIED, "denied"), 10);
    cr_assert_eq(mqtt_trouble_blocked(10, all), MQTT_TROUBLE_BLOCKED_MAX);
    cr_assert_eq(all[0].route, 100 - MQTT_TROUBLE_BLOCKED_MAX);
}
