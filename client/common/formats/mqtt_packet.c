/*
 * mqtt_packet.c - see mqtt_packet.h. Section numbers are those of MQTT 5.0 (OASIS, 2019).
 */
#include "client/common/formats/mqtt_packet.h"

#include "storage/base/check.h"
#include "storage/text/encoding.h"

enum {
    CONNECT_RESERVED = 0x01,
    CONNECT_CLEAN_START = 0x02,
    CONNECT_WILL = 0x04,
    CONNECT_WILL_QOS = 0x18,
    CONNECT_WILL_RETAIN = 0x20,
    CONNECT_PASSWORD = 0x40,
    CONNECT_USER = 0x80,
    LEVEL_BRIDGE = 0x80,
    FLAG_RETAIN = 0x01,
    FLAG_QOS_1 = 0x02,
    FLAG_QOS_2 = 0x04,
    FLAG_DUPLICATE = 0x08,
};

const char *mqtt_packet_type_name(enum mqtt_type type)
{
    static const char *const names[] = {"reserved",  "CONNECT",  "CONNACK",     "PUBLISH",
                                        "PUBACK",    "PUBREC",   "PUBREL",      "PUBCOMP",
                                        "SUBSCRIBE", "SUBACK",   "UNSUBSCRIBE", "UNSUBACK",
                                        "PINGREQ",   "PINGRESP", "DISCONNECT",  "AUTH"};

    return names[type & 15];
}

const char *mqtt_packet_reason_name(uint8_t reason)
{
    static const char *const names[] = {"unspecified error",
                                        "malformed packet",
                                        "protocol error",
                                        "implementation specific error",
                                        "unsupported protocol version",
                                        "client identifier not valid",
                                        "bad user name or password",
                                        "not authorized",
                                        "server unavailable",
                                        "server busy",
                                        "banned",
                                        "server shutting down",
                                        "bad authentication method",
                                        "keep alive timeout",
                                        "session taken over",
                                        "topic filter invalid",
                                        "topic name invalid",
                                        "packet identifier in use",
                                        "packet identifier not found",
                                        "receive maximum exceeded",
                                        "topic alias invalid",
                                        "packet too large",
                                        "message rate too high",
                                        "quota exceeded",
                                        "administrative action",
                                        "payload format invalid",
                                        "retain not supported",
                                        "QoS not supported",
                                        "use another server",
                                        "server moved",
                                        "shared subscriptions not supported",
                                        "connection rate exceeded",
                                        "maximum connect time",
                                        "subscription identifiers not supported",
                                        "wildcard subscriptions not supported"};
    size_t at = (size_t)reason - MQTT_FAILED;

    if (reason < MQTT_FAILED)
        return "success";
    return at < sizeof names / sizeof *names ? names[at] : "unknown reason";
}

static enum err malformed(const struct mqtt_packet *packet, const char *why)
{
    return err_set(ERR_INVALID, "malformed MQTT %s packet: %s", mqtt_packet_type_name(packet->type),
                   why);
}

static enum err check_end(const struct mqtt_packet *packet, const struct reader *reader)
{
    if (reader_done(reader))
        return ERR_OK;
    return malformed(packet, reader->bad ? "a field is truncated or invalid"
                                         : "there are bytes after its last field");
}

/* ---- Data types (1.5) ---------------------------------------------------------------------- */

static uint32_t get_number(struct reader *reader, size_t size)
{
    uint32_t value = 0;

    if (reader_left(reader) < size) {
        reader->bad = true;
        return 0;
    }
    while (size-- > 0)
        value = value << 8 | *reader->at++;
    return value;
}

static uint32_t get_varint(struct reader *reader)
{
    uint32_t value = 0;

    for (unsigned shift = 0; shift < 28; shift += 7) {
        uint32_t byte = get_number(reader, 1);

        value |= (byte & 0x7f) << shift;
        if (byte < 0x80)
            return value;
    }
    reader->bad = true;
    return 0;
}

static struct slice get_bytes(struct reader *reader, size_t size)
{
    struct slice bytes = {(const char *)reader->at, size};

    if (reader->bad || reader_left(reader) < size) {
        reader->bad = true;
        return (struct slice){"", 0};
    }
    reader->at += size;
    return bytes;
}

