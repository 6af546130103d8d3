/*
 * MQTT packets, against bytes that are written out as the specifications lay them out.
 */
#include <criterion/criterion.h>
#include <stdlib.h>

#include "client/common/formats/mqtt_packet.h"

#define S(text) ((struct slice){text, sizeof text - 1})

static struct bytes out;

static void free_out(void)
{
    bytes_fini(&out);
}

TestSuite(mqtt_packet, .fini = free_out);

static struct mqtt_packet whole(struct slice bytes)
{
    struct mqtt_packet packet;

    cr_assert_eq(mqtt_packet_next((const uint8_t *)bytes.data, bytes.size, &packet), ERR_OK);
    cr_assert_eq(packet.size, bytes.size);
    return packet;
}

static struct mqtt_packet expect_out(struct slice bytes)
{
    cr_assert_eq(out.size, bytes.size);
    cr_assert_arr_eq(out.data, bytes.data, bytes.size);
    bytes_clear(&out);
    return whole(bytes);
}

static enum err decode(const struct mqtt_packet *packet, enum mqtt_version version)
{
    switch (packet->type) {
    case MQTT_CONNECT:
        return mqtt_packet_get_connect(packet, &(struct mqtt_connect){0});
    case MQTT_CONNACK:
        return mqtt_packet_get_connack(packet, version, &(struct mqtt_connack){0});
    case MQTT_PUBLISH:
        return mqtt_packet_get_publish(packet, version, &(struct mqtt_publish){0});
    case MQTT_SUBSCRIBE:
    case MQTT_UNSUBSCRIBE:
        return mqtt_packet_get_subscribe(packet, version, &(struct mqtt_subscribe){0});
    case MQTT_SUBACK:
    case MQTT_UNSUBACK:
        return mqtt_packet_get_suback(packet, version, &(struct mqtt_suback){0});
    case MQTT_DISCONNECT:
        return mqtt_packet_get_disconnect(packet, version, &(struct mqtt_disconnect){0});
    default:
        return mqtt_packet_get_ack(packet, version, &(struct mqtt_ack){0});
    }
}

Test(mqtt_packet, lengths_are_right_at_the_bounds_of_each_width)
{
    const struct {
        size_t size;
        struct slice header;
    } cases[] = {{127, S("\x30\x7f")},
                 {128, S("\x30\x80\x01")},
                 {16383, S("\x30\xff\x7f")},
                 {16384, S("\x30\x80\x80\x01")},
                 {2097151, S("\x30\xff\xff\x7f")},
                 {2097152, S("\x30\x80\x80\x80\x01")}};
    char *payload = calloc(1, 2097152);
    struct mqtt_packet packet;

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct mqtt_publish publish = {.topic = S("t"), .payload = {payload, cases[i].size - 3}};

        bytes_clear(&out);
        mqtt_packet_put_publish(&out, MQTT_V311, &publish);
        cr_assert_arr_eq(out.data, cases[i].header.data, cases[i].header.size);
        for (size_t size = 0; size <= cases[i].header.size; size++) {
            cr_assert_eq(mqtt_packet_next(out.data, size, &packet), ERR_END);
            cr_assert_eq(packet.size, size < cases[i].header.size ? 0 : out.size);
        }
        packet = whole((struct slice){(char *)out.data, out.size});
        cr_assert_eq(mqtt_packet_get_publish(&packet, MQTT_V311, &publish), ERR_OK);
        cr_assert(slice_equal(publish.topic, S("t")) && publish.payload.size == cases[i].size - 3);
    }
    free(payload);
}

Test(mqtt_packet, a_bad_header_is_found_before_the_body_arrives)
{
    const struct slice cases[] = {
        S("\x00"), S("\x14"), S("\x36"), S("\x66"), S("\x84"),
        S("\x16"), S("G"),    S("\xa6"), S("\xc4"), S("\x30\x80\x80\x80\x80")};

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        cr_assert_eq(mqtt_packet_next((const uint8_t *)cases[i].data, cases[i].size,
                                      &(struct mqtt_packet){0}),
                     ERR_INVALID, "case %zu", i);
}

