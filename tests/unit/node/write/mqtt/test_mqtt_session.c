/*
 * The MQTT port with its sessions and inboxes, between played devices and a played site.
 */
#include "tests/unit/node/write/mqtt/port_rig.h"

/* ---- Acknowledgments ----------------------------------------------------------------------- */

Test(mqtt_session, acknowledgments_follow_the_commit_of_all_rows_in_order, .init = start)
{
    connect_device();
    publish("a", "t v=0i");
    expect_silence();
    respond();
    expect_ack(MQTT_PUBACK, 1, MQTT_SUCCESS);

    publish("a", "t,k=1 v=1i\nt,k=2 v=2i\nt,k=3 v=3i\nt,k=4 v=4i\nt,k=5 v=5i");
    cr_assert_gt(sent_count, 1);
    publish("a", "{broken");
    publish("$SYS/x", "1");
    publish("a", "null");
    for (unsigned left = sent_count; left > 0; left--) {
        expect_silence();
        answer_block();
        pass(0);
    }
    expect_ack(MQTT_PUBACK, 2, MQTT_SUCCESS);
    expect_ack(MQTT_PUBACK, 3, MQTT_BAD_PAYLOAD);
    expect_ack(MQTT_PUBACK, 4, MQTT_SUCCESS);
    expect_ack(MQTT_PUBACK, 5, MQTT_SUCCESS);
    expect_stored(0, 6);
    cr_assert(counted(MQTT_COUNT_STORED) == 2 && counted(MQTT_COUNT_ROWS) == 6);
    cr_assert(counted(MQTT_COUNT_REJECTED) == 1 && counted(MQTT_COUNT_IGNORED) == 1 &&
              counted(MQTT_COUNT_EMPTY) == 1);
    pass(0);
    cr_assert_eq(node.inflight_bytes, 0, "an idle connection holds no messages");
    stop();
}

Test(mqtt_session, reads_may_end_anywhere, .init = start)
{
    char text[256];

    connect_device();
    for (unsigned piece = 1, value = 0; piece < 300; piece += piece < 10 ? 1 : 71) {
        for (unsigned i = 0; i < 3; i++) {
            (void)snprintf(text, sizeof text, "t v=%ui,s=\"%*s\"", value++, (int)i * 100, "");
            put_message("a", text, 1);
        }
        send_out(piece);
        respond();
        for (unsigned id = value - 2; id <= value; id++)
            expect_ack(MQTT_PUBACK, id, MQTT_SUCCESS);
        expect_stored(0, value);
    }
    stop();
}

Test(mqtt_session, a_row_that_can_never_be_stored_takes_no_other_with_it, .init = start)
{
    static struct mqtt_rejection samples[MQTT_REJECTIONS_MAX];

    node.time.passed_ns = node.time.offset_ns;
    know(&(struct schema_database){.retention_ns = 3600 * (uint64_t)NS_PER_S});
    connect_device();
    publish("old\x1b", "t v=9i 1799990000\nt v=0i");
    respond();
    expect_ack(MQTT_PUBACK, 1, MQTT_BAD_PAYLOAD);
    expect_stored(0, 1);
    cr_assert_eq(mqtt_stats_rejections(samples), 1);
    cr_assert_str_eq(samples[0].source, "dev");
    cr_assert_str_eq(samples[0].topic, "old\\x1b");
    cr_assert_not_null(strstr(samples[0].reason, "retention"));

    for (unsigned i = 0; i < 2; i++) {
        publish("a", "wide v=9i");
        publish("a", i == 0 ? "t v=1i" : "t v=2i");
        refuse_types(i == 0 ? ERR_LIMIT : ERR_INVALID);
        respond();
        expect_ack(MQTT_PUBACK, last_id - 1u, i == 0 ? MQTT_QUOTA_EXCEEDED : MQTT_BAD_PAYLOAD);
        expect_ack(MQTT_PUBACK, last_id, MQTT_SUCCESS);
    }
    expect_stored(0, 3);
    stop();
}

Test(mqtt_session, a_value_of_another_type_gets_its_own_field_within_the_limits, .init = start)
{
    connect_device();
    publish("t", "{\"temp\":1}");
    publish("t", "{\"temp\":\"n/a\"}");
    respond();
    expect_ack(MQTT_PUBACK, 1, MQTT_SUCCESS);
    expect_ack(MQTT_PUBACK, 2, MQTT_SUCCESS);
    cr_assert_eq(type_in("db", "t", "temp_string"), FIELD_STRING);

    publish("t", "{\"temp\":true}");
    refuse_types(ERR_LIMIT);
    respond();
    expect_ack(MQTT_PUBACK, 3, MQTT_QUOTA_EXCEEDED);
    stop();
}

