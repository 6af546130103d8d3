/*
 * Devices that publish rows with MQTT 3.1.1 and QoS 1. That version has no limit on the messages in
 * flight, so any server can be loaded the same way. It cannot report a rejected message either:
 * --verify finds one as a lost row.
 */
#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "client/common/formats/mqtt_load.h"
#include "client/common/formats/mqtt_packet.h"
#include "loadgen/devices.h"

#define LINES_TOPIC "load"

enum { IDS = UINT16_MAX }; /* Packet identifiers are 1 to IDS. */
enum { PUBACK_SIZE = 4, FLAG_QOS_1 = 2, FLAG_DUPLICATE = 8 };
/* The fixed header, the size of the topic, the packet identifier, and the topic of a line. */
enum { PUBLISH_EXTRA = 3 + 2 + 2 + sizeof LINES_TOPIC };

static_assert(2 * PLAN_MQTT_IN_FLIGHT_MAX <= IDS, "the numbers of a flight have different ids");

static enum err begin_handshake(struct devices *devices, struct device *device)
{
    const char *token = devices_token(devices, device);
    struct mqtt_connect connect = {
        .version = MQTT_V311, .clean_start = true, .keep_alive_s = UINT16_MAX};
    const struct run *run = devices->run;
    char id[64 + NAME_SIZE_MAX];

    (void)snprintf(id, sizeof id, "%s%dw%ud%u%s%s", run->names_database ? MQTT_LOAD_PREFIX : "load",
                   (int)getpid(), devices->writer->number, (unsigned)(device - devices->all),
                   run->names_database ? "/" : "", run->names_database ? run->plan.database : "");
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

static uint16_t next_id(uint16_t id)
{
    return id == IDS ? 1 : (uint16_t)(id + 1);
}

/* Write the fixed header of a packet whose body begins two bytes after it, and return its end. */
static char *end_packet(char *packet, char *end, uint8_t first_byte)
{
    size_t size = (size_t)(end - packet) - 2;

    static_assert(PUBLISH_EXTRA + SCRIBE_ROW_MAX < 1 << 14, "a size takes at most two bytes");
    packet[0] = (char)first_byte;
    packet[1] = (char)size;
    if (size < 0x80)
        return end;
    memmove(packet + 3, packet + 2, size);
    packet[1] = (char)(size | 0x80);
    packet[2] = (char)(size >> 7);
    return end + 1;
}

/* This formats the packets in place, since copying them through mqtt_packet_put_publish() takes a
 * third of the generator's CPU time. JSON has its series as the topic. Line protocol has it in the
 * payload. */
static void put(struct devices *devices, const struct device *device, uint64_t number,
                bool is_resent)
{
    const struct workload_batch *batch = devices->batch;
    struct scribe *scribe = &devices->scribe;
    uint8_t first_byte = MQTT_PUBLISH << 4 | FLAG_QOS_1 | (is_resent ? FLAG_DUPLICATE : 0);
    bool as_json = devices->run->workload.as_json;
    uint32_t count = batch->count;
    uint16_t id = id_of(number);
    char *packet = (char *)bytes_add(&devices->out, count * (PUBLISH_EXTRA + scribe->row_size_max));

    (void)device;
    if (packet == NULL)
        return;
    for (uint32_t i = 0; i < count; i++, id = next_id(id)) {
        char *topic = packet + 4;
        char *at = as_json ? scribe_put_series(scribe, batch->series[i], topic)
                           : stpcpy(topic, LINES_TOPIC);
        uint16_t topic_size = htons((uint16_t)(at - topic)), sent_id = htons(id);

        memcpy(packet + 2, &topic_size, sizeof topic_size);
        at = mempcpy(at, &sent_id, sizeof sent_id);
        if (!as_json)
            at = scribe_put_series(scribe, batch->series[i], at);
        packet = end_packet(packet, scribe_put_values(scribe, batch, i, at), first_byte);
    }
    devices->out.size = (size_t)(packet - (char *)devices->out.data);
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
    uint32_t count = 0;

    for (uint16_t id = id_of(number); count < bytes.size / PUBACK_SIZE; id = next_id(id), count++) {
        uint32_t packet;

        memcpy(&packet, bytes.data + (size_t)count * PUBACK_SIZE, sizeof packet);
        if (ntohl(packet) != ((uint32_t)MQTT_PUBACK << 28 | 2 << 16 | id))
            break;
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