Test(mqtt_packet, connect_in_each_version)
{
    struct mqtt_connect connect = {.version = MQTT_V311,
                                   .clean_start = true,
                                   .keep_alive_s = 10,
                                   .client_id = S("i"),
                                   .password = S("p")};
    struct mqtt_packet packet;

    mqtt_packet_put_connect(&out, &connect);
    expect_out(S("\x10\x12\0\4MQTT\4\xc2\0\x0a\0\1i\0\0\0\1p"));
    connect.version = MQTT_V5;
    mqtt_packet_set(&connect.properties, MQTT_SESSION_EXPIRY, 0x01020304);
    mqtt_packet_put_connect(&out, &connect);
    packet = expect_out(S("\x10\x16\0\4MQTT\5\x42\0\x0a\5\x11\1\2\3\4\0\1i\0\1p"));
    cr_assert_eq(mqtt_packet_get_connect(&packet, &connect), ERR_OK);
    cr_assert_eq(mqtt_packet_number(&connect.properties, MQTT_SESSION_EXPIRY, 0), 0x01020304);
    cr_assert(connect.user.data == NULL && slice_equal(connect.password, S("p")));

    /* A bridge of MQTT 3.1, with a will. */
    packet = whole(S("\x10\x18\0\6MQIsdp\x83\xac\1\0\0\1i\0\1w\0\1\xff\0\1u"));
    cr_assert_eq(mqtt_packet_get_connect(&packet, &connect), ERR_OK);
    cr_assert(connect.version == MQTT_V31 && connect.is_bridge && !connect.clean_start);
    cr_assert(connect.keep_alive_s == 256 && slice_equal(connect.user, S("u")));
    cr_assert(slice_equal(connect.will.topic, S("w")));
    cr_assert(slice_equal(connect.will.payload, S("\xff")));
    connect = (struct mqtt_connect){.version = MQTT_V5, .will = {S("w"), S("x"), 7}};
    mqtt_packet_put_connect(&out, &connect);
    packet = expect_out(S("\x10\x19\0\4MQTT\5\4\0\0\0\0\0\5\x18\0\0\0\7\0\1w\0\1x"));
    cr_assert(mqtt_packet_get_connect(&packet, &connect) == ERR_OK && connect.will.delay_s == 7);
    packet = whole(S("\x10\x0c\0\4MQTT\6\2\0\0\0\0"));
    cr_assert_eq(mqtt_packet_get_connect(&packet, &connect), ERR_VERSION);
}

Test(mqtt_packet, connack_translates_the_codes_of_older_versions)
{
    struct mqtt_connack connack = {.reason = MQTT_NOT_AUTHORIZED};
    struct mqtt_packet packet;

    connack.properties.reason_string = S("no");
    mqtt_packet_put_connack(&out, MQTT_V311, &connack);
    packet = expect_out(S("\x20\2\0\5"));
    mqtt_packet_put_connack(&out, MQTT_V5, &connack);
    expect_out(S("\x20\x08\0\x87\5\x1f\0\2no"));
    cr_assert_eq(mqtt_packet_get_connack(&packet, MQTT_V311, &connack), ERR_OK);
    cr_assert_eq(connack.reason, MQTT_NOT_AUTHORIZED);
    connack.reason = MQTT_QUOTA_EXCEEDED;
    mqtt_packet_put_connack(&out, MQTT_V311, &connack);
    expect_out(S("\x20\2\0\3"));
    packet = whole(S("\x20\2\0\1"));
    cr_assert_eq(mqtt_packet_get_connack(&packet, MQTT_V5, &connack), ERR_OK);
    cr_assert_eq(connack.reason, MQTT_BAD_VERSION);
    cr_assert_str_eq(mqtt_packet_reason_name(MQTT_BAD_PAYLOAD), "payload format invalid");
    cr_assert_str_eq(mqtt_packet_reason_name(0xa3), "unknown reason");
}

Test(mqtt_packet, publish_and_its_acknowledgments)
{
    struct mqtt_publish publish = {.topic = S("a/b"),
                                   .payload = S("1"),
                                   .id = 266,
                                   .qos = 2,
                                   .retain = true,
                                   .duplicate = true};
    struct mqtt_packet packet;
    struct mqtt_ack ack = {266, MQTT_BAD_PAYLOAD};

    mqtt_packet_put_publish(&out, MQTT_V5, &publish);
    expect_out(S("\x3d\x09\0\3a/b\1\x0a\0"
                 "1"));
    /* Two user properties, two subscription identifiers and a topic alias. */
    packet = whole(S("\x32\x1a\0\0\0\7\x14\x26\0\1k\0\1v\x26\0\0\0\0\x0b\x80\1\x0b\2\x23\0\x09x"));
    cr_assert_eq(mqtt_packet_get_publish(&packet, MQTT_V5, &publish), ERR_OK);
    cr_assert(publish.id == 7 && publish.qos == 1 && publish.topic_alias == 9 && !publish.retain);
    cr_assert(slice_equal(publish.payload, S("x")));

    mqtt_packet_put_ack(&out, MQTT_V311, MQTT_PUBREL, ack);
    expect_out(S("\x62\2\1\x0a"));
    mqtt_packet_put_ack(&out, MQTT_V5, MQTT_PUBACK, ack);
    packet = expect_out(S("\x40\3\1\x0a\x99"));
    ack = (struct mqtt_ack){0};
    cr_assert_eq(mqtt_packet_get_ack(&packet, MQTT_V5, &ack), ERR_OK);
    cr_assert(ack.id == 266 && ack.reason == MQTT_BAD_PAYLOAD);
}