Test(mqtt_session, rules_choose_databases_message_by_message, .init = start)
{
    use_rules("- {topic: b, database: other}");
    connect_device();
    for (unsigned i = 0; i < 200; i++)
        put_message(i % 2 == 0 ? "a" : "b", "1", 1);
    answer_at_once = true;
    send_out(SIZE_MAX);
    cr_assert_lt(ingest->requests, 50);
    respond();
    for (unsigned id = 1; id <= 200; id++)
        expect_ack(MQTT_PUBACK, id, MQTT_SUCCESS);
    cr_assert(type_in("db", "a", "value") != 0 && type_in("other", "b", "value") != 0);
    cr_assert_eq(type_in("db", "b", "value"), 0);
    cr_assert_eq(mqtt_stats_get(payload_rules_at(mqtt_rules_current(&node), 0)).of[MQTT_COUNT_ROWS],
                 100);
    stop();
}

/* The first message gives the topic a layout, the second a memo, and the third uses both. */
static void publish_known(const char *payload)
{
    uint64_t hits = counted(MQTT_COUNT_LAYOUT_HITS);

    for (unsigned i = 0; i < 3; i++) {
        publish("t", payload);
        respond();
        expect_ack(MQTT_PUBACK, last_id, MQTT_SUCCESS);
    }
    cr_assert_geq(counted(MQTT_COUNT_LAYOUT_HITS), hits + 2);
}

Test(mqtt_session, a_known_layout_follows_types_databases_rules_and_permissions, .init = start)
{
    static const struct identity identity = {.uri = "press"};

    set_client(ACCESS_WRITER, S(""));
    peer.identity = &identity;
    connect_device();
    publish_known("{\"x\":1.5}");

    schema_map_fini(&decided); /* The table is dropped, and returns with another type. */
    schema_map_fini(&worker.schema);
    worker.schema.forgets++;
    publish("lines", "t x=1i");
    respond();
    expect_ack(MQTT_PUBACK, last_id, MQTT_SUCCESS);
    publish_known("{\"x\":2.5}");
    cr_assert_eq(type_in("db", "t", "x_float"), FIELD_FLOAT);

    (void)snprintf(node.options.mqtt.database, sizeof node.options.mqtt.database, "other");
    publish_known("{\"x\":3.5}");
    cr_assert_eq(type_in("other", "t", "x"), FIELD_FLOAT);
    cr_assert_eq(counted(MQTT_COUNT_LAYOUT_MISSES), 2);

    use_rules("- {topic: t, table: u}");
    publish_known("{\"x\":4.5}");
    cr_assert_eq(type_in("other", "u", "x"), FIELD_FLOAT);

    set_client(ACCESS_WRITER, S("\2db"));
    publish("t", "{\"x\":5.5}");
    respond();
    expect_disconnect(MQTT_NOT_AUTHORIZED, "other");
    cr_assert_eq(stored_rows, 13);
    stop();
}

Test(mqtt_session, the_node_counts_a_few_bytes_in_flight_at_the_next_tick, .init = start)
{
    connect_device();
    put_message("t", "1", 1);
    cr_assert_eq(fake_peer_send(&peer, out.data, out.size, SIZE_MAX), out.size);
    cr_assert_eq(node.inflight_bytes, 0);
    pass(0);
    cr_assert_gt(node.inflight_bytes, 0);
    stop();
}

Test(mqtt_session, qos_2_is_stored_once_until_its_identifier_is_released, .init = start)
{
    connect_device();
    for (unsigned round = 0; round < 2; round++) {
        for (unsigned copy = 0; copy < 2; copy++) {
            last_id = 6;
            put_message("a", round == 0 ? "t v=0i" : "t v=1i", 2);
        }
        send_out(SIZE_MAX);
        expect_silence();
        respond();
        expect_ack(MQTT_PUBREC, 7, MQTT_SUCCESS);
        expect_ack(MQTT_PUBREC, 7, MQTT_SUCCESS);
        for (unsigned copy = 0; copy < 2; copy++)
            mqtt_packet_put_ack(&out, version, MQTT_PUBREL, (struct mqtt_ack){7, 0});
        send_out(SIZE_MAX);
        expect_ack(MQTT_PUBCOMP, 7, MQTT_SUCCESS);
        expect_ack(MQTT_PUBCOMP, 7, MQTT_ID_NOT_FOUND);
    }
    for (unsigned round = 0; round < 2; round++) { /* A failure releases it too. */
        last_id = 6;
        put_message("a", round == 0 ? "{" : "t v=2i", 2);
        send_out(SIZE_MAX);
        respond();
        expect_ack(MQTT_PUBREC, 7, round == 0 ? MQTT_BAD_PAYLOAD : MQTT_SUCCESS);
    }
    expect_stored(0, 3);
    stop();
}

