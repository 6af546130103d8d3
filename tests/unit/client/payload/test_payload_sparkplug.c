#include "client/payload/sparkplug.h"
#include "tests/support/payload_rig.h"

#define NODE   "sparkplug,group=g,node=n "
#define DEVICE "sparkplug,device=d,group=g,node=n "

/* The field numbers and data types are written out, to check those of the product. */
enum { INT = 10, LONG, FLOAT, DOUBLE, BOOLEAN, STRING, BYTES, DATA_SET, TEMPLATE };

struct spec {
    const char *name, *text;
    uint64_t alias, time, value;
    unsigned type, field, flag;
};

static struct sparkplug *source;
static struct bytes message;
static uint64_t now_ms;

static void start(void)
{
    rig_open();
    source = sparkplug_new(SIZE_MAX, SIZE_MAX);
}

static void stop(void)
{
    sparkplug_free(source);
    bytes_fini(&message);
    rig_close();
}

TestSuite(payload_sparkplug, .init = start, .fini = stop);

static void put_number(struct bytes *out, unsigned field, uint64_t value)
{
    if (value > 0)
        protobuf_put(out, (uint8_t)(field << 3), value);
}

static void put_metric(struct spec spec)
{
    struct bytes out = {0};
    unsigned field = spec.field != 0 ? spec.field : INT;

    if (spec.name != NULL)
        protobuf_put_bytes(&out, 1 << 3 | 2, slice_from_text(spec.name));
    put_number(&out, 2, spec.alias);
    put_number(&out, 3, spec.time);
    put_number(&out, 4, spec.type);
    put_number(&out, spec.flag, spec.flag > 0);
    bytes_put_varint(&out, field << 3 | (field == FLOAT    ? 5
                                         : field == DOUBLE ? 1
                                         : field >= STRING ? 2
                                                           : 0));
    if (field == FLOAT)
        bytes_put_u32(&out, (uint32_t)spec.value);
    else if (field == DOUBLE)
        bytes_put_u64(&out, spec.value);
    else if (field >= STRING)
        bytes_put_string(&out, spec.text, strlen(spec.text));
    else
        bytes_put_varint(&out, spec.value);
    protobuf_put_bytes(&message, 2 << 3 | 2, (struct slice){(const char *)out.data, out.size});
    bytes_fini(&out);
}

#define METRIC(...) put_metric((struct spec){__VA_ARGS__})

/* Decode the metrics so far, twice, since callers do. NULL: the rows do not matter. */
static void send_as(const char *levels, const char *rows)
{
    static char topic[64];
    static struct payload_message whole;

    (void)snprintf(topic, sizeof topic, "spBv1.0/%s", levels);
    whole = (struct payload_message){
        slice_from_text(topic), {(const char *)message.data, message.size}, source};
    for (int i = 0; i < 2; i++) {
        cr_assert_eq(payload_decode(rig.payload, rig.rules, &whole, &rig.result), ERR_OK);
        cr_assert(rows == NULL || strcmp(rows_text(), rows) == 0, "%s gives %s\nexpected %s", topic,
                  rows_text(), rows);
    }
    bytes_clear(&message);
}

static void send_birth(const char *levels, const char *name)
{
    METRIC(.name = "bdSeq", .type = 8, .field = LONG, .value = 4);
    METRIC(.name = name, .alias = 1, .type = 1, .value = 1);
    send_as(levels, NULL);
}

static void send_data(const char *levels, const char *rows)
{
    METRIC(.alias = 1, .value = 0xfe);
    send_as(levels, rows);
}

static bool requests_rebirth(void)
{
    struct slice topic, bytes;

    return sparkplug_rebirth(source, now_ms, 0, &topic, &bytes);
}

Test(payload_sparkplug, integers_have_the_width_and_sign_of_their_type)
{
    static const struct {
        unsigned type, field;
        uint64_t value;
        const char *row;
    } cases[] = {
        {1, INT, 0x80, NODE "v=-128i"},
        {1, INT, 0xffffff80, NODE "v=-128i"},
        {1, INT, 0x7f, NODE "v=127i"},
        {2, INT, 0xfffe, NODE "v=-2i"},
        {3, INT, 0x80000000, NODE "v=-2147483648i"},
        {3, INT, UINT64_MAX, NODE "v=-1i"},
        {4, LONG, UINT64_MAX, NODE "v=-1i"},
        {4, LONG, 0xffffffff, NODE "v=4294967295i"},
        {5, INT, 0xffffffff, NODE "v=255i"},
        {6, INT, 0xffff, NODE "v=65535i"},
        {7, INT, 0xffffffff, NODE "v=4294967295i"},
        {7, LONG, 0xffffffff, NODE "v=4294967295i"},
        {8, LONG, UINT64_MAX, NODE "v=18446744073709551615u"},
        {13, LONG, 1769860800000, NODE "v=1769860800000i"},
    };

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        METRIC(.name = "v", .type = cases[i].type, .field = cases[i].field,
               .value = cases[i].value);
        send_as("g/NDATA/n", cases[i].row);
    }
}