Test(mqtt_packet, subscriptions_and_disconnect)
{
    const struct slice filters[] = {S("+/x"), S("#")};
    struct mqtt_suback suback = {.id = 5, .reasons = S("\1\x80")};
    struct mqtt_disconnect disconnect = {MQTT_BUSY, S("why")};
    struct mqtt_subscribe subscribe;
    struct mqtt_packet packet;
    struct slice filter;
    uint8_t options;

    mqtt_packet_put_subscribe(&out, MQTT_V311, MQTT_SUBSCRIBE, 5, filters, 1, 1 | MQTT_NO_LOCAL);
    expect_out(S("\x82\x08\0\5\0\3+/x\1"));
    mqtt_packet_put_subscribe(&out, MQTT_V5, MQTT_SUBSCRIBE, 5, filters, 2, 1 | MQTT_NO_LOCAL);
    packet = expect_out(S("\x82\x0d\0\5\0\0\3+/x\5\0\1#\5"));
    cr_assert_eq(mqtt_packet_get_subscribe(&packet, MQTT_V5, &subscribe), ERR_OK);
    cr_assert(subscribe.id == 5 && subscribe.count == 2);
    for (size_t i = 0; i < 2; i++) {
        cr_assert(mqtt_packet_next_filter(&subscribe, &filter, &options));
        cr_assert(slice_equal(filter, filters[i]) && options == 5);
    }
    cr_assert_not(mqtt_packet_next_filter(&subscribe, &filter, &options));

    mqtt_packet_put_suback(&out, MQTT_V311, MQTT_UNSUBACK, &suback);
    expect_out(S("\xb0\2\0\5"));
    mqtt_packet_put_suback(&out, MQTT_V5, MQTT_SUBACK, &suback);
    packet = expect_out(S("\x90\5\0\5\0\1\x80"));
    cr_assert_eq(mqtt_packet_get_suback(&packet, MQTT_V5, &suback), ERR_OK);
    cr_assert(slice_equal(suback.reasons, S("\1\x80")));

    mqtt_packet_put_disconnect(&out, MQTT_V311, &disconnect);
    expect_out(S("\xe0\0"));
    mqtt_packet_put_disconnect(&out, MQTT_V5, &disconnect);
    packet = expect_out(S("\xe0\x08\x89\6\x1f\0\3why"));
    cr_assert_eq(mqtt_packet_get_disconnect(&packet, MQTT_V5, &disconnect), ERR_OK);
    cr_assert(disconnect.reason == MQTT_BUSY && slice_equal(disconnect.text, S("why")));
}

Test(mqtt_packet, what_the_specifications_forbid_is_invalid)
{
    const struct {
        enum mqtt_version version;
        struct slice bytes;
        const char *what;
    } cases[] = {
        {4, S("\x10\x0c\0\4MQTX\4\2\0\0\0\0"), "protocol name"},
        {4, S("\x10\x0c\0\4MQTT\4\3\0\0\0\0"), "reserved flag"},
        {4, S("\x10\x0c\0\4MQTT\4\x22\0\0\0\0"), "retained will without a will"},
        {4, S("\x10\x11\0\4MQTT\4\x1e\0\0\0\0\0\1w\0\0"), "will with QoS 3"},
        {4, S("\x10\x0e\0\4MQTT\4\x42\0\0\0\0\0\0"), "password without a user"},
        {4, S("\x10\x0d\0\4MQTT\4\2\0\0\0\1\0"), "NUL in a string"},
        {4, S("\x10\x0d\0\4MQTT\4\2\0\0\0\0x"), "trailing byte"},
        {5, S("\x10\x10\0\4MQTT\5\2\0\0\3\x21\0\0\0\0"), "Receive Maximum 0"},
        {4, S("\x20\2\2\0"), "reserved flag of CONNACK"},
        {4, S("\x20\2\0\6"), "return code"},
        {4, S("\x30\2\0\0"), "empty topic"},
        {4, S("\x30\3\0\2t"), "truncated topic"},
        {4, S("\x30\3\0\1#"), "wildcard"},
        {4, S("\x30\3\0\1+"), "wildcard"},
        {4, S("\x30\3\0\1\0"), "NUL in a topic"},
        {4, S("\x30\5\0\3\xed\xa0\x80"), "surrogate"},
        {5, S("\x30\3\0\1t"), "no properties"},
        {5, S("\x30\5\0\1t\2\1"), "truncated properties"},
        {5, S("\x30\6\0\1t\2\1\2"), "flag above 1"},
        {5, S("\x30\x08\0\1t\4\1\0\1\0"), "repeated property"},
        {5, S("\x30\6\0\1t\2\x24\1"), "property of another packet"},
        {5, S("\x30\6\0\1t\2\x7f\1"), "unknown property"},
        {4, S("\x82\2\0\1"), "no filter"},
        {4, S("\x82\5\0\1\0\1t"), "no options"},
        {4, S("\x82\6\0\1\0\1t\4"), "option before MQTT 5"},
        {5, S("\x82\7\0\1\0\0\1t\3"), "QoS 3"},
        {5, S("\x82\7\0\1\0\0\1t\x30"), "Retain Handling 3"},
        {4, S("\xa2\6\0\1\0\2t#"), "misplaced wildcard"},
        {4, S("\x90\2\0\1"), "no return code"},
        {4, S("\xe0\1\0"), "reason before MQTT 5"},
    };

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct mqtt_packet packet = whole(cases[i].bytes);

        cr_expect_eq(decode(&packet, cases[i].version), ERR_INVALID, "%s", cases[i].what);
    }
}