/* ---- Failures ------------------------------------------------------------------------------ */

Test(mqtt_session, a_failed_block_is_repeated_with_the_same_timestamps, .init = start)
{
    enum { SKIP = sizeof(struct entry_header) };
    struct buf *first;

    connect_device();
    publish("a", "t v=0i");
    respond();
    expect_ack(MQTT_PUBACK, 1, MQTT_SUCCESS);
    publish("a", "t v=1i");
    first = buf_ref(sent[0]->entry);
    refuse = ERR_TOO_OLD; /* For the row of another client. */
    respond();
    expect_silence();
    refuse = ERR_OK;
    pass(100);
    cr_assert_eq(sent[0]->entry->size, first->size);
    cr_assert_arr_eq(sent[0]->entry->bytes + SKIP, first->bytes + SKIP, first->size - SKIP);
    buf_unref(first);
    respond();
    expect_ack(MQTT_PUBACK, 2, MQTT_SUCCESS);
    expect_stored(0, 2);
    cr_assert_eq(counted(MQTT_COUNT_ROWS), 2);
    stop();
}

/* Payloads of Sparkplug B with one Int32 metric, whose alias is 1. */
#define BIRTH(name, value) "\x12\x09\x0a\x01" name "\x10\x01\x20\x03\x50" value
#define DATA(value)        "\x12\x04\x10\x01\x50" value

Test(mqtt_session, a_birth_waits_for_data_that_may_be_repeated, .init = start)
{
    connect_device();
    publish("spBv1.0/g/NBIRTH/n", BIRTH("a", "\x01"));
    respond();
    expect_ack(MQTT_PUBACK, 1, MQTT_SUCCESS);
    publish("spBv1.0/g/NDATA/n", DATA("\x02"));
    publish("spBv1.0/g/NBIRTH/n", "\x18\x01"); /* It has no metrics. */
    refuse = ERR_TOO_OLD;
    respond();
    expect_silence();
    refuse = ERR_OK;
    pass(100);
    respond();
    expect_ack(MQTT_PUBACK, 2, MQTT_SUCCESS);
    expect_ack(MQTT_PUBACK, 3, MQTT_SUCCESS);
    /* Each birth also has a row of state. */
    cr_assert(counted(MQTT_COUNT_ROWS) == 4 && counted(MQTT_COUNT_LEFT_OUT) == 0);
    stop();
}

/* A SUBSCRIBE or UNSUBSCRIBE of MQTT 5, for the commands of all nodes. */
static void change_subscription(bool adds)
{
    bytes_put_u8(&out, adds ? 0x82 : 0xa2);
    bytes_put_u8(&out, 21 + adds);
    bytes_put(&out, "\0\x63\0\0\x10spBv1.0/g/NCMD/+", 21 + (size_t)adds);
    send_out(SIZE_MAX);
    (void)expect_packet(adds ? MQTT_SUBACK : MQTT_UNSUBACK);
}

Test(mqtt_session, a_rebirth_request_needs_a_subscription, .init = start)
{
    struct mqtt_publish request;
    struct mqtt_packet packet;

    connect_device();
    change_subscription(true);
    publish("spBv1.0/g/NDATA/n", DATA("\x02"));
    packet = expect_packet(MQTT_PUBLISH);
    cr_assert_eq(mqtt_packet_get_publish(&packet, version, &request), ERR_OK);
    cr_assert(slice_equal(request.topic, S("spBv1.0/g/NCMD/n")) && request.qos == 0);
    expect_ack(MQTT_PUBACK, 1, MQTT_SUCCESS);
    change_subscription(false);
    publish("spBv1.0/g/NDATA/other", DATA("\x02"));
    expect_ack(MQTT_PUBACK, 2, MQTT_SUCCESS);
    expect_silence();
    cr_assert_eq(counted(MQTT_COUNT_LEFT_OUT), 2);
    stop();
}

static uint8_t subscribe_to(const char *filter)
{
    struct slice text = slice_from_text(filter);
    struct mqtt_packet packet;
    struct mqtt_suback suback;

    mqtt_packet_put_subscribe(&out, version, MQTT_SUBSCRIBE, 1, &text, 1, 0);
    send_out(SIZE_MAX);
    packet = expect_packet(MQTT_SUBACK);
    cr_assert_eq(mqtt_packet_get_suback(&packet, version, &suback), ERR_OK);
    return (uint8_t)suback.reasons.data[0];
}

