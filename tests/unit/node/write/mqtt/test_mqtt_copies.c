/*
 * How equal messages are counted.
 */
#include "node/write/mqtt/mqtt_copies.h"

#include <criterion/criterion.h>

enum { START_MS = 10000 };

static struct mqtt_copies copies;

static struct mqtt_publish message(const char *payload)
{
    return (struct mqtt_publish){.topic = {"t", 1}, .payload = slice_from_text(payload)};
}

static uint32_t note(const char *payload, uint64_t now_ms)
{
    struct mqtt_publish publish = message(payload);

    return mqtt_copies_note(&copies, &publish, now_ms);
}

Test(mqtt_copies, equal_messages_count_while_they_follow_each_other_closely)
{
    cr_assert_eq(note("pulse", START_MS), 1);
    cr_assert_eq(note("other", START_MS), 1);
    cr_assert_eq(note("pulse", START_MS + MQTT_COPIES_RECENT_MS), 2);
    cr_assert_eq(note("other", START_MS + MQTT_COPIES_RECENT_MS + 1), 1);
}