Test(mqtt_packet, quirks_of_firmware_are_accepted)
{
    const struct {
        struct slice bytes;
        const char *what;
    } cases[] = {
        {S("\x10\x0f\0\6MQIsdp\3\xc2\0\0\0\1i"), "flags without a user and a password"},
        {S("\x10\x12\0\6MQIsdp\3\xc2\0\0\0\1i\0\1u"), "a flag without a password"},
        {S("\x10\x0f\0\6MQIsdp\3\x2b\0\0\0\1i"), "reserved flag, and flags of no will"},
        {S("\x12\x0f\0\6MQIsdp\3\2\0\0\0\1i"), "CONNECT with a QoS"},
        {S("\x80\6\0\1\0\1t\0"), "SUBSCRIBE without a QoS"},
        {S("\x60\2\0\1"), "PUBREL without a QoS"},
        {S("\x32\5\0\1t\0\0"), "identifier 0"},
        {S("\x40\3\0\1\0"), "reason before MQTT 5"},
        {S("\x82\2\0\1"), "no filter"},
        {S("\x10\x12\0\6MQIsdp\3\x82\0\0\0\1i\0\1\xb0"), "user name in Latin-1"},
        {S("\xe2\0"), "DISCONNECT with a QoS"},
    };

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct mqtt_packet packet = whole(cases[i].bytes);

        cr_expect_eq(decode(&packet, MQTT_V31), ERR_OK, "%s", cases[i].what);
    }
}

Test(mqtt_packet, filters_are_valid_and_match_by_levels)
{
    static const char *const invalid[] = {"", "a#", "#/a", "a+", "+a", "a/#/"};
    static const struct {
        const char *filter, *topic;
        bool matches;
    } cases[] = {
        {"a/#", "a", true},     {"a/#", "a/b/c", true},   {"a/#", "ab", false},
        {"a/+", "a", false},    {"a/+", "a/", true},      {"a/+", "a/b/c", false},
        {"+/+", "/b", true},    {"+", "/b", false},       {"+/#", "a", true},
        {"#", "$SYS/x", false}, {"+/x", "$SYS/x", false}, {"$SYS/#", "$SYS/x", true},
        {"a", "ab", false},     {"ab", "a", false},       {"a/b", "a/b", true},
    };

    for (size_t i = 0; i < sizeof invalid / sizeof *invalid; i++)
        cr_expect_not(mqtt_packet_filter_is_valid(slice_from_text(invalid[i])), "%s", invalid[i]);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct slice filter = slice_from_text(cases[i].filter);

        cr_expect(mqtt_packet_filter_is_valid(filter));
        cr_expect_eq(mqtt_packet_filter_matches(filter, slice_from_text(cases[i].topic)),
                     cases[i].matches, "%s and %s", cases[i].filter, cases[i].topic);
    }
}

Test(mqtt_packet, a_forbidden_byte_is_found_anywhere_in_a_topic)
{
    char topic[26];

    for (size_t size = 1; size <= sizeof topic; size++) {
        for (size_t i = 0; i < size * 256; i++) {
            size_t byte = i % 256;

            memset(topic, 'a', sizeof topic);
            topic[i / 256] = (char)byte;
            cr_assert_eq(mqtt_packet_topic_is_valid((struct slice){topic, size}),
                         byte != 0 && byte != '+' && byte != '#' && byte < 0x80);
        }
    }
}