Test(payload_sparkplug, only_scalars_with_a_value_are_stored)
{
    METRIC(.name = "f", .field = FLOAT, .value = 0x41aa6666);
    METRIC(.name = "d", .field = DOUBLE, .value = float_to_bits(0.1));
    METRIC(.name = "b", .field = BOOLEAN, .value = 2);
    METRIC(.name = "node", .field = STRING, .text = "on");
    METRIC(.name = "nan", .field = FLOAT, .value = 0x7fc00000);
    METRIC(.name = "transient", .type = 3, .flag = 6);
    METRIC(.name = "null", .type = 3, .flag = 7);
    METRIC(.name = "bdSeq");
    METRIC(.name = "Node Control/Rebirth", .field = BOOLEAN);
    METRIC(.name = "Device Control/Reboot", .field = BOOLEAN);
    METRIC(.name = "\xff", .field = BOOLEAN);
    METRIC(.name = "latin", .field = STRING, .text = "\xe4");
    for (unsigned field = BYTES; field <= TEMPLATE; field++)
        METRIC(.name = "other", .field = field, .text = "x");
    send_as("g/DDATA/n/d", DEVICE "f=21.3,d=0.1,b=true,node_=\"on\"");
    cr_assert_eq(rig.result.left_out, 5);
    cr_assert_not(requests_rebirth());
}

Test(payload_sparkplug, a_metric_has_its_own_timestamp_or_that_of_the_payload)
{
    METRIC(.name = "a", .type = 3);
    METRIC(.name = "a", .type = 3, .time = 1769860801000, .value = 1, .flag = 5);
    METRIC(.name = "unset", .type = 3, .time = 5000);
    METRIC(.name = "huge", .type = 3, .time = UINT64_MAX);
    put_number(&message, 1, 1769860800000);
    send_as("g/NDATA/n",
            NODE "a=0i,unset=0i,huge=0i 1769860800000000000\n" NODE "a=1i 1769860801000000000");
}

Test(payload_sparkplug, a_birth_gives_names_and_types_until_the_next)
{
    send_birth("g/NBIRTH/n", "a");
    send_birth("g/DBIRTH/n/d", "b");
    send_birth("h/NBIRTH/n", "other");
    send_data("g/NDATA/n", NODE "a=-2i");
    send_data("g/DDATA/n/d", DEVICE "b=-2i");
    METRIC(.name = "a", .value = 0xff);
    send_as("g/NDATA/n", NODE "a=-1i");
    send_birth("g/DBIRTH/n/d", "c");
    send_data("g/DDATA/n/d", DEVICE "c=-2i");
    cr_assert_not(requests_rebirth());

    send_birth("g/NBIRTH/n", "e");
    send_data("g/NDATA/n", NODE "e=-2i");
    send_data("g/DDATA/n/d", "nothing");
    bytes_put_text(&message, "\x12\x05");
    send_as("g/NBIRTH/n", "Sparkplug: the payload is not valid Protocol Buffers");
    send_data("g/NDATA/n", "nothing");
}

Test(payload_sparkplug, nothing_is_guessed)
{
    METRIC(.name = "a", .alias = 1, .type = 1);
    METRIC(.name = "b", .alias = 1, .type = 1);
    send_as("g/NBIRTH/n", NODE "a=0i,b=0i");
    METRIC(.name = "untyped", .value = 0xff);
    send_data("g/NDATA/n", "nothing");
    cr_assert_eq(rig.result.left_out, 2);
}

Test(payload_sparkplug, a_death_ends_only_its_own_session)
{
    send_birth("g/NBIRTH/n", "a");
    send_birth("g/DBIRTH/n/d", "b");
    send_as("g/DDEATH/n/d", "nothing");
    send_data("g/DDATA/n/d", "nothing");
    for (uint64_t session = 3; session <= 4; session++) {
        send_data("g/NDATA/n", NODE "a=-2i");
        METRIC(.name = "bdSeq", .field = LONG, .value = session);
        send_as("g/NDEATH/n", "nothing");
    }
    send_data("g/NDATA/n", "nothing");
}