Test(mqtt_session, only_filters_for_the_commands_of_nodes_are_limited, .init = start)
{
    static const char *const filters[] = {"#", "spBv1.0/#", "+/g/#", "+/+/+/+", "+/g/NCMD/n/#"};
    char filter[64];

    for (size_t i = 0; i < sizeof filters / sizeof *filters; i++) {
        connect_device();
        for (unsigned device = 0; i == 0 && device < 400; device++) {
            (void)snprintf(filter, sizeof filter, "spBv1.0/g/DCMD/n/device-%u", device);
            cr_assert_eq(subscribe_to(filter), MQTT_SUCCESS);
        }
        cr_assert_eq(subscribe_to("spBv1.0/"), MQTT_SUCCESS);
        cr_assert_eq(subscribe_to(filters[i]), MQTT_SUCCESS);
        publish("spBv1.0/g/NDATA/n", DATA("\x02"));
        (void)expect_packet(MQTT_PUBLISH);
        hang_up();
    }
    stop();
}

/* A row with `count` nulls, which take some 56 bytes each to decode. */
static void publish_nulls(unsigned count)
{
    struct bytes text = {0};

    bytes_put_text(&text, "{\"v\":0");
    for (unsigned i = 0; i < count; i++)
        bytes_put_text(&text, ",\"v\":null");
    bytes_put(&text, "}", 2);
    publish("a", (const char *)text.data);
    bytes_fini(&text);
}

Test(mqtt_session, decoding_waits_for_its_budget_and_never_exceeds_half, .init = start)
{
    uint64_t others = 0;

    memory_open(BUDGET_LIMIT_MIN);
    node.options.mqtt.packet_bytes = 1 << 20;
    connect_device();
    publish_nulls(40000);
    expect_ack(MQTT_PUBACK, 1, MQTT_BAD_PAYLOAD);
    cr_assert_eq(memory_used(BUDGET_INGEST), 0);

    memory_hold(BUDGET_INGEST, &others, memory_budget(BUDGET_INGEST) * 2 / 3);
    publish("a", "0");
    publish_nulls(9000);
    respond();
    expect_ack(MQTT_PUBACK, 2, MQTT_SUCCESS);
    expect_silence();
    memory_hold(BUDGET_INGEST, &others, 0);
    pass(100);
    respond();
    expect_ack(MQTT_PUBACK, 3, MQTT_SUCCESS);
    stop();
}

Test(mqtt_session, a_lasting_failure_closes_without_an_acknowledgment, .init = start)
{
    connect_device();
    node.disk_state.full = true;
    publish("a", "t v=0i");
    publish("a", "{");
    for (unsigned i = 0; i < 8; i++) {
        respond();
        pass(1000);
        expect_silence();
    }
    pass(2000);
    respond();
    expect_disconnect(MQTT_BUSY, "disk is full");

    node.disk_state.full = false;
    connect_device();
    publish("a", "new v=0i");
    refuse_types(ERR_NOT_FOUND);
    respond();
    expect_disconnect(MQTT_IMPLEMENTATION_ERROR, "told to");
    cr_assert_eq(stored_rows + counted(MQTT_COUNT_REJECTED), 0);
    stop();
}

/* Closing tells the device that its messages have failed, so none may be stored afterward. */
Test(mqtt_session, a_silent_shard_closes_once_all_messages_in_flight_have_timed_out, .init = start)
{
    answer_at_once = true;
    connect_device();
    publish("a", "t v=0i");
    pass(TIME_LIMIT_MQTT_RETRY_MS / 2);
    publish("a", "t v=1i");
    expect_silence();
    pass(TIME_LIMIT_MQTT_RETRY_MS / 2 + 100);
    pass(0);
    expect_silence();
    pass(TIME_LIMIT_MQTT_RETRY_MS / 2);
    pass(0);
    expect_disconnect(MQTT_BUSY, "2 messages were not acknowledged");
    while (sent_count > 0)
        answer_block();
    stop();
}

Test(mqtt_session, a_message_waits_for_the_time_of_the_site, .init = start)
{
    connect_device();
    node.time.offset_ns = SITE_TIME_UNKNOWN;
    publish("a", "t v=0i");
    respond();
    expect_silence();
    node.time.offset_ns = 1800000000 * (int64_t)NS_PER_S;
    pass(100);
    respond();
    expect_ack(MQTT_PUBACK, 1, MQTT_SUCCESS);
    stop();
}