static struct slice get_binary(struct reader *reader)
{
    return get_bytes(reader, get_number(reader, 2));
}

static bool is_string(struct slice text)
{
    return encoding_valid(text) == text.size && memchr(text.data, 0, text.size) == NULL;
}

static struct slice get_string(struct reader *reader)
{
    struct slice text = get_binary(reader);

    reader->bad |= !is_string(text);
    return text;
}

static uint16_t get_id(struct reader *reader)
{
    uint16_t id = (uint16_t)get_number(reader, 2);

    reader->bad |= id == 0;
    return id;
}

static void put_number(struct bytes *out, uint32_t value, size_t size)
{
    uint8_t *at = bytes_add(out, size);

    for (; at != NULL && size > 0; value >>= 8)
        at[--size] = (uint8_t)value;
}

static void put_binary(struct bytes *out, struct slice bytes)
{
    CHECK(bytes.size <= MQTT_STRING_MAX);
    put_number(out, (uint32_t)bytes.size, 2);
    bytes_put(out, bytes.data, bytes.size);
}

/* Reserve one byte for the size of what follows. Returns where that starts, for end_sized(). */
static size_t begin_sized(struct bytes *out)
{
    bytes_put_u8(out, 0);
    return out->size;
}

static void end_sized(struct bytes *out, size_t start)
{
    size_t size = out->size - start, more = 0;

    CHECK(size <= MQTT_BODY_MAX);
    for (size_t rest = size >> 7; rest > 0; rest >>= 7)
        more++;
    if (out->failed || (more > 0 && bytes_add(out, more) == NULL))
        return;
    if (more > 0)
        memmove(out->data + start + more, out->data + start, size);
    for (size_t i = 0; i <= more; i++, size >>= 7)
        out->data[start - 1 + i] = (uint8_t)((size & 0x7f) | (i < more ? 0x80 : 0));
}

/* ---- Framing (2.1) ------------------------------------------------------------------------- */

static uint8_t fixed_flags(enum mqtt_type type)
{
    return type == MQTT_PUBREL || type == MQTT_SUBSCRIBE || type == MQTT_UNSUBSCRIBE ? FLAG_QOS_1
                                                                                     : 0;
}

static size_t begin_packet(struct bytes *out, enum mqtt_type type, unsigned flags)
{
    bytes_put_u8(out, (uint8_t)((unsigned)type << 4 | fixed_flags(type) | flags));
    return begin_sized(out);
}

static bool flags_are_valid(const struct mqtt_packet *packet)
{
    if (packet->type == MQTT_PUBLISH)
        return (packet->flags >> 1 & 3) != 3;
    return !(packet->flags & FLAG_QOS_2); /* The first bytes of HTTP's GET and of TLS have it. */
}

enum err mqtt_packet_next(const uint8_t *data, size_t size, struct mqtt_packet *packet)
{
    uint32_t body_size = 0, at = 1;

    packet->size = 0;
    if (size == 0)
        return ERR_END;
    packet->type = (enum mqtt_type)(data[0] >> 4);
    packet->flags = data[0] & 15;
    if (data[0] >> 4 == 0 || !flags_are_valid(packet))
        return err_set(ERR_INVALID, "not an MQTT packet: its first byte is 0x%02x", data[0]);
    do {
        if (at == MQTT_HEADER_MAX)
            return malformed(packet, "its length has more than four bytes");
        if (at == size)
            return ERR_END;
        body_size |= (uint32_t)(data[at] & 0x7f) << 7 * (at - 1);
    } while (data[at++] >= 0x80);
    packet->size = at + body_size;
    if (size < packet->size)
        return ERR_END;
    packet->body = (struct slice){(const char *)data + at, body_size};
    return ERR_OK;
}

static struct reader read_body(const struct mqtt_packet *packet)
{
    return reader_on(packet->body.data, packet->body.size);
}

/* ---- Properties (2.2.2) -------------------------------------------------------------------- */

/* The first three are also sizes in bytes. */
enum kind { FLAG = 1, U16 = 2, U32 = 4, VARINT, STRING, BINARY, PAIR };

