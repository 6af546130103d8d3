/*
 * When an equal message counts as a copy, and that it is stored in every other case.
 */
#include "node/write/mqtt/mqtt_copies.h"

#include <criterion/criterion.h>
#include <stdio.h>

enum { START_MS = 10000 };

static struct mqtt_copies copies;

static struct mqtt_publish message(const char *payload)
{
    return (struct mqtt_publish){.topic = {"t", 1}, .payload = slice_from_text(payload)};
}

static bool is_copy(const char *payload, uint32_t count)
{
    struct mqtt_publish publish = message(payload);

    return mqtt_copies_is_copy(&copies, &publish, count);
}

static uint32_t note(const char *payload, uint64_t now_ms)
{
    struct mqtt_publish publish = message(payload);

    return mqtt_copies_note(&copies, &publish, now_ms);
}

Test(mqtt_copies, no_more_are_dropped_than_the_filters_explain)
{
    mqtt_copies_begin(&copies, START_MS);
    cr_assert(!is_copy("a", 0) && !is_copy("a", 0));
    cr_assert(!is_copy("b", 2) && is_copy("b", 0) && is_copy("b", 0) && !is_copy("b", 0));
}

Test(mqtt_copies, one_that_never_came_is_not_awaited_in_the_next_change)
{
    mqtt_copies_begin(&copies, START_MS);
    cr_assert(!is_copy("a", 1));
    mqtt_copies_settle(&copies, START_MS);
    mqtt_copies_settle(&copies, START_MS + MQTT_COPIES_LATE_MS - 1);
    cr_assert(mqtt_copies_are_expected(&copies));
    mqtt_copies_settle(&copies, START_MS + MQTT_COPIES_LATE_MS);
    cr_assert(!mqtt_copies_are_expected(&copies));
    mqtt_copies_begin(&copies, START_MS + MQTT_COPIES_LATE_MS);
    cr_assert(!is_copy("a", 0));
}

Test(mqtt_copies, a_payload_from_just_before_the_change_is_always_stored)
{
    cr_assert_eq(note("old", START_MS - MQTT_COPIES_RECENT_MS - 1), 1);
    cr_assert_eq(note("pulse", START_MS - MQTT_COPIES_RECENT_MS), 1);
    cr_assert_eq(note("pulse", START_MS - MQTT_COPIES_RECENT_MS), 2);
    mqtt_copies_begin(&copies, START_MS);
    cr_assert(!is_copy("pulse", 1) && !is_copy("pulse", 1));
    cr_assert(!is_copy("old", 1) && is_copy("old", 1));
}

Test(mqtt_copies, a_full_table_drops_no_other_message)
{
    char payload[16];

    mqtt_copies_begin(&copies, START_MS);
    for (int i = 0; i < 4 * MQTT_COPIES_SLOTS; i++) {
        (void)snprintf(payload, sizeof payload, "%d", i);
        if (is_copy(payload, 1))
            cr_assert_fail("%s", payload);
    }
}