Test(payload_sparkplug, each_node_is_asked_for_a_rebirth_at_most_every_30_s)
{
    struct slice topic, bytes;

    send_data("g/DDATA/n/d", "nothing");
    cr_assert(sparkplug_rebirth(source, now_ms = 1000, 1769860800000, &topic, &bytes));
    cr_assert(slice_equal(topic, slice_from_text("spBv1.0/g/NCMD/n")));
    put_number(&message, 1, 1769860800000);
    METRIC(.name = "Node Control/Rebirth", .time = 1769860800000, .type = 11, .field = BOOLEAN,
           .value = 1);
    cr_assert(slice_equal(bytes, (struct slice){(const char *)message.data, message.size}));
    bytes_clear(&message);

    now_ms += 29999;
    send_as("g/NDEATH/n", "nothing");
    send_data("g/NDATA/n", "nothing");
    cr_assert_not(requests_rebirth());
    send_data("g/NDATA/other", "nothing");
    cr_assert(requests_rebirth());
    now_ms++;
    cr_assert_not(requests_rebirth());
    send_data("g/NDATA/other", "nothing");
    cr_assert_not(requests_rebirth());
    send_data("g/NDATA/n", "nothing");
    cr_assert(requests_rebirth());
}

Test(payload_sparkplug, a_birth_beyond_the_limit_is_stored_but_not_remembered_or_requested)
{
    for (int shared = 0; shared < 2; shared++) {
        sparkplug_free(source);
        source = sparkplug_new(shared ? SIZE_MAX : 4096, shared ? 4096 : SIZE_MAX);
        send_birth("g/NBIRTH/n", "a");
        for (unsigned i = 1; i <= 2100; i++) {
            char name[16];

            (void)snprintf(name, sizeof name, "m%u", i);
            METRIC(.name = name, .alias = i, .type = 3);
        }
        send_as("g/DBIRTH/n/d", NULL);
        cr_assert_eq(rig.result.row_count, 3, "%s", rig.result.reason);
        send_data("g/DDATA/n/d", "nothing");
        cr_assert_not(requests_rebirth());
        send_data("g/NDATA/n", NODE "a=-2i");
    }
}

Test(payload_sparkplug, nodes_without_a_birth_free_their_memory)
{
    char levels[32];
    unsigned count = 0;

    sparkplug_free(source);
    source = sparkplug_new(4096, SIZE_MAX);
    do {
        (void)snprintf(levels, sizeof levels, "g/NDATA/n%u", count);
        send_data(levels, "nothing");
        cr_assert_lt(count++, 100);
    } while (requests_rebirth());
    now_ms += 30000;
    cr_assert_not(requests_rebirth());
    send_data(levels, "nothing");
    cr_assert(requests_rebirth());
}

Test(payload_sparkplug, other_messages_are_ignored_or_rejected)
{
    static const char *const foreign[] = {
        "spBv1.0",           "spBv1.0/g/NDATA",     "spBv1.0//NDATA/n",
        "spBv1.0/g/DDATA/n", "spBv1.0/g/NDATA/n/d", "spBv1.0/g/DDATA/n/d/e"};

    expect("spBv1.0/STATE/host", "{\"online\":true}", "ignored");
    expect("spBv1.0/g/NCMD/n", "x", "ignored");
    expect("spBv1.0/g/DCMD/n/d", "x", "ignored");
    for (size_t i = 0; i < sizeof foreign / sizeof *foreign; i++)
        expect_rejected(foreign[i], "", "expected a topic");
    expect_rejected("spBv1.0/g/NDATA/n", "\x12\x01\x50", "metric 1 is corrupt");
    expect_rejected("spBv1.0/g/NDATA/n", "\x22\x12SPBV1.0_COMPRESSED", "compressed");
    expect("spBv1.0/g/NDATA/n", "\x12\x04\x10\x01\x50\x01", "nothing"); /* Without a source. */
}

Test(payload_sparkplug, a_rule_may_choose_the_table)
{
    use_rules("- {topic: 'spBv1.0/{_table}/#', format: sparkplug, types: {a: float}}");
    send_birth("g/NBIRTH/n", "a");
    send_data("g/NDATA/n", "g,group=g,node=n a=-2");
}