enum {
    SUBSCRIPTION_ID = 0x0b,
    ASSIGNED_CLIENT_ID = 0x12,
    AUTH_METHOD = 0x15,
    REASON_STRING = 0x1f,
    USER_PROPERTY = 0x26,
};

/* Where a property may be: a bit for each packet type, and that of the reserved type for a will. */
enum {
    IN_WILL = 1,
    IN_CONNECT = 1 << MQTT_CONNECT,
    IN_CONNACK = 1 << MQTT_CONNACK,
    IN_PUBLISH = 1 << MQTT_PUBLISH,
    IN_SUBSCRIBE = 1 << MQTT_SUBSCRIBE,
    IN_DISCONNECT = 1 << MQTT_DISCONNECT,
    IN_MESSAGE = IN_WILL | IN_PUBLISH,
    IN_BOTH = IN_CONNECT | IN_CONNACK,
    IN_ANY = 0xffff,
    IN_RESPONSE = IN_ANY & ~(IN_MESSAGE | IN_CONNECT | IN_SUBSCRIBE | 1 << MQTT_UNSUBSCRIBE),
};

static const struct {
    uint8_t kind;
    uint16_t places;
    bool is_positive;
} property_table[MQTT_PROPERTIES] = {
    [0x01] = {FLAG, IN_MESSAGE, false},   /* Payload Format Indicator */
    [0x02] = {U32, IN_MESSAGE, false},    /* Message Expiry Interval */
    [0x03] = {STRING, IN_MESSAGE, false}, /* Content Type */
    [0x08] = {STRING, IN_MESSAGE, false}, /* Response Topic */
    [0x09] = {BINARY, IN_MESSAGE, false}, /* Correlation Data */
    [SUBSCRIPTION_ID] = {VARINT, IN_PUBLISH | IN_SUBSCRIBE, true},
    [MQTT_SESSION_EXPIRY] = {U32, IN_BOTH | IN_DISCONNECT, false},
    [ASSIGNED_CLIENT_ID] = {STRING, IN_CONNACK, false},
    [MQTT_SERVER_KEEP_ALIVE] = {U16, IN_CONNACK, false},
    [AUTH_METHOD] = {STRING, IN_BOTH, false},
    [0x16] = {BINARY, IN_BOTH, false}, /* Authentication Data */
    [MQTT_REQUEST_PROBLEM_INFORMATION] = {FLAG, IN_CONNECT, false},
    [MQTT_WILL_DELAY] = {U32, IN_WILL, false},
    [0x19] = {FLAG, IN_CONNECT, false},                   /* Request Response Information */
    [0x1a] = {STRING, IN_CONNACK, false},                 /* Response Information */
    [0x1c] = {STRING, IN_CONNACK | IN_DISCONNECT, false}, /* Server Reference */
    [REASON_STRING] = {STRING, IN_RESPONSE, false},
    [MQTT_RECEIVE_MAXIMUM] = {U16, IN_BOTH, true},
    [MQTT_TOPIC_ALIAS_MAXIMUM] = {U16, IN_BOTH, false},
    [MQTT_TOPIC_ALIAS] = {U16, IN_PUBLISH, true},
    [MQTT_MAXIMUM_QOS] = {FLAG, IN_CONNACK, false},
    [0x25] = {FLAG, IN_CONNACK, false}, /* Retain Available */
    [USER_PROPERTY] = {PAIR, IN_ANY, false},
    [MQTT_MAXIMUM_PACKET_SIZE] = {U32, IN_BOTH, true},
    [0x28] = {FLAG, IN_CONNACK, false}, /* Wildcard Subscription Available */
    [MQTT_SUBSCRIPTION_IDS_AVAILABLE] = {FLAG, IN_CONNACK, false},
    [MQTT_SHARED_SUBSCRIPTIONS_AVAILABLE] = {FLAG, IN_CONNACK, false},
};

static void get_property(struct reader *reader, uint32_t id, struct mqtt_properties *properties)
{
    enum kind kind = property_table[id].kind;
    struct slice text;

    if (kind <= VARINT) {
        uint32_t value = kind == VARINT ? get_varint(reader) : get_number(reader, kind);

        reader->bad |=
            (kind == FLAG && value > 1) || (property_table[id].is_positive && value == 0);
        properties->numbers[id] = value;
        return;
    }
    text = kind == BINARY ? get_binary(reader) : get_string(reader);
    if (kind == PAIR)
        get_string(reader);
    else if (id == ASSIGNED_CLIENT_ID)
        properties->assigned_client_id = text;
    else if (id == AUTH_METHOD)
        properties->auth_method = text;
    else if (id == REASON_STRING)
        properties->reason_string = text;
}