Test(mqtt_session, what_has_arrived_is_stored_however_the_connection_ends, .init = start)
{
    const struct {
        struct slice bytes;
        enum mqtt_reason reason;
    } cases[] = {
        {S("\x30\3\0\2#"), MQTT_MALFORMED},
        {S("\x36"), MQTT_MALFORMED},
        {S("\x82\xff\xff\x7f"), MQTT_TOO_LARGE},
        {S("\x10\x0c\0\4MQTT\4\2\0\0\0\0"), MQTT_PROTOCOL_ERROR},
        {S(""), MQTT_SHUTTING_DOWN},
    };

    connect_device();
    put_message("a", "t v=0i", 0);
    send_out(SIZE_MAX);
    hang_up();
    expect_silence();
    cr_assert_eq(stored[0], 1);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        connect_device();
        put_message("a", "t v=1i", 1);
        bytes_put(&out, cases[i].bytes.data, cases[i].bytes.size);
        send_out(SIZE_MAX);
        if (cases[i].reason == MQTT_SHUTTING_DOWN)
            parts_drain(&worker.parts);
        cr_assert_not(peer.conn->reading);
        respond();
        expect_ack(MQTT_PUBACK, 1, MQTT_SUCCESS);
        expect_disconnect(cases[i].reason, "");
    }
    stop();
}

Test(mqtt_session, no_message_that_can_be_acknowledged_closes_the_connection, .init = start)
{
    const struct {
        struct slice bytes;
        uint8_t reason;
    } cases[] = {
        {S("\x32\7\0\1#\0\7\0"
           "1"),
         MQTT_BAD_TOPIC},
        {S("\x32\7\0\1\xb0\0\7\0"
           "1"),
         MQTT_BAD_TOPIC},
        {S("\x32\6\0\0\0\7\0"
           "1"),
         MQTT_BAD_TOPIC},
        {S("\x32\x09\0\0\0\7\3\x23\0\1"
           "1"),
         MQTT_BAD_TOPIC},
        {S("\x32\x0a\0\1t\0\7\3\x23\0\1"
           "1"),
         MQTT_SUCCESS},
        {S("\x32\x09\0\1t\0\7\2\x7f\1"
           "1"),
         MQTT_FAILED},
    };
    static char large[70000];

    memset(large, '1', sizeof large - 1);
    connect_device();
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        bytes_put(&out, cases[i].bytes.data, cases[i].bytes.size);
        send_out(1);
        respond();
        expect_ack(MQTT_PUBACK, 7, cases[i].reason);
    }
    for (version = MQTT_V31; version <= MQTT_V5; version++) {
        hang_up();
        connect_device();
        put_message("a", large, 2);
        put_message("$SYS/ignored", large, 1);
        last_id = UINT16_MAX;
        put_message("a", "t v=0i", 1);
        send_out(999);
        respond();
        expect_ack(MQTT_PUBREC, 1, version == MQTT_V5 ? MQTT_QUOTA_EXCEEDED : MQTT_SUCCESS);
        expect_ack(MQTT_PUBACK, 2, MQTT_SUCCESS);
        expect_ack(MQTT_PUBACK, 0, MQTT_SUCCESS);
    }
    cr_assert(stored[0] == 3 && counted(MQTT_COUNT_REJECTED) == 8);
    stop();
}

Test(mqtt_session, a_first_message_without_topic_and_payload_is_rejected, .init = start)
{
    struct slice publish = S("\x32\5\0\0\0\7\0");

    connect_device();
    bytes_put(&out, publish.data, publish.size);
    send_out(SIZE_MAX);
    respond();
    expect_ack(MQTT_PUBACK, 7, MQTT_BAD_TOPIC);
    cr_assert_eq(counted(MQTT_COUNT_REJECTED), 1);
    cr_assert(peer.conn->reading);
    stop();
}

Test(mqtt_session, a_slow_link_gets_a_large_message_through, .init = start)
{
    static char text[64000];

    memset(text, 'x', sizeof text - 1);
    connect_device();
    put_message("a", text, 1);
    for (size_t at = 0; at < out.size; pass(3000))
        at +=
            fake_peer_send(&peer, out.data + at, out.size - at < 1000 ? out.size - at : 1000, 1000);
    respond();
    expect_ack(MQTT_PUBACK, 1, MQTT_SUCCESS);
    stop();
}

Test(mqtt_session, stray_acknowledgments_are_tolerated, .init = start)
{
    connect_device();
    mqtt_packet_put_ack(&out, version, MQTT_PUBACK, (struct mqtt_ack){5, 0});
    mqtt_packet_put_ack(&out, version, MQTT_PUBCOMP, (struct mqtt_ack){6, 0});
    mqtt_packet_put_ack(&out, version, MQTT_PUBREC, (struct mqtt_ack){7, 0});
    mqtt_packet_put_empty(&out, MQTT_PINGRESP);
    publish("a", "1");
    respond();
    expect_ack(MQTT_PUBREL, 7, MQTT_ID_NOT_FOUND);
    expect_ack(MQTT_PUBACK, 1, MQTT_SUCCESS);
    stop();
}

