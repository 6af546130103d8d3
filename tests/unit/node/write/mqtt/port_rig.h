/*
 * port_rig.h - the MQTT port between played devices and a played site.
 */
#ifndef TESTS_UNIT_NODE_WRITE_MQTT_PORT_RIG_H
#define TESTS_UNIT_NODE_WRITE_MQTT_PORT_RIG_H

#include "client/common/net/admission.h"
#include "client/common/net/token.h"
#include "node/query/executor/database_list.h"
#include "node/worker/memory.h"
#include "node/write/mqtt/mqtt_port.h"
#include "node/write/mqtt/mqtt_rules.h"
#include "node/write/mqtt/mqtt_session.h"
#include "storage/base/metric.h"
#include "tests/support/fake_conn.h"
#include "tests/unit/node/write/ingest/ingest_fake.h"
#include "tests/unit/node/write/mqtt/lookup_fake.h"

#define S(text) ((struct slice){text, sizeof text - 1})

static struct fake_peer peer;
static enum mqtt_version version = MQTT_V5;
static size_t read_at; /* In peer.received. */
static uint16_t last_id;
static struct bytes out;

void worker_call(struct worker *from, struct worker *to, mail_run run, void *arg)
{
    (void)from;
    run(to, arg);
}

enum err database_list_resolve(struct worker *of, struct slice name, struct policy_storage *ret)
{
    (void)of;
    ret->size = (size_t)snprintf(ret->text, sizeof ret->text, "%.*s", (int)name.size, name.data);
    return ERR_OK;
}

/* ---- Playing ------------------------------------------------------------------------------- */

static inline void pass(uint64_t ms)
{
    now_ms += ms;
    parts_tick(&worker.parts, now_ms);
    turn();
    fake_peer_turn(&peer);
}

/* The site responds to everything, until nothing is in flight. */
static inline void respond(void)
{
    for (unsigned i = 0; ingest->requests > 0; i++) {
        cr_assert_lt(i, 3000);
        turn();
        while (asked_count > 0)
            decide(asked[--asked_count]);
        while (sent_count > 0)
            answer_block();
    }
    pass(0);
}

static inline void send_out(size_t piece)
{
    cr_assert_eq(fake_peer_send(&peer, out.data, out.size, piece), out.size);
    bytes_clear(&out);
    pass(0);
}

static inline void put_message(const char *topic, const char *payload, uint8_t qos)
{
    struct mqtt_publish message = {slice_from_text(topic), slice_from_text(payload),
                                   .id = qos > 0 ? ++last_id : 0, .qos = qos};

    mqtt_packet_put_publish(&out, version, &message);
}

static inline void publish(const char *topic, const char *payload)
{
    put_message(topic, payload, 1);
    send_out(SIZE_MAX);
}

static inline struct mqtt_packet expect_packet(enum mqtt_type type)
{
    struct mqtt_packet packet;

    cr_assert_gt(peer.received.size, read_at, "no %s", mqtt_packet_type_name(type));
    cr_assert_eq(
        mqtt_packet_next(peer.received.data + read_at, peer.received.size - read_at, &packet),
        ERR_OK);
    cr_assert_eq(packet.type, type, "%s", mqtt_packet_type_name(packet.type));
    read_at += packet.size;
    return packet;
}

static inline void expect_ack(enum mqtt_type type, unsigned id, uint8_t reason)
{
    struct mqtt_packet packet = expect_packet(type);
    struct mqtt_ack ack;

    cr_assert_eq(mqtt_packet_get_ack(&packet, version, &ack), ERR_OK);
    cr_assert(ack.id == id && ack.reason == reason, "%u with 0x%02x", ack.id, ack.reason);
}

static inline void expect_silence(void)
{
    cr_assert_eq(peer.received.size, read_at);
}

static inline void expect_disconnect(enum mqtt_reason reason, const char *text)
{
    struct mqtt_packet packet = expect_packet(MQTT_DISCONNECT);
    struct mqtt_disconnect disconnect;

    cr_assert_eq(mqtt_packet_get_disconnect(&packet, version, &disconnect), ERR_OK);
    cr_assert_eq(disconnect.reason, reason, "0x%02x", disconnect.reason);
    cr_assert(*text == '\0' ||
                  memmem(disconnect.text.data, disconnect.text.size, text, strlen(text)),
              "%.*s", (int)disconnect.text.size, disconnect.text.data);
    expect_silence();
    cr_assert(peer.saw_end);
    pass(2000);
    cr_assert_null(peer.conn);
}

static inline void new_peer(void)
{
    cr_assert_null(peer.conn);
    bytes_fini(&peer.received);
    peer = (struct fake_peer){.identity = peer.identity};
    read_at = last_id = 0;
}

static inline uint8_t connect_with(struct mqtt_connect connect)
{
    struct mqtt_connack connack;
    struct mqtt_packet packet;

    new_peer();
    fake_peer_connect(&peer);
    connect.version = version;
    mqtt_packet_put_connect(&out, &connect);
    send_out(1);
    packet = expect_packet(MQTT_CONNACK);
    cr_assert_eq(mqtt_packet_get_connack(&packet, version, &connack), ERR_OK);
    if (connack.reason != MQTT_SUCCESS)
        pass(2000);
    return connack.reason;
}

static inline void connect_device(void)
{
    cr_assert_eq(connect_with((struct mqtt_connect){.client_id = S("dev")}), MQTT_SUCCESS);
}

static inline void hang_up(void)
{
    fake_peer_hang_up(&peer);
    respond();
    cr_assert_null(peer.conn);
}

static inline void use_rules(const char *text)
{
    cr_assert_eq(mqtt_rules_use(&node, text), ERR_OK);
}

static inline unsigned type_in(const char *database, const char *table, const char *field)
{
    char key[64];
    int size = snprintf(key, sizeof key, "%c%s%c%s", (int)strlen(database), database,
                        (int)strlen(table), table);

    return schema_map_find(&decided, (struct slice){key, (size_t)size}, slice_from_text(field));
}

static inline uint64_t counted(enum mqtt_count what)
{
    return mqtt_stats_get(NULL).of[what];
}

static inline void start(void)
{
    open_ingest();
    node.time.offset_ns = 1800000000 * (int64_t)NS_PER_S;
    node.options.mqtt.port = 1883;
    node.options.limits.connections = 10;
    node.options.limits.idle_ms = 60000;
    (void)snprintf(node.options.mqtt.database, sizeof node.options.mqtt.database, "db");
    worker.access_current = true;
    cr_assert_eq(mqtt_session_open_all(&worker), ERR_OK);
    cr_assert_eq(mqtt_port_open(&worker), ERR_OK);
}

static inline void stop(void)
{
    parts_close(&worker.parts);
    fake_peer_turn(&peer);
    settle();
    cr_assert_eq(node.inflight_bytes + node.connections + worker.closing, 0);
    cr_assert_eq(memory_used(BUDGET_FRAMES) + mqtt_port_connections(), 0);
    close_ingest();
    bytes_fini(&peer.received);
    bytes_fini(&out);
    access_fini(&worker.access);
    mqtt_rules_close(&node);
}

static inline void set_client(uint8_t roles, struct slice databases)
{
    struct access_order order = {ACCESS_SET, S("press"), roles, databases, .token = {0}};

    cr_assert_eq(access_apply(&worker.access, &order), ERR_OK);
    worker.access_changes++;
    node.options.access.required = true;
}

#endif