/* `place` is one of the IN_ bits. `numbers` is not cleared, since `present` says what is valid. */
static void get_properties(struct reader *reader, enum mqtt_version version, unsigned place,
                           struct mqtt_properties *properties)
{
    struct slice bytes =
        version == MQTT_V5 ? get_bytes(reader, get_varint(reader)) : (struct slice){0};
    struct reader list = reader_on(bytes.data, bytes.size);

    properties->present = 0;
    properties->assigned_client_id = (struct slice){0};
    properties->auth_method = (struct slice){0};
    properties->reason_string = (struct slice){0};
    while (reader_left(&list) > 0) {
        uint32_t id = get_number(&list, 1);
        bool may_repeat = id == USER_PROPERTY || (id == SUBSCRIPTION_ID && place == IN_PUBLISH);

        if (id >= MQTT_PROPERTIES || !(property_table[id].places & place) ||
            (properties->present >> id & 1 && !may_repeat)) {
            list.bad = true;
            break;
        }
        properties->present |= UINT64_C(1) << id;
        get_property(&list, id, properties);
    }
    reader->bad |= list.bad;
}

static void skip_properties(struct reader *reader, enum mqtt_version version, unsigned place)
{
    struct mqtt_properties properties;

    get_properties(reader, version, place, &properties);
}

static void put_text_property(struct bytes *out, uint8_t id, struct slice text)
{
    if (text.size == 0)
        return;
    bytes_put_u8(out, id);
    put_binary(out, text);
}

/* NULL: an empty list. */
static void put_properties(struct bytes *out, enum mqtt_version version,
                           const struct mqtt_properties *properties)
{
    size_t start;

    if (version != MQTT_V5)
        return;
    start = begin_sized(out);
    if (properties == NULL)
        return;
    for (unsigned id = 0; id < MQTT_PROPERTIES; id++) {
        if (properties->present >> id & 1 && property_table[id].kind <= U32) {
            bytes_put_u8(out, (uint8_t)id);
            put_number(out, properties->numbers[id], property_table[id].kind);
        }
    }
    put_text_property(out, ASSIGNED_CLIENT_ID, properties->assigned_client_id);
    put_text_property(out, AUTH_METHOD, properties->auth_method);
    put_text_property(out, REASON_STRING, properties->reason_string);
    end_sized(out, start);
}

/* ---- CONNECT and CONNACK (3.1, 3.2) -------------------------------------------------------- */

static struct slice protocol_name(unsigned level)
{
    return slice_from_text(level == MQTT_V31 ? "MQIsdp" : "MQTT");
}

static void put_will(struct bytes *out, const struct mqtt_connect *connect)
{
    struct mqtt_properties properties = {0};

    if (connect->will.delay_s > 0)
        mqtt_packet_set(&properties, MQTT_WILL_DELAY, connect->will.delay_s);
    put_properties(out, connect->version, &properties);
    put_binary(out, connect->will.topic);
    put_binary(out, connect->will.payload);
}

void mqtt_packet_put_connect(struct bytes *out, const struct mqtt_connect *connect)
{
    size_t start = begin_packet(out, MQTT_CONNECT, 0);
    bool has_password = connect->password.data != NULL;
    /* Before MQTT 5, a password needs a user name, which may be empty. */
    bool has_user = connect->user.data != NULL || (has_password && connect->version != MQTT_V5);

    put_binary(out, protocol_name(connect->version));
    bytes_put_u8(out, (uint8_t)(connect->version | (connect->is_bridge ? LEVEL_BRIDGE : 0)));
    bytes_put_u8(out,
                 (uint8_t)((connect->clean_start ? CONNECT_CLEAN_START : 0) |
                           (connect->will.topic.size > 0 ? CONNECT_WILL : 0) |
                           (has_user ? CONNECT_USER : 0) | (has_password ? CONNECT_PASSWORD : 0)));
    put_number(out, connect->keep_alive_s, 2);
    put_properties(out, connect->version, &connect->properties);
    put_binary(out, connect->client_id);
    if (connect->will.topic.size > 0)
        put_will(out, connect);
    if (has_user)
        put_binary(out, connect->user);
    if (has_password)
        put_binary(out, connect->password);
    end_sized(out, start);
}