Test(mqtt_session, connack_keeps_to_the_packet_size_and_to_what_it_declares, .init = start)
{
    struct mqtt_connect connect = {0};

    mqtt_packet_set(&connect.properties, MQTT_MAXIMUM_PACKET_SIZE, 8);
    cr_assert_eq(connect_with(connect), MQTT_TOO_LARGE, "it needs an identifier");
    connect.client_id = S("dev");
    cr_assert_eq(connect_with(connect), MQTT_SUCCESS);
    cr_assert_leq(peer.received.size, 8);
    cr_assert_eq(subscribe_to("$share/g/a"), MQTT_NO_SHARED_SUBSCRIPTIONS);
    bytes_put(&out, "\x82\x09\0\1\2\x0b\1\0\1a\0", 11);
    send_out(SIZE_MAX);
    cr_assert_eq((uint8_t)expect_packet(MQTT_SUBACK).body.data[3], MQTT_NO_SUBSCRIPTION_IDS);
    cr_assert_eq(subscribe_to("a"), MQTT_SUCCESS);
    cr_assert_eq(metric_sum(METRIC_MQTT_SUBSCRIPTIONS), 1);
    stop();
}

Test(mqtt_session, a_node_can_close_while_a_message_waits_for_its_types, .init = start)
{
    connect_device();
    publish("a", "t v=0i");
    stop();
    cr_assert_eq(stored_rows, 0);
}

/* ---- Limits -------------------------------------------------------------------------------- */

Test(mqtt_session, a_full_inbox_or_an_unread_socket_stops_the_reading, .init = start)
{
    size_t sent_bytes;

    node.options.limits.inflight_bytes = 1 << 20;
    cr_assert_eq(connect_with((struct mqtt_connect){.keep_alive_s = 1}), MQTT_SUCCESS);
    for (unsigned i = 0; i < 4000; i++)
        put_message("a", "1", 0);
    sent_bytes = fake_peer_send(&peer, out.data, out.size, SIZE_MAX);
    cr_assert_lt(sent_bytes, out.size);
    pass(5000); /* Its silence is not the device's fault. */
    while (sent_bytes < out.size) {
        respond();
        cr_assert(peer.conn->reading);
        sent_bytes += fake_peer_send(&peer, out.data + sent_bytes, out.size - sent_bytes, SIZE_MAX);
    }
    respond();
    cr_assert_eq(stored_rows, 4000);

    peer.stalls = true;
    for (unsigned i = 0; fake_peer_send(&peer, "\xc0", 2, 2) == 2; i++)
        cr_assert_lt(i, 100000);
    for (unsigned i = 0; i < 4; i++)
        pass(30000);
    cr_assert_null(peer.conn);
    stop();
}

Test(mqtt_session, silence_closes_a_connection_as_its_keep_alive_says, .init = start)
{
    cr_assert_eq(connect_with((struct mqtt_connect){.keep_alive_s = 10}), MQTT_SUCCESS);
    pass(14000);
    mqtt_packet_put_empty(&out, MQTT_PINGREQ);
    send_out(1);
    expect_packet(MQTT_PINGRESP);
    pass(14000);
    expect_silence();
    pass(2000);
    expect_disconnect(MQTT_KEEP_ALIVE_TIMEOUT, "keep-alive");

    connect_device();
    pass(3600000);
    expect_silence();
    bytes_put(&out, "\x30\xff\xff\1", 4);
    memset(bytes_add(&out, 20000), 'x', 20000);
    send_out(SIZE_MAX);
    pass(61000);
    expect_disconnect(MQTT_FAILED, "limits.idle");

    new_peer();
    fake_peer_connect(&peer);
    pass(ADMISSION_MS);
    cr_assert_not_null(peer.conn);
    pass(1);
    cr_assert_null(peer.conn, "there was no CONNECT");
    node.options.limits.connections = 0;
    fake_peer_connect(&peer);
    cr_assert(peer.conn->closing);
    stop();
}

Test(mqtt_session, clients_need_permissions_for_as_long_as_they_write, .init = start)
{
    static const struct identity identity = {.uri = "press"};
    uint8_t hash[TOKEN_HASH_SIZE];
    struct access_order order = {ACCESS_ADD_TOKEN, S("press"),
                                 .token = {(char *)hash, sizeof hash}};

    use_rules("- {topic: b, database: other}");
    set_client(ACCESS_WRITER, S("\2db"));
    cr_assert_eq(token_hash("mrt_1", 5, hash), ERR_OK);
    cr_assert_eq(access_apply(&worker.access, &order), ERR_OK);
    cr_assert_eq(connect_with((struct mqtt_connect){0}), MQTT_NOT_AUTHORIZED);
    cr_assert_eq(connect_with((struct mqtt_connect){.password = S("mrt_2")}), MQTT_BAD_PASSWORD);
    worker.access_current = false;
    cr_assert_eq(connect_with((struct mqtt_connect){.password = S("mrt_2")}), MQTT_UNAVAILABLE);
    worker.access_current = true;

    cr_assert_eq(connect_with((struct mqtt_connect){.user = S("mrt_1")}), MQTT_SUCCESS);
    publish("a", "t v=0i");
    publish("b", "t v=1i");
    respond();
    expect_ack(MQTT_PUBACK, 1, MQTT_SUCCESS);
    expect_disconnect(MQTT_NOT_AUTHORIZED, "other");
    expect_stored(0, 1);

    peer.identity = &identity;
    cr_assert_eq(connect_with((struct mqtt_connect){.password = S("any")}), MQTT_SUCCESS);
    set_client(ACCESS_READER, S(""));
    pass(100);
    expect_disconnect(MQTT_NOT_AUTHORIZED, "writer role");
    stop();
}

