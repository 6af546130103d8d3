/*
 * EdgeX: envelopes, and the types of readings.
 */
#include "client/common/payload/payload_edgex.h"

#include "tests/support/payload_rig.h"

#define TOPIC "edgex/events/device/x"

TestSuite(payload_edgex, .init = rig_open, .fini = rig_close);

static void expect_reading(const char *type, const char *value, const char *fields)
{
    char event[512], row[256];

    (void)snprintf(event, sizeof event,
                   "{\"profileName\":\"p\",\"deviceName\":\"d\",\"readings\":[{\"resourceName\":"
                   "\"r\",\"valueType\":\"%s\",%s}]}",
                   type, value);
    (void)snprintf(row, sizeof row, "%s%s", fields != NULL ? "p,device=d " : "nothing",
                   fields != NULL ? fields : "");
    expect(TOPIC, event, row);
}

Test(payload_edgex, values_get_their_declared_types)
{
    expect_reading("Bool", "\"value\":\"true\"", "r=true");
    expect_reading("String", "\"value\":\"12\"", "r=\"12\"");
    expect_reading("Uint32", "\"value\":\"4294967295\"", "r=4294967295i");
    expect_reading("Uint64", "\"value\":\"7\"", "r=7u");
    expect_reading("Int64", "\"value\":\"-9223372036854775808\"", "r=-9223372036854775808i");
    expect_reading("Int16", "\"value\":12", "r=12i");
    expect_reading("Float32", "\"value\":\"2.1299999237e+01\"", "r=21.3");
    expect_reading("Float64", "\"value\":\"2.1299999237e+01\"", "r=21.299999237");
    expect_reading("Int16", "\"value\":\"n/a\"", "r=\"n/a\"");
    expect_reading("Float32", "\"value\":\"NaN\"", NULL);
    expect_reading("Int16", "\"value\":null", NULL);
    expect_reading("Binary", "\"binaryValue\":\"AAEC\",\"value\":\"\"", NULL);
    cr_assert_eq(rig.result.left_out, 1);
}

Test(payload_edgex, arrays_and_objects_are_flattened)
{
    expect_reading("Uint8Array", "\"value\":\"[1, 2]\"", "r_0=1i,r_1=2i");
    expect_reading("StringArray", "\"value\":\"[\\\"a\\\",\\\"1\\\"]\"", "r_0=\"a\",r_1=\"1\"");
    expect_reading("StringArray", "\"value\":\"[a, b]\"", "r=\"[a, b]\"");
    expect_reading("Object", "\"objectValue\":{\"x\":1,\"y\":\"2\"},\"value\":\"\"",
                   "r_x=1,r_y=\"2\"");
}

Test(payload_edgex, an_event_is_found_in_each_kind_of_envelope)
{
    expect(TOPIC,
           "{\"event\":{\"deviceName\":\"d\",\"profileName\":\"p\",\"readings\":[{\"resourceName\":"
           "\"r?>\",\"valueType\":\"Int8\",\"value\":\"-1\"}]}}",
           "p,device=d r?>=-1i");
    expect(TOPIC,
           "{\"payload\":{\"event\":{\"deviceName\":\"d\",\"profileName\":\"p\",\"readings\":[{"
           "\"resourceName\":\"r?>\",\"valueType\":\"Int8\",\"value\":\"-1\"}]}}}",
           "p,device=d r?>=-1i");
    expect(TOPIC,
           "{\"payload\":"
           "\"eyJldmVudCI6eyJkZXZpY2VOYW1lIjoiZCIsInByb2ZpbGVOYW1lIjoicCIsInJlYWRpbmdzIjpbeyJyZXNvd"
           "XJjZU5hbWUiOiJyPz4iLCJ2YWx1ZVR5cGUiOiJJbnQ4IiwidmFsdWUiOiItMSJ9XX19\"}",
           "p,device=d r?>=-1i");
    expect(TOPIC,
           "{\"Payload\":"
           "\"eyJldmVudCI6eyJkZXZpY2VOYW1lIjoiZCIsInByb2ZpbGVOYW1lIjoicCIsInJlYWRpbmdzIjpbeyJyZXNvd"
           "XJjZU5hbWUiOiJyPz4iLCJ2YWx1ZVR5cGUiOiJJbnQ4IiwidmFsdWUiOiItMSJ9XX19\"}",
           "p,device=d r?>=-1i");
    expect_rejected(TOPIC, "{\"payload\":\"v2Fh/w==\"}", "CBOR");
    expect_rejected(TOPIC, "{\"payload\":\"e30=\"}", "a list of readings");
    expect_rejected(TOPIC, "{\"readings\":[{\"value\":\"1\"}]}", "no resourceName");
}