static bool connect_flags_are_valid(uint32_t flags)
{
    if (flags & CONNECT_RESERVED || (flags & CONNECT_WILL_QOS) == CONNECT_WILL_QOS)
        return false;
    return flags & CONNECT_WILL || !(flags & (CONNECT_WILL_QOS | CONNECT_WILL_RETAIN));
}

static void get_will(struct reader *reader, struct mqtt_connect *connect)
{
    struct mqtt_properties properties;

    get_properties(reader, connect->version, IN_WILL, &properties);
    connect->will.delay_s = mqtt_packet_number(&properties, MQTT_WILL_DELAY, 0);
    connect->will.topic = get_string(reader);
    connect->will.payload = get_binary(reader);
}

enum err mqtt_packet_get_connect(const struct mqtt_packet *packet, struct mqtt_connect *connect)
{
    struct reader reader = read_body(packet);
    struct slice name = get_binary(&reader);
    uint32_t byte = get_number(&reader, 1), level = byte & ~(uint32_t)LEVEL_BRIDGE;
    uint32_t flags = get_number(&reader, 1);

    if (reader.bad || !(slice_equal(name, protocol_name(MQTT_V31)) ||
                        slice_equal(name, protocol_name(MQTT_V311))))
        return malformed(packet, "the protocol name is not MQTT");
    if (level < MQTT_V31 || level > MQTT_V5 || !slice_equal(name, protocol_name(level)))
        return err_set(ERR_VERSION, "MQTT protocol level %u is not supported; use MQTT 3.1.1 or 5",
                       level);
    if (level != MQTT_V31 && !connect_flags_are_valid(flags))
        return malformed(packet, "its flags are invalid");
    if (level == MQTT_V311 && flags & CONNECT_PASSWORD && !(flags & CONNECT_USER))
        return malformed(packet, "in MQTT 3.1.1, a password requires a user name");
    *connect = (struct mqtt_connect){.version = (enum mqtt_version)level,
                                     .is_bridge = byte & LEVEL_BRIDGE,
                                     .clean_start = flags & CONNECT_CLEAN_START};
    connect->keep_alive_s = (uint16_t)get_number(&reader, 2);
    get_properties(&reader, connect->version, IN_CONNECT, &connect->properties);
    connect->client_id = get_string(&reader);
    if (flags & CONNECT_WILL)
        get_will(&reader, connect);
    /* In MQTT 3.1, the length of the packet takes precedence over these two flags. */
    if (flags & CONNECT_USER && (level != MQTT_V31 || reader_left(&reader) > 0))
        connect->user = get_binary(&reader);
    if (flags & CONNECT_PASSWORD && (level != MQTT_V31 || reader_left(&reader) > 0))
        connect->password = get_binary(&reader);
    return check_end(packet, &reader);
}

/* The reasons that the return codes of MQTT 3 stand for. */
static const uint8_t old_reasons[] = {MQTT_SUCCESS,     MQTT_BAD_VERSION,  MQTT_BAD_CLIENT_ID,
                                      MQTT_UNAVAILABLE, MQTT_BAD_PASSWORD, MQTT_NOT_AUTHORIZED};
enum { OLD_BAD_VERSION = 1, OLD_UNAVAILABLE = 3 };

void mqtt_packet_put_connack(struct bytes *out, enum mqtt_version version,
                             const struct mqtt_connack *connack)
{
    size_t start = begin_packet(out, MQTT_CONNACK, 0);
    const uint8_t *old = memchr(old_reasons, connack->reason, sizeof old_reasons);

    bytes_put_u8(out, connack->session_present && version != MQTT_V31);
    if (version == MQTT_V5)
        bytes_put_u8(out, connack->reason);
    else
        bytes_put_u8(out, (uint8_t)(old != NULL ? old - old_reasons : OLD_UNAVAILABLE));
    put_properties(out, version, &connack->properties);
    end_sized(out, start);
}

