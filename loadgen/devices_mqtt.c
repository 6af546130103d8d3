/*
 * Devices that publish rows with MQTT 3.1.1 and QoS 1. That version has no limit on the messages in
 * flight, so any server can be loaded the same way. It cannot report a rejected message either:
 * --verify finds one as a lost row.
 */
#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "client/common/formats/mqtt_packet.h"
#include "loadgen/devices.h"

enum { IDS = UINT16_MAX }; /* Packet identifiers are 1 to IDS. */
enum { PUBACK_SIZE = 4, PUBLISH_EXTRA = 7, FLAG_QOS_1 = 2, FLAG_DUPLICATE = 8 };

static_assert(2 * PLAN_MQTT_IN_FLIGHT_MAX <= IDS, "the numbers of a flight have different ids");

static enum err begin_handshake(struct devices *devices, struct device *device)
{
    const char *token = devices_token(devices, device);
    struct mqtt_connect connect = {
        .version = MQTT_V311, .clean_start = true, .keep_alive_s = UINT16_MAX};
    char id[48];

    (void)snprintf(id, sizeof id, "load%dw%ud%u", (int)getpid(), devices->writer->number,
                   (unsigned)(device - devices->all));
    connect.client_id = slice_from_text(id);
    if (token != NULL) {
        connect.user = slice_from_text("millrace-loadgen");
        connect.password = slice_from_text(token);
    }
    bytes_clear(&devices->out);
    mqtt_packet_put_connect(&devices->out, &connect);
    return channel_send(&device->channel, &devices->out);
}

static uint16_t id_of(uint64_t number)
{
    return (uint16_t)(number % IDS + 1);
}

static void put(struct devices *devices, uint64_t row, uint64_t number, bool is_resent)
{
    struct mqtt_publish publish = {
        .topic = slice_from_text("load"), .id = id_of(number), .qos = 1, .duplicate = is_resent};
    struct bytes *text = &devices->text;

    bytes_clear(text);
    workload_scribe_put(&devices->scribe, row, text);
    devices->out.failed |= text->failed;
    if (text->failed)
        return;
    publish.payload = (struct slice){(const char *)text->data, text->size};
    if (devices->run->workload.as_json) {
        const char *space = memchr(text->data, ' ', text->size);

        publish.topic =
            (struct slice){publish.payload.data, (size_t)(space - publish.payload.data)};
        publish.payload = (struct slice){space + 1, text->size - publish.topic.size - 1};
    }
    mqtt_packet_put_publish(&devices->out, MQTT_V311, &publish);
}

/* This formats the packet in place, since copying it through mqtt_packet_put_publish() takes a
 * third of the generator's CPU time. */
static void put_independent(struct devices *devices, uint64_t row, uint64_t number, bool is_resent)
{
    char *packet = (char *)bytes_add(&devices->out, PUBLISH_EXTRA + WORKLOAD_MESSAGE_MAX);
    uint16_t id = htons(id_of(number));
    char *body, *at;
    size_t size;

    static_assert(PUBLISH_EXTRA + WORKLOAD_MESSAGE_MAX < 1 << 14, "a size takes at most two bytes");
    if (packet == NULL)
        return;
    body = packet + 2;
    at = workload_scribe_topic(&devices->scribe, row, body + 2);
    body[0] = 0;
    body[1] = (char)(at - body - 2);
    at = workload_scribe_json(&devices->scribe, row, mempcpy(at, &id, sizeof id));
    size = (size_t)(at - body);
    packet[0] = (char)(MQTT_PUBLISH << 4 | FLAG_QOS_1 | (is_resent ? FLAG_DUPLICATE : 0));
    packet[1] = (char)size;
    if (size >= 0x80) {
        memmove(body + 1, body, size);
        packet[1] = (char)(size | 0x80);
        packet[2] = (char)(size >> 7);
        at++;
    }
    devices->out.size = (size_t)(at - (char *)devices->out.data);
}

static enum err take_connack(struct devices *devices, struct device *device,
                             const struct mqtt_packet *packet)
{
    struct mqtt_connack connack;
    enum err err = mqtt_packet_get_connack(packet, MQTT_V311, &connack);

    if (err != ERR_OK)
        return err;
    if (connack.reason == MQTT_SUCCESS) {
        devices_ready(devices, device);
        return ERR_OK;
    }
    err = err_set(connack.reason == MQTT_UNAVAILABLE ? ERR_UNAVAILABLE : ERR_DENIED,
                  "the connection was rejected: %s", mqtt_packet_reason_name(connack.reason));
    if (err == ERR_DENIED && !devices->writer->begun) {
        devices->refused = true;
        run_error(devices->writer, MILLRACE_DENIED, err_detail());
    }
    return err;
}

/* Count the PUBACKs at the start of `bytes` that acknowledge the messages from `number` on. */
static uint32_t count_pubacks(struct slice bytes, uint64_t number)
{
    const uint8_t *at = (const uint8_t *)bytes.data;
    uint32_t count = 0;

    while (count < bytes.size / PUBACK_SIZE && at[0] == MQTT_PUBACK << 4 && at[1] == 2 &&
           (at[2] << 8 | at[3]) == id_of(number + count)) {
        at += PUBACK_SIZE;
        count++;
    }
    return count;
}

/* Take a PUBACK and those that continue it, which are most of a busy connection's input. */
static enum err take_pubacks(struct devices *devices, struct device *device,
                             const struct mqtt_packet *packet, struct slice bytes, size_t *ret_size)
{
    struct slice rest = {bytes.data + packet->size, bytes.size - packet->size};
    uint64_t first = device->flight.oldest;
    struct mqtt_ack ack;
    enum err err = mqtt_packet_get_ack(packet, MQTT_V311, &ack);
    uint32_t more;

    if (err != ERR_OK)
        return err;
    first += (ack.id - 1u + IDS - first % IDS) % IDS;
    more = count_pubacks(rest, first + 1);
    *ret_size = packet->size + (size_t)more * PUBACK_SIZE;
    return devices_stored(devices, device, first, 1 + more);
}

static enum err take(struct devices *devices, struct device *device, struct slice bytes,
                     size_t *ret_size)
{
    struct mqtt_packet packet = {0};
    enum err err = mqtt_packet_next((const uint8_t *)bytes.data, bytes.size, &packet);

    if (packet.size > RESPONSE_MAX)
        return err_set(ERR_TOO_LARGE, "unexpected packet of %u bytes", packet.size);
    if (err != ERR_OK)
        return err;
    *ret_size = packet.size;
    if (packet.type == MQTT_CONNACK && device->state == HANDSHAKE)
        return take_connack(devices, device, &packet);
    if (packet.type == MQTT_PUBACK)
        return take_pubacks(devices, device, &packet, bytes, ret_size);
    return err_set(ERR_INVALID, "unexpected %s packet", mqtt_packet_type_name(packet.type));
}

const struct devices_protocol devices_mqtt = {
    .begin_handshake = begin_handshake, .put = put, .take = take};
const struct devices_protocol devices_mqtt_independent = {
    .begin_handshake = begin_handshake, .put = put_independent, .take = take};
