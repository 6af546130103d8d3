/*
 * When a broker's backlog counts as delivered.
 */
#include "node/write/mqtt/mqtt_backlog.h"

#include <criterion/criterion.h>

static struct mqtt_backlog backlog;
static struct mqtt_backlog_counts counts;
static uint64_t now_ms = 1000;

/* Returns whether a backlog may remain after these rounds. */
static bool run(uint32_t rounds, uint64_t arriving, bool is_storing)
{
    for (uint32_t i = 0; i < rounds; i++) {
        backlog.awaits_pong = false;
        counts.arrived += arriving;
        counts.acknowledged = is_storing ? counts.arrived : counts.acknowledged;
        now_ms += 100;
        cr_assert_eq(mqtt_backlog_tick(&backlog, counts, now_ms), backlog.may_remain);
    }
    return backlog.may_remain;
}

Test(mqtt_backlog, it_ends_after_calm_rounds_in_a_row)
{
    mqtt_backlog_suspect(&backlog, 60000, now_ms);
    cr_assert(run(MQTT_BACKLOG_CALM_ROUNDS, 0, true));
    cr_assert(run(100, 20, true), "that is the window of mosquitto");
    cr_assert(run(MQTT_BACKLOG_CALM_ROUNDS - 1, MQTT_BACKLOG_FEW, true));
    cr_assert(!run(1, MQTT_BACKLOG_FEW, true));
}

Test(mqtt_backlog, a_round_lasts_until_the_broker_responds)
{
    mqtt_backlog_suspect(&backlog, 1000, now_ms);
    cr_assert(run(1, 0, true));
    for (uint32_t i = 0; i < 50; i++)
        cr_assert(!mqtt_backlog_tick(&backlog, counts, now_ms += 100) && backlog.may_remain);
}

Test(mqtt_backlog, a_busy_broker_has_caught_up_when_its_rate_falls)
{
    mqtt_backlog_suspect(&backlog, 60000, now_ms);
    cr_assert(run(50, 8000, true) && run(MQTT_BACKLOG_SLOW_ROUNDS - 1, 500, true));
    cr_assert(!run(1, 500, true));
}

Test(mqtt_backlog, patience_ends_only_while_messages_are_stored)
{
    mqtt_backlog_suspect(&backlog, 3000, now_ms);
    mqtt_backlog_suspect(&backlog, 1000, now_ms);
    cr_assert(run(25, 500, true) && run(1, 500, false) && run(50, 0, false));
    cr_assert(!run(1, 500, true));
}