enum err mqtt_packet_get_connack(const struct mqtt_packet *packet, enum mqtt_version version,
                                 struct mqtt_connack *connack)
{
    struct reader reader = read_body(packet);
    uint32_t flags = get_number(&reader, 1), code = get_number(&reader, 1);

    if (flags > 1)
        return malformed(packet, "its flags are invalid");
    if (code == OLD_BAD_VERSION && reader_done(&reader))
        version = MQTT_V311;
    if (version == MQTT_V5 ? code != MQTT_SUCCESS && code < MQTT_FAILED
                           : code >= sizeof old_reasons)
        return malformed(packet, "its return code is unknown");
    *connack = (struct mqtt_connack){
        .session_present = flags, .reason = version == MQTT_V5 ? (uint8_t)code : old_reasons[code]};
    /* Some servers leave out the empty properties of a refusal. */
    if (code == MQTT_SUCCESS || reader_left(&reader) > 0)
        get_properties(&reader, version, IN_CONNACK, &connack->properties);
    return check_end(packet, &reader);
}

/* ---- PUBLISH and its acknowledgments (3.3 to 3.7) ------------------------------------------ */

void mqtt_packet_put_publish(struct bytes *out, enum mqtt_version version,
                             const struct mqtt_publish *publish)
{
    size_t start = begin_packet(out, MQTT_PUBLISH,
                                (publish->duplicate ? FLAG_DUPLICATE : 0u) |
                                    (unsigned)publish->qos << 1 | publish->retain);

    put_binary(out, publish->topic);
    if (publish->qos > 0)
        put_number(out, publish->id, 2);
    put_properties(out, version, NULL);
    bytes_put(out, publish->payload.data, publish->payload.size);
    end_sized(out, start);
}

static __attribute__((noinline)) bool is_valid_bytewise(struct slice topic)
{
    static const bool is_forbidden[256] = {[0] = true, ['+'] = true, ['#'] = true};
    unsigned all = 0, forbidden = 0;

    for (size_t i = 0; i < topic.size; i++) {
        uint8_t byte = (uint8_t)topic.data[i];

        all |= byte;
        forbidden |= is_forbidden[byte];
    }
    return !forbidden && (all < 0x80 || encoding_valid(topic) == topic.size);
}

/* The result is 0 if all eight bytes are ASCII above '+', which is the highest forbidden byte. */
static uint64_t unusual_bytes(const char *at)
{
    const uint64_t ones = UINT64_C(0x0101010101010101);
    uint64_t word;

    memcpy(&word, at, sizeof word);
    return (word | (word - ones * ('+' + 1))) & ones << 7;
}

bool mqtt_packet_topic_is_valid(struct slice topic)
{
    uint64_t unusual = topic.size < 8 ? 1 : unusual_bytes(topic.data + topic.size - 8);

    for (size_t at = 0; at + 8 < topic.size; at += 8)
        unusual |= unusual_bytes(topic.data + at);
    return unusual == 0 || is_valid_bytewise(topic);
}

/* Take the properties of MQTT 5 from the start of the payload. False: they are invalid. */
static __attribute__((noinline)) bool take_properties(struct mqtt_publish *publish)
{
    struct reader reader = reader_on(publish->payload.data, publish->payload.size);
    struct mqtt_properties properties;

    get_properties(&reader, MQTT_V5, IN_PUBLISH, &properties);
    if (reader.bad)
        return false;
    publish->topic_alias = (uint16_t)mqtt_packet_number(&properties, MQTT_TOPIC_ALIAS, 0);
    publish->payload = get_bytes(&reader, reader_left(&reader));
    return true;
}

enum err mqtt_packet_get_publish(const struct mqtt_packet *packet, enum mqtt_version version,
                                 struct mqtt_publish *publish)
{
    const uint8_t *body = (const uint8_t *)packet->body.data;
    uint8_t qos = packet->flags >> 1 & 3;
    size_t size = packet->body.size, topic_size = size >= 2 ? (size_t)(body[0] << 8 | body[1]) : 0;
    size_t at = 2 + topic_size + (qos > 0 ? 2 : 0);