Test(payload_edgex, readings_of_one_origin_share_a_row)
{
    use_rules("[{topic: \"x/{site}\", format: edgex, table: t}]");
    expect(
        "x/s",
        "{\"profileName\":\"p\",\"deviceName\":\"d\",\"origin\":1769860800000000001,\"readings\":[{"
        "\"resourceName\":\"a\",\"value\":\"x\"},{\"resourceName\":\"b\",\"value\":\"y\","
        "\"origin\":1769860800000000002},{\"resourceName\":\"c\",\"value\":\"z\",\"origin\":0}]}",
        "t,device=d,site=s a=\"x\",c=\"z\" 1769860800000000001\n"
        "t,device=d,site=s b=\"y\" 1769860800000000002");
}

#define EVENT(device)                                                               \
    "{\"deviceName\":\"" device "\",\"profileName\":\"p\",\"tags\":{\"hall\":7},"   \
    "\"readings\":[{\"resourceName\":\"r\",\"valueType\":\"Int8\",\"value\":\"1\"," \
    "\"units\":\"bar\"}]}"
#define ENVELOPE(content) "{\"correlationID\":\"c\",\"payload\":" content "}"
#define EVENT_IN_BASE64                                                                  \
    "\"eyJhcGlWZXJzaW9uIjoidjMiLCJkZXZpY2VOYW1lIjoiZCIsInByb2ZpbGVOYW1lIjoicCIsInJlYWRp" \
    "bmdzIjpbeyJyZXNvdXJjZU5hbWUiOiJyIiwidmFsdWVUeXBlIjoiSW50OCIsInZhbHVlIjoiMSJ9XX0=\""
#define SETTING ENVELOPE("{\"key\":\"password\",\"value\":\"secret\"}")

Test(payload_edgex, an_event_is_recognized_on_any_topic_and_in_lists)
{
    static const char *const topics[] = {"edgex-export", "edgex/export", "plant/edgex/events/x"};

    for (size_t i = 0; i < sizeof topics / sizeof *topics; i++) {
        expect(topics[i], EVENT("d"), "p,device=d r=1i");
        expect(topics[i], ENVELOPE("{\"event\":" EVENT("d") "}"), "p,device=d r=1i");
        expect(topics[i], ENVELOPE(EVENT_IN_BASE64), "p,device=d r=1i");
        expect(topics[i], "[" EVENT("d") "," EVENT("e") "]", "p,device=d r=1i\np,device=e r=1i");
        expect(topics[i], "[" EVENT_IN_BASE64 "]", "p,device=d r=1i");
        expect_rejected(topics[i], ENVELOPE("\"oWphcGlWZXJzaW9uYnYz\""), "the event is CBOR");
    }
    expect_rejected("edgex-export",
                    "\xa1\x6a"
                    "apiVersion\x62v3",
                    "the event is CBOR");
}

Test(payload_edgex, other_json_stays_as_it_is_and_is_not_cached)
{
    expect("m", "{\"deviceName\":\"d\",\"readings\":[1]}",
           "m,topic=m deviceName=\"d\",readings_0=1");
    for (int i = 0; i < 3; i++)
        expect("m", ENVELOPE("\"e30=\""), "m,topic=m correlationID=\"c\",payload=\"e30=\"");
    expect("m", ENVELOPE(EVENT_IN_BASE64), "p,device=d r=1i");
}

Test(payload_edgex, the_only_reading_may_be_named_by_its_event)
{
    expect(TOPIC,
           "{\"deviceName\":\"d\",\"profileName\":\"p\",\"sourceName\":\"s\",\"readings\":[{"
           "\"valueType\":\"Int8\",\"value\":\"1\"}]}",
           "p,device=d s=1i");
    expect_rejected(TOPIC, "{\"sourceName\":\"s\",\"readings\":[{\"value\":1},{\"value\":2}]}",
                    "no resourceName");
}

Test(payload_edgex, a_rule_takes_tags_from_the_reading_or_the_event)
{
    use_rules("[{topic: 'edgex/#', format: edgex, tags: {hall: tags.hall, unit: units, x: y}}]");
    expect(TOPIC, EVENT("d"), "p,device=d,hall=7,unit=bar r=1i");
}

Test(payload_edgex, the_rest_of_the_bus_is_ignored_unless_a_rule_names_it)
{
    static const char *const rules[] = {
        "[]", "[{topic: '#', database: d}]", "[{topic: '#', table: t}]",
        "[{topic: 'edgex/#', database: d}]", "[{topic: 'edgex/#', format: edgex}]"};

    for (size_t i = 0; i < sizeof rules / sizeof *rules; i++) {
        use_rules(rules[i]);
        expect("edgex/configs/x", SETTING, "ignored");
        expect("edgex/configs/x", "\xff", "ignored");
        expect("edgex/export", EVENT("d"), "p,device=d r=1i");
        cr_assert(
            payload_is_ignored(rig.rules, PAYLOAD_TEXT("edgex/configs/x"), PAYLOAD_TEXT(SETTING)));
        cr_assert_not(
            payload_is_ignored(rig.rules, PAYLOAD_TEXT("edgex/export"), PAYLOAD_TEXT(EVENT("d"))));
    }
    use_rules("[{topic: 'edgex/telemetry/#', database: d}]");
    expect("edgex/telemetry/x", "1", "edgex,topic=edgex/telemetry/x value=1");
}
