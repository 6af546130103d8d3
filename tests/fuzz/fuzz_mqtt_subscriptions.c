/*
 * A stored record of a session, and after a line end the packets of its broker. Whatever those are,
 * the record that results can be read again.
 */
#include "node/write/mqtt/mqtt_record.h"
#include "storage/base/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct options_broker options = {.topic_count = 3,
                                                  .topics = {"plant/+/temp", "plant/oven/#", "y"}};
    static struct mqtt_subscriptions all = {.options = &options};
    const uint8_t *line_end = size > 0 ? memchr(data, '\n', size) : NULL;
    size_t at = line_end != NULL ? (size_t)(line_end - data) + 1 : size;
    struct mqtt_record_contact contact;
    struct mqtt_packet packet;
    struct bytes out = {0};
    uint64_t now_ms = 1;

    if (mqtt_record_get((struct slice){(const char *)data, at}, &all.held, &contact) != ERR_OK)
        return 0;
    mqtt_subscriptions_begin(&all, MQTT_V5, contact.is_connected, now_ms);
    for (; mqtt_packet_next(data + at, size - at, &packet) == ERR_OK; at += packet.size) {
        struct mqtt_publish publish;

        all.awaits_save = false;
        mqtt_subscriptions_step(&all, now_ms += 100, &out);
        bytes_clear(&out);
        if (packet.type == MQTT_SUBACK || packet.type == MQTT_UNSUBACK) {
            if (mqtt_subscriptions_take_ack(&all, &packet) == ERR_INVALID)
                break;
        } else if (packet.type == MQTT_PINGRESP) {
            if (mqtt_subscriptions_take_pong(&all, 0) != ERR_OK)
                break;
        } else if (packet.type != MQTT_PUBLISH) {
            mqtt_subscriptions_replan(&all);
        } else if (mqtt_packet_get_publish(&packet, MQTT_V5, &publish) == ERR_OK) {
            (void)mqtt_subscriptions_wants(&all, &publish);
        }
    }
    mqtt_record_put(&all.held, contact, &out);
    CHECK(mqtt_record_get(bytes_text(&out), &all.held, &contact) == ERR_OK);
    bytes_fini(&out);
    return 0;
}