Test(mqtt_session, a_rate_limit_delays_messages_and_never_closes, .init = start)
{
    static const struct identity identity = {.uri = "press"};
    struct allowance *allowance = &node.allowances[0];

    set_client(ACCESS_WRITER, S(""));
    peer.identity = &identity;
    connect_device();
    for (enum access_limit rate = ACCESS_ROWS; rate <= ACCESS_SERIES; rate++) {
        uint64_t limits[ACCESS_LIMITS] = {0};

        limits[rate] = 1;
        allowance_set(allowance, limits);
        allowance_charge(allowance, rate, 1000000, clk_now_ns());
        publish("a", "t v=0i");
        for (unsigned i = 0; i < 5; i++) {
            pass(TIME_LIMIT_MQTT_RETRY_MS);
            respond();
        }
        expect_silence();
        allowance_set(allowance, (uint64_t[ACCESS_LIMITS]){0});
        pass(100);
        respond();
        expect_ack(MQTT_PUBACK, last_id, MQTT_SUCCESS);
    }
    cr_assert_eq(stored[0], 3);
    stop();
}

/* ---- A subscriber -------------------------------------------------------------------------- */

static void subscriber_closed(struct mqtt_session *session, const char *why)
{
    (void)session, (void)why;
}

Test(mqtt_session, a_subscriber_skips_oversized_messages_and_old_values, .init = start)
{
    static const struct mqtt_session_events events = {.closed = subscriber_closed,
                                                      .is_subscriber = true};
    static struct mqtt_session session;
    static char large[3000];

    memset(large, '1', sizeof large - 1);
    node.options.mqtt.packet_bytes = 1024;
    fake_connecting = &peer;
    mqtt_session_init(&session, &worker, &events);
    session.inbox.database = "db";
    session.inbox.key.kind = ACCESS_TRUSTED;
    session.version = MQTT_V5;
    mqtt_session_start(&session);
    for (size_t piece = 1; piece < 10000; piece *= 9) {
        put_message("a", large, 1);
        put_message("a", "t v=0i", 1);
        send_out(piece);
        respond();
        expect_ack(MQTT_PUBACK, last_id - 1u, MQTT_QUOTA_EXCEEDED);
        expect_ack(MQTT_PUBACK, last_id, MQTT_SUCCESS);
    }
    put_message("a", "t v=1i\nt v=2i 1799990000", 0);
    out.data[0] |= 1; /* Retained. */
    send_out(SIZE_MAX);
    respond();
    cr_assert(stored[0] == 5 && stored[1] == 0 && stored[2] == 1);
    stop();
}

/* ---- Takeover ------------------------------------------------------------------------------ */

/* Returns the reason of the CONNACK, or MQTT_FAILED if the connection was closed without one. */
static uint8_t connect_other(struct fake_peer *other, const char *identifier)
{
    struct bytes packet = {0};

    fake_peer_connect(other);
    mqtt_packet_put_connect(
        &packet,
        &(struct mqtt_connect){.version = MQTT_V5, .client_id = slice_from_text(identifier)});
    (void)fake_peer_send(other, packet.data, packet.size, SIZE_MAX);
    bytes_fini(&packet);
    pass(0);
    return other->received.size > 0 ? other->received.data[3] : MQTT_FAILED;
}

static void close_other(struct fake_peer *other)
{
    fake_peer_hang_up(other);
    pass(0);
    fake_peer_turn(other);
    bytes_fini(&other->received);
}

Test(mqtt_session, a_takeover_stores_what_has_arrived_on_the_older_connection, .init = start)
{
    struct fake_peer newer = {0};

    connect_device();
    peer.has_unread = true;
    cr_assert_eq(connect_other(&newer, "dev"), MQTT_SUCCESS);
    publish("a", "t v=0i");
    peer.has_unread = false;
    pass(100);
    respond();
    expect_ack(MQTT_PUBACK, 1, MQTT_SUCCESS);
    expect_stored(0, 1);
    cr_assert_null(peer.conn, "it does not linger");
    expect_disconnect(MQTT_TAKEN_OVER, "same client identifier");
    cr_assert_not(newer.saw_end);
    close_other(&newer);
    stop();
}

