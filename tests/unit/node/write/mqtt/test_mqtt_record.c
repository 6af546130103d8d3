/*
 * The stored record of a session, and how often it is written.
 */
#include "node/write/mqtt/mqtt_record.h"

#include <criterion/criterion.h>
#include <stdlib.h>

#include "storage/disk/file.h"

enum { DAY_S = 86400 };

static struct mqtt_held held;
static struct mqtt_record_contact contact;

Test(mqtt_record, version_1_is_read_and_written)
{
    struct bytes out = {0};
    uint8_t *golden;
    size_t size;

    cr_assert_eq(disk_read_all(disk_system(), GOLDEN_DIR "/broker_v1.json", 4096, &golden, &size),
                 ERR_OK);
    cr_assert_eq(mqtt_record_get((struct slice){(char *)golden, size}, &held, &contact), ERR_OK);
    cr_assert(contact.heard_s == 1798761600 && contact.is_connected);
    cr_assert(!held.may_have_others && held.filters.count == 2);
    cr_assert_str_eq(held.filters.texts[1], "yard/+/gate");
    mqtt_record_put(&held, contact, &out);
    cr_assert(slice_equal(bytes_text(&out), (struct slice){(char *)golden, size - 1}));
    bytes_fini(&out);
    free(golden);
}

Test(mqtt_record, the_topics_and_the_losses_are_kept)
{
    struct bytes out = {0};

    cr_assert(mqtt_filters_add(&held.topics, "plant/#"));
    mqtt_record_put(&held, (struct mqtt_record_contact){.lost = {5, 9}}, &out);
    held.topics.count = 0;
    cr_assert_eq(mqtt_record_get(bytes_text(&out), &held, &contact), ERR_OK);
    cr_assert(mqtt_filters_has(&held.topics, "plant/#") && held.filters.count == 0);
    cr_assert(contact.lost.from_s == 5 && contact.lost.until_s == 9);
    bytes_fini(&out);
}

#define RECORD(heard, filters)                                                                    \
    "{\"version\":1,\"heard_s\":" heard ",\"connected\":true,\"incomplete\":true,\"sweep\":true," \
    "\"filters\":" filters "}"

Test(mqtt_record, an_invalid_or_later_one_is_refused)
{
    static const char *const invalid[] = {"",
                                          "{\"version\":1}",
                                          RECORD("-1", "[]"),
                                          RECORD("1", "1"),
                                          RECORD("1", "[1]"),
                                          RECORD("1", "[],\"topics\":1"),
                                          RECORD("1", "[],\"lost_s\":[1,-1]"),
                                          RECORD("1", "[\"a#\"]")};

    cr_assert_eq(mqtt_record_get(slice_from_text(RECORD("1", "[]")), &held, &contact), ERR_OK);
    for (size_t i = 0; i < sizeof invalid / sizeof *invalid; i++)
        cr_expect_eq(mqtt_record_get(slice_from_text(invalid[i]), &held, &contact), ERR_CORRUPT);
    cr_assert_eq(mqtt_record_get(slice_from_text("{\"version\":2}"), &held, &contact), ERR_VERSION);
}

/* The broker changes its state every `period_s`. */
static uint32_t writes_in_a_day(uint64_t period_s, bool has_messages)
{
    struct mqtt_record record = {.exists = true, .stored.is_connected = true};
    uint32_t count = 0;

    for (uint64_t s = 1; s <= DAY_S; s++) {
        contact.is_connected = s / period_s % 2 == 0;
        if (!mqtt_record_is_due(&record, contact.is_connected, has_messages, s * 1000))
            continue;
        mqtt_record_write(&record, &held, contact, s * 1000);
        count++;
    }
    mqtt_record_fini(&record);
    return count;
}

Test(mqtt_record, writes_are_rare_even_if_the_broker_comes_and_goes)
{
    cr_expect_eq(writes_in_a_day(2 * DAY_S, false), 1);
    cr_expect_eq(writes_in_a_day(2 * DAY_S, true), 96);
    cr_expect_eq(writes_in_a_day(DAY_S / 3 + 1, false), 2);
    cr_expect_leq(writes_in_a_day(10, true), 96 + MQTT_RECORD_BURST + 1);
}