    if (at > size) {
        *publish = (struct mqtt_publish){0};
        return malformed(packet, "a field is truncated or invalid");
    }
    *publish =
        (struct mqtt_publish){.topic = {packet->body.data + 2, topic_size},
                              .payload = {packet->body.data + at, size - at},
                              .id = (uint16_t)(qos > 0 ? body[at - 2] << 8 | body[at - 1] : 0),
                              .qos = qos,
                              .retain = packet->flags & FLAG_RETAIN,
                              .duplicate = packet->flags & FLAG_DUPLICATE,
                              .is_framed = true};
    if (version == MQTT_V5 && at < size && body[at] == 0) /* It has no properties. */
        publish->payload = (struct slice){packet->body.data + at + 1, size - at - 1};
    else if (version == MQTT_V5 && !take_properties(publish))
        return malformed(packet, "its properties are invalid");
    if (publish->topic.size == 0 && publish->topic_alias == 0)
        return malformed(packet, "its topic is empty");
    if (!mqtt_packet_topic_is_valid(publish->topic))
        return malformed(packet, "its topic has a wildcard or a NUL, or is not UTF-8");
    return ERR_OK;
}

void mqtt_packet_put_ack(struct bytes *out, enum mqtt_version version, enum mqtt_type type,
                         struct mqtt_ack ack)
{
    bool has_reason = version == MQTT_V5 && ack.reason != MQTT_SUCCESS;
    uint8_t *at = bytes_add(out, 4u + has_reason);

    if (at == NULL)
        return;
    at[0] = (uint8_t)((unsigned)type << 4 | fixed_flags(type));
    at[1] = (uint8_t)(2 + has_reason);
    at[2] = (uint8_t)(ack.id >> 8);
    at[3] = (uint8_t)ack.id;
    if (has_reason)
        at[4] = ack.reason;
}

/* The optional end of an acknowledgment or a DISCONNECT: a reason, and then properties. */
static uint8_t get_reason(struct reader *reader, enum mqtt_version version, enum mqtt_type type,
                          struct slice *ret_text)
{
    struct mqtt_properties properties;
    uint8_t reason;

    *ret_text = (struct slice){0};
    if (version != MQTT_V5 || reader_left(reader) == 0)
        return MQTT_SUCCESS;
    reason = (uint8_t)get_number(reader, 1);
    if (reader_left(reader) > 0) {
        get_properties(reader, version, 1u << type, &properties);
        *ret_text = properties.reason_string;
    }
    return reason;
}

enum err mqtt_packet_get_ack(const struct mqtt_packet *packet, enum mqtt_version version,
                             struct mqtt_ack *ack)
{
    struct reader reader = read_body(packet);
    struct slice text;

    ack->id = (uint16_t)get_number(&reader, 2); /* Also 0, after a PUBLISH that had it. */
    ack->reason = get_reason(&reader, version, packet->type, &text);
    if (version != MQTT_V5)
        get_bytes(&reader, reader_left(&reader));
    return check_end(packet, &reader);
}

/* ---- Subscriptions (3.8 to 3.11, 4.7) ------------------------------------------------------ */

void mqtt_packet_put_subscribe(struct bytes *out, enum mqtt_version version, enum mqtt_type type,
                               uint16_t id, const struct slice *filters, size_t count,
                               uint8_t options)
{
    size_t start = begin_packet(out, type, 0);

    put_number(out, id, 2);
    put_properties(out, version, NULL);
    for (size_t i = 0; i < count; i++) {
        put_binary(out, filters[i]);
        if (type == MQTT_SUBSCRIBE)
            bytes_put_u8(out, version == MQTT_V5 ? options : options & 3);
    }
    end_sized(out, start);
}

bool mqtt_packet_next_filter(struct mqtt_subscribe *subscribe, struct slice *ret_filter,
                             uint8_t *ret_options)
{
    if (reader_left(&subscribe->filters) == 0)
        return false;
    *ret_filter = get_string(&subscribe->filters);
    *ret_options = subscribe->has_options ? (uint8_t)get_number(&subscribe->filters, 1) : 0;
    return !subscribe->filters.bad;
}