Test(mqtt_session, a_will_is_stored_unless_its_client_has_left_or_is_back, .init = start)
{
    enum { HANG_UP, SILENCE, WITH_WILL, NORMAL, TAKEOVER, SHUTDOWN };
    struct fake_peer newer = {0};

    for (unsigned end = HANG_UP; end <= SHUTDOWN; end++) {
        connect_with((struct mqtt_connect){
            .client_id = S("dev"), .keep_alive_s = 10, .will = {S("a"), S("t v=0i"), 0}});
        if (end == SILENCE)
            pass(16000);
        if (end == WITH_WILL || end == NORMAL)
            mqtt_packet_put_disconnect(&out, version,
                                       &(struct mqtt_disconnect){.reason = end == NORMAL ? 0 : 4});
        send_out(SIZE_MAX);
        if (end == TAKEOVER) {
            connect_other(&newer, "dev");
            close_other(&newer);
        }
        if (end == SHUTDOWN)
            parts_drain(&worker.parts);
        hang_up();
        while (parts_have_writes(&worker.parts))
            respond();
        cr_assert_eq(stored[0], end < NORMAL ? end + 1 : NORMAL, "end %u", end);
    }
    stop();
}

Test(mqtt_session, a_client_whose_will_does_not_fit_is_refused, .init = start)
{
    static char payload[8000];
    struct mqtt_connect connect = {.client_id = S("dev"),
                                   .will = {S("a"), {payload, sizeof payload}, 0}};

    node.options.limits.connections = 4;
    node.options.limits.inflight_bytes = 16 << 10;
    cr_assert_eq(connect_with(connect), MQTT_QUOTA_EXCEEDED);
    hang_up();
    connect.will.payload = S("t v=0i");
    cr_assert_eq(connect_with(connect), MQTT_SUCCESS);
    hang_up();
    while (parts_have_writes(&worker.parts))
        respond();
    cr_assert_eq(stored[0], 1);
    stop();
}

static unsigned ticks;

static void sleep_for_a_minute(struct mqtt_session *session, uint64_t tick_ms)
{
    session->sleep_until_ms = tick_ms + 60000;
    ticks++;
}

static void ignore_closed(struct mqtt_session *session, const char *why)
{
    (void)session, (void)why;
}

Test(mqtt_session, ticks_skip_an_idle_session_until_its_deadline_or_traffic, .init = start)
{
    static const struct mqtt_session_events events = {.tick = sleep_for_a_minute,
                                                      .closed = ignore_closed};
    static struct mqtt_session session;

    fake_connecting = &peer;
    mqtt_session_init(&session, &worker, &events);
    mqtt_session_start(&session);
    turn();
    for (unsigned i = 0; i < 50; i++)
        pass(1000);
    cr_assert_eq(ticks, 1);
    pass(11000);
    cr_assert_eq(ticks, 2);
    bytes_put_u8(&out, MQTT_CONNECT << 4);
    send_out(SIZE_MAX);
    cr_assert_eq(ticks, 3);
    stop();
}

Test(mqtt_session, a_crowded_port_gives_less_time_for_connect, .init = start)
{
    struct fake_peer others[8] = {0};

    fake_peer_connect(&peer);
    pass(ADMISSION_HURRIED_MS + 1);
    cr_assert_not_null(peer.conn);
    for (unsigned i = 0; i < 8; i++)
        cr_assert_eq(connect_other(&others[i], ""), MQTT_SUCCESS);
    cr_assert_null(peer.conn);
    for (unsigned i = 0; i < 8; i++)
        close_other(&others[i]);
    stop();
}

Test(mqtt_session, a_full_port_reserves_connections_for_other_ports_and_a_takeover, .init = start)
{
    struct fake_peer others[10] = {0};

    connect_device();
    for (unsigned i = 0; i < 7; i++)
        cr_assert_eq(connect_other(&others[i], ""), MQTT_SUCCESS);
    cr_assert_eq(connect_other(&others[7], "dev"), MQTT_SUCCESS);
    expect_disconnect(MQTT_TAKEN_OVER, "");
    cr_assert_eq(connect_other(&others[8], "new"), MQTT_QUOTA_EXCEEDED);
    cr_assert_eq(connect_other(&others[9], "late"), MQTT_FAILED);
    fake_peer_turn(&others[9]);
    cr_assert_lt(node.connections, node.options.limits.connections);
    for (unsigned i = 0; i < 10; i++)
        close_other(&others[i]);
    stop();
}