enum err mqtt_packet_get_subscribe(const struct mqtt_packet *packet, enum mqtt_version version,
                                   struct mqtt_subscribe *subscribe)
{
    struct mqtt_subscribe all = {.has_options = packet->type == MQTT_SUBSCRIBE,
                                 .filters = read_body(packet)};
    struct mqtt_properties properties;
    struct slice filter;
    uint8_t options;

    all.id = get_id(&all.filters);
    get_properties(&all.filters, version, 1u << packet->type, &properties);
    all.has_subscription_id = properties.present >> SUBSCRIPTION_ID & 1;
    *subscribe = all;
    for (; mqtt_packet_next_filter(&all, &filter, &options); subscribe->count++) {
        if (!mqtt_packet_filter_is_valid(filter))
            return malformed(packet, "a topic filter is empty, or has a misplaced wildcard");
        if ((options & 3) == 3 || options >= (version == MQTT_V5 ? 0x30 : 3))
            return malformed(packet, "the options of a topic filter are invalid");
    }
    if (!all.filters.bad && subscribe->count == 0 && version != MQTT_V31)
        return malformed(packet, "it has no topic filter");
    return check_end(packet, &all.filters);
}

bool mqtt_packet_filter_is_valid(struct slice filter)
{
    for (size_t i = 0; i < filter.size; i++) {
        char byte = filter.data[i];

        if (byte != '+' && byte != '#')
            continue;
        if ((i > 0 && filter.data[i - 1] != '/') ||
            (i + 1 < filter.size && (byte == '#' || filter.data[i + 1] != '/')))
            return false;
    }
    return filter.size > 0;
}

bool mqtt_packet_filter_matches(struct slice filter, struct slice topic)
{
    size_t at = 0;

    if (topic.size > 0 && topic.data[0] == '$' && filter.data[0] != '$')
        return false;
    for (size_t i = 0; i < filter.size; i++) {
        if (filter.data[i] == '#')
            return true;
        if (filter.data[i] == '+') {
            while (at < topic.size && topic.data[at] != '/')
                at++;
        } else if (at == topic.size) { /* `a/#` matches `a`. */
            return i + 2 == filter.size && filter.data[i + 1] == '#';
        } else if (filter.data[i] != topic.data[at++]) {
            return false;
        }
    }
    return at == topic.size;
}

void mqtt_packet_put_suback(struct bytes *out, enum mqtt_version version, enum mqtt_type type,
                            const struct mqtt_suback *suback)
{
    size_t start = begin_packet(out, type, 0);

    put_number(out, suback->id, 2);
    put_properties(out, version, NULL);
    if (version == MQTT_V5 || type == MQTT_SUBACK)
        bytes_put(out, suback->reasons.data, suback->reasons.size);
    end_sized(out, start);
}

enum err mqtt_packet_get_suback(const struct mqtt_packet *packet, enum mqtt_version version,
                                struct mqtt_suback *suback)
{
    struct reader reader = read_body(packet);

    suback->id = get_id(&reader);
    skip_properties(&reader, version, 1u << packet->type);
    suback->reasons = (struct slice){0};
    if (version == MQTT_V5 || packet->type == MQTT_SUBACK) {
        suback->reasons = get_bytes(&reader, reader_left(&reader));
        reader.bad |= suback->reasons.size == 0;
    }
    return check_end(packet, &reader);
}

/* ---- PINGREQ, PINGRESP and DISCONNECT (3.12 to 3.14) --------------------------------------- */

void mqtt_packet_put_empty(struct bytes *out, enum mqtt_type type)
{
    begin_packet(out, type, 0);
}

void mqtt_packet_put_disconnect(struct bytes *out, enum mqtt_version version,
                                const struct mqtt_disconnect *disconnect)
{
    size_t start = begin_packet(out, MQTT_DISCONNECT, 0);

    if (version == MQTT_V5) {
        bytes_put_u8(out, disconnect->reason);
        put_properties(out, version, &(struct mqtt_properties){.reason_string = disconnect->text});
    }
    end_sized(out, start);
}

enum err mqtt_packet_get_disconnect(const struct mqtt_packet *packet, enum mqtt_version version,
                                    struct mqtt_disconnect *disconnect)
{
    struct reader reader = read_body(packet);

    disconnect->reason = get_reason(&reader, version, MQTT_DISCONNECT, &disconnect->text);
    return check_end(packet, &reader);
}
