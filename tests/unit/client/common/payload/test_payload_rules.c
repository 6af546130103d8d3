/*
 * The user's rules and the built-in ones: how they are read, what they match, and what each key
 * does.
 */
#include "client/common/payload/payload_rules.h"

#include "client/common/formats/mqtt_packet.h"
#include "client/common/payload/payload_rule.h"
#include "tests/support/payload_rig.h"
#include "tests/support/seed.h"

TestSuite(payload_rules, .init = rig_open, .fini = rig_close);

/* ---- Matching ------------------------------------------------------------------------------ */

Test(payload_rules, the_first_match_counts_and_the_users_rules_precede_the_built_in_ones)
{
    use_rules("- {topic: \"a/debug/#\", ignore: true}\n"
              "- {topic: \"a/#\", table: t, database: d}\n"
              "- {topic: \"cmnd/#\", ignore: no}\n"
              "");
    expect("a/debug", "\xff", "ignored");
    expect("a/debugger", "1", "t,topic=a/debugger value=1");
    cr_assert_eq(rig.result.rule, payload_rules_at(rig.rules, 1));
    cr_assert_str_eq(rig.result.rule->name, "rule 2");
    cr_assert(slice_equal(rig.result.rule->database, slice_from_text("d")));
    expect("cmnd/x", "1", "cmnd,topic=cmnd/x value=1");
    expect("b", "1", "b,topic=b value=1");
    cr_assert_str_eq(payload_rules_at(NULL, rig.result.rule->number)->name, "default");
    cr_assert_null(payload_rules_at(rig.rules, 3));
    for (uint32_t number = 0; number < PAYLOAD_RULE_NUMBERS; number++) {
        const struct payload_rule *rule = payload_rules_at(rig.rules, number);

        cr_assert(rule == NULL || rule->number == number);
    }
}

static void join_random(uint64_t *random, const char *const *levels, unsigned kinds, char text[64])
{
    unsigned count = 1 + (unsigned)seed_below(random, 3);

    for (unsigned i = 0; i < count; i++)
        text += snprintf(text, 8, "%s%s", i > 0 ? "/" : "",
                         levels[seed_below(random, kinds - (kinds > 4 && i + 1 < count))]);
}

Test(payload_rules, patterns_match_like_topic_filters)
{
    static const char *const levels[] = {"a", "ab", "", "$x", "+", "#"};
    uint64_t random = seed_of_run("patterns");

    for (unsigned round = 0; round < 200; round++) {
        char filter[64], topic[64], rule[128];

        join_random(&random, levels, 6, filter);
        if (filter[0] == '\0')
            continue;
        (void)snprintf(rule, sizeof rule, "[{topic: \"%s\", ignore: true}]", filter);
        use_rules(rule);
        for (unsigned i = 0; i < 30; i++) {
            join_random(&random, levels, 4, topic);
            cr_assert(
                topic[0] == '\0' ||
                    (decode_bytes(topic, slice_from_text("1")) == PAYLOAD_IGNORED) ==
                        mqtt_packet_filter_matches(slice_from_text(filter), slice_from_text(topic)),
                "%s %s", filter, topic);
        }
    }
}

/* ---- Keys ---------------------------------------------------------------------------------- */

Test(payload_rules, levels_become_tags_the_table_and_the_field)
{
    use_rules("[{topic: \"p/{hall}/x/{_field}\", table: m}, {topic: \"q/{_table}/#\"}]");
    expect("p/north/x/temp", "21.5", "m,hall=north temp=21.5");
    expect("p/north/x/state", "ON", "m,hall=north state=\"ON\"");
    expect("p/north/x/acc", "{\"x\":1,\"ts\":1769860800}",
           "m,hall=north acc_x=1 1769860800000000000");
    expect("p/north/x/acc", "[1,2]", "m,hall=north acc_0=1,acc_1=2");
    expect("p/north/x/hall", "1", "m,hall=north hall_=1");
    expect("p/north/x/time", "1", "m,hall=north time_=1");
    expect("p//x/", "1", "m value=1");
    expect("q/pumps/1", "1", "pumps,topic=q/pumps/1 value=1");
    expect("q//1", "1", "q,topic=q//1 value=1");
}

Test(payload_rules, an_unnamed_wildcard_keeps_the_topic_unless_the_rule_has_that_tag)
{
    use_rules("[{topic: 'p/{hall}/+'}, {topic: 'q/#', tags: [mode]}, {topic: 'r/{topic}/+'}]");
    expect("p/north/press", "1", "p,hall=north,topic=p/north/press value=1");
    expect("q/press", "{\"mode\":\"a\",\"v\":1}", "q,mode=a,topic=q/press v=1");
    expect("r/press/4711", "1", "r,topic=press value=1");
}

Test(payload_rules, a_line_gets_the_topic_if_a_rule_with_a_wildcard_changes_its_series)
{
    use_rules("[{topic: 'p/{hall}/+'}, {topic: 'q/+', table: t}, {topic: 'r/#', format: line},"
              " {topic: 's/{m}', table: t}, {topic: 'u/{_table}/+'}]");
    expect("p/n/m1", "lp v=1\nlq v=2", "lp,hall=n,topic=p/n/m1 v=1\nlq,hall=n,topic=p/n/m1 v=2");
    expect("p/n/m1", "lp,topic=own v=1", "lp,hall=n,topic=own v=1");
    expect("q/m1", "lp v=1", "t,topic=q/m1 v=1");
    expect("u/t/m1", "lp v=1", "t,topic=u/t/m1 v=1");
    expect("r/m1", "lp v=1", "lp v=1");
    expect("s/m1", "lp v=1", "t,m=m1 v=1");
}

Test(payload_rules, the_fields_of_a_device_that_a_wildcard_matches_share_a_series)
{
    use_rules("[{topic: 'p/{hall}/+/{_field}'}, {topic: 'q/{hall}/{_field}/#'},"
              " {topic: '{_field}/#', table: t, tags: [k]}]");
    expect("p/n/m1/temp", "3", "p,hall=n,topic=p/n/m1 temp=3");
    expect("p/n/m1/rpm", "4", "p,hall=n,topic=p/n/m1 rpm=4");
    expect("p/n/m1/rpm", "x v=4", "x,hall=n,topic=p/n/m1/rpm v=4");
    expect("q/n/temp/m1/a", "3", "q,hall=n,topic=q/n/m1/a temp=3");
    expect("temp/m1", "3", "t,topic=m1 temp=3");
    expect("temp/", "3", "t,topic=temp/ temp=3");
}

static void use_kept_rule(const char *text)
{
    payload_rules_free(rig.rules);
    cr_assert_eq(payload_rules_read_kept(slice_from_text(text), &rig.rules), ERR_OK);
    cr_assert(slice_is(payload_rules_at(rig.rules, 0)->text, text));
}

Test(payload_rules, the_rule_of_a_kept_message_has_the_meaning_of_the_release_that_kept_it)
{
    static const char old[] = "- {topic: \"r/{hall}/+\"}";
    static const char new[] = "- {topic: \"r/{hall}/+\"} # with the tag topic";

    use_kept_rule(old);
    expect("r/n/m1", "1", "r,hall=n value=1");
    use_kept_rule(new);
    expect("r/n/m1", "1", "r,hall=n,topic=r/n/m1 value=1");
    use_kept_rule("- {topic: \"r/+\", table: \"t\"}");
    expect("r/m1", "1", "t,topic=r/m1 value=1");
    expect("r/m1", "lp v=1", "t v=1");
    cr_assert(payload_rules_is_same(slice_from_text(old), slice_from_text(new)));
    cr_assert_not(payload_rules_is_same(slice_from_text(""), slice_from_text(new)));
}

Test(payload_rules, fields_select_by_paths)
{
    use_rules("- {topic: a, fields: [E, W.rssi, l, rx.1.snr, m.1, p.pm2.5, absent.x]}\n"
              "- {topic: \"b/{_field}\", fields: [v.now]}\n"
              "- {topic: \"c/{_field}\", fields: [v, q]}\n"
              "- {topic: d, fields: [\"1\"]}\n"
              "");
    expect("a",
           "{\"E\":{\"P\":[1],\"U\":2},\"W\":{\"rssi\":3,\"ch\":0},\"l\":[4],\"rx\":[{\"snr\":0},{"
           "\"snr\":5}],\"m\":[0,6],\"p\":{\"pm2.5\":7},\"z\":0}",
           "a,topic=a P_0=1,U=2,rssi=3,l_0=4,snr=5,m_1=6,pm2.5=7");
    expect("a", "{\"Ex\":1,\"rx\":[{\"snr\":0}],\"absent\":1}", "nothing");
    expect("a", "[{\"E\":1},{\"E\":2,\"E\":3}]", "a,topic=a E=1\na,topic=a E=3 @1");
    expect("b/temp", "{\"v\":{\"now\":1}}", "b,topic=b/temp temp=1");
    expect("c/temp", "{\"v\":1,\"q\":2}", "c,topic=c/temp temp_v=1,temp_q=2");
    expect("d", "[5,6]", "d,topic=d value_1=6");
}

Test(payload_rules, tags_come_from_each_record)
{
    use_rules("[{topic: a, tags: {dev: info.id, ch: n}}, {topic: b, tags: [info.id]}]");
    expect("a", "[{\"n\":\"1\",\"info\":{\"id\":7.0,\"fw\":2}},{\"x\":1,\"ch\":2,\"n\":null}]",
           "a,ch=1,dev=7.0 info_fw=2\na x=1,ch=2 @1");
    expect("b", "{\"info\":{\"id\":\"p 1\"},\"id\":3}", "b,id=p\\ 1 id_=3");
    expect_rejected("b", "{\"info\":{\"id\":\"\\n\"},\"x\":3}", "control character");
}

Test(payload_rules, types_convert_what_they_can_and_keep_the_rest)
{
    use_rules(
        "- topic: a\n"
        "  types: {f: float, i: integer, u: unsigned, b: boolean, s: string, value: boolean}\n"
        "");
    expect("a", "{\"f\":\" 21.5 \",\"i\":\"7\",\"u\":7,\"b\":\"Off\",\"s\":1.10}",
           "a,topic=a f=21.5,i=7i,u=7u,b=false,s=\"1.10\"");
    expect("a", "{\"f\":true,\"i\":\"ON\",\"b\":1,\"s\":false}",
           "a,topic=a f=1,i=1i,b=true,s=\"false\"");
    expect("a", "{\"f\":\"err\",\"i\":7.5,\"u\":-1,\"b\":2}",
           "a,topic=a f_string=\"err\",i_float=7.5,u_float=-1,b_float=2");
    expect("a", "{\"f\":\"nan\",\"i\":\"inf\"}", "nothing");
    expect("a", "{\"f\":\"\",\"s\":\"\"}", "a,topic=a s=\"\"");
    expect("a", "ON", "a,topic=a value=true");
    expect("a", "broken", "a,topic=a value_string=\"broken\"");
    expect("a", "m s=2.5,f=1i", "m s=\"2.5\",f=1");
}

Test(payload_rules, a_star_in_types_stands_for_every_number_with_or_without_quotes)
{
    use_rules("[{topic: a, types: {'*': float, id: string}}, {topic: b, types: {'*': integer}}]");
    expect("a", "{\"t\":\"21.5\",\"n\":{\"x\":\"-1\"},\"id\":\"007\",\"p\":\"ON\",\"v\":\"1.2.3\"}",
           "a,topic=a t=21.5,n_x=-1,id=\"007\",p=\"ON\",v=\"1.2.3\"");
    expect("b", "{\"a\":1,\"b\":\"2\",\"c\":2.5,\"d\":true}",
           "b,topic=b a=1i,b=2i,c_float=2.5,d=true");
    use_rules("[{topic: a, format: json, types: {'*': float}}]");
    expect("a", "\"2.5\"", "a,topic=a value=2.5");
    expect("a", "\"ON\"", "a,topic=a value_string=\"ON\"");
}

Test(payload_rules, client_tag_separates_the_senders_of_one_topic)
{
    use_rules("[{topic: '#', client_tag: device}]");
    expect("a", "1", "a,topic=a value=1");
    rig.client = slice_from_text("esp-1");
    expect("a", "1", "a,device=esp-1,topic=a value=1");
    expect("a", "m x=1", "m,device=esp-1 x=1");
    expect("plug/events/rpc", "{\"params\":{\"w\":4}}", "shelly,device=plug w=4");
    rig.client = slice_from_text("\xff");
    expect_rejected("a", "1", "the client identifier is not UTF-8");
}

Test(payload_rules, time_and_zone_place_a_row)
{
    use_rules("- {topic: a, time: m.at, zone: \"-05:00\"}\n"
              "- {topic: b, time: arrival}\n"
              "- {topic: c, zone: Europe/Berlin}\n"
              "- {topic: d, zone: Europe/Berlin}\n"
              "");
    expect("a", "{\"m\":{\"at\":\"2026-01-31 07:00:00\",\"x\":1},\"ts\":1700000000}",
           "a,topic=a m_x=1,ts=1700000000 1769860800000000000");
    expect("a", "{\"m\":{\"at\":\"2026-01-31T12:00:00Z\",\"x\":1}}",
           "a,topic=a m_x=1 1769860800000000000");
    expect("a", "{\"x\":1,\"ts\":1700000000}", "a,topic=a x=1,ts=1700000000");
    expect("b", "{\"x\":1,\"ts\":1700000000}", "b,topic=b x=1");
    expect("c", "{\"Time\":\"2026-01-31T13:00:00\",\"x\":1}", "c,topic=c x=1 1769860800000000000");
    expect("d", "{\"Time\":\"2026-07-01T02:00:00\",\"x\":1}", "d,topic=d x=1 1782864000000000000");
}

Test(payload_rules, the_arrival_decides_between_the_two_moments_of_a_repeated_hour)
{
    use_rules("[{topic: a, zone: Europe/Berlin}]");
    rig.arrival_ns = INT64_C(1792888202000000000);
    expect("a", "{\"time\":\"2026-10-25T02:30:00\",\"x\":1}", "a,topic=a x=1 1792888200000000000");
    rig.arrival_ns += INT64_C(3600000000000);
    expect("a", "{\"time\":\"2026-10-25T02:30:00\",\"x\":1}", "a,topic=a x=1 1792891800000000000");
}

Test(payload_rules, format_turns_detection_off)
{
    use_rules("- {topic: j, format: json}\n"
              "- {topic: t, format: text}\n"
              "- {topic: \"l/{site}\", format: line}\n"
              "- {topic: m, table: mine}\n"
              "");
    expect("j", "[{\"n\":\"x\",\"v\":1}]", "j,topic=j n=\"x\",v=1");
    expect("j", "\"text\"", "j,topic=j value_string=\"text\"");
    expect_rejected("j", "m x=1", "JSON");
    expect("t", "[INFO] 1", "t,topic=t value_string=\"[INFO] 1\"");
    expect("t", "007", "t,topic=t value_string=\"007\"");
    expect("l/a", "m,k=v x=1\nn,site=b x=2\no x=3", "m,k=v,site=a x=1\nn,site=b x=2\no,site=a x=3");
    expect_rejected("l/a", "m x=1\nm x=", "line 2: ");
    expect("m", "other x=1", "mine x=1");
}

/* ---- Built-in rules ------------------------------------------------------------------------ */

Test(payload_rules, topics_without_measurements_are_ignored)
{
    static const char *const topics[] = {"$SYS/broker/uptime",
                                         "cmnd/plug/POWER",
                                         "tasmota/discovery/A1/config",
                                         "zigbee2mqtt/bridge/devices",
                                         "homeassistant/sensor/t/config",
                                         "homeassistant/sensor/n/t/config"};

    for (size_t i = 0; i < sizeof topics / sizeof *topics; i++)
        expect(topics[i], "1", "ignored");
    expect("homeassistant/sensor/t/state", "1",
           "homeassistant,topic=homeassistant/sensor/t/state value=1");
    expect("zigbee2mqtt/bridge lamp", "1", "zigbee2mqtt,topic=zigbee2mqtt/bridge\\ lamp value=1");
}

Test(payload_rules, shelly_chirpstack_and_the_things_stack_need_no_rule)
{
    expect("em-3/events/rpc",
           "{\"src\":\"em-3\",\"method\":\"NotifyStatus\",\"params\":{\"ts\":1770000000.05,\"em:"
           "0\":{\"a_voltage\":229.9}}}",
           "shelly,device=em-3 em:0_a_voltage=229.9 1770000000050000000");
    expect("application/9/device/aa01/event/up",
           "{\"time\":\"2026-01-31T12:00:00Z\",\"fCnt\":4,\"dr\":5,\"object\":{\"gps\":{\"lat\":48."
           "1}},\"rxInfo\":[{\"rssi\":-60}]}",
           "chirpstack,device=aa01 gps_lat=48.1,fCnt=4,rssi=-60 1769860800000000000");
    expect("v3/farm/devices/d1/up",
           "{\"received_at\":\"2026-01-31T12:00:00.5Z\",\"uplink_message\":{\"frm_payload\":\"AA=="
           "\",\"rx_metadata\":[{\"rssi\":-70,\"timestamp\":1}]}}",
           "ttn,application=farm,device=d1 rssi=-70 1769860800500000000");
}

Test(payload_rules, the_prefix_of_a_shelly_may_have_several_levels)
{
    expect("shellies/hall/plug/events/rpc", "{\"method\":\"NotifyStatus\",\"params\":{\"w\":4}}",
           "shelly,device=shellies/hall/plug w=4");
    expect("other/thing/events/rpc", "{\"w\":4}", "other,topic=other/thing/events/rpc w=4");
}

/* ---- Reading ------------------------------------------------------------------------------- */

static void expect_bad(const char *text, const char *says)
{
    struct payload_rules *rules = NULL;

    cr_expect(payload_rules_read("f", slice_from_text(text), "", &rules) == ERR_INVALID &&
                  rules == NULL && strstr(err_detail(), says) != NULL,
              "%.200s\n  says      %s\n  expected  %s", text, err_detail(), says);
}

Test(payload_rules, a_bad_rule_is_rejected_with_its_line_and_cause)
{
    expect_bad("- topic: a\n- topic: b\n  tabel: c\n", "f:3: rule 2: a rule has the keys topic,");
    expect_bad("- topic: a\n  topic: b\n", "f:2: rule 1: topic is set twice, first on line 1");
    expect_bad("\n- table: a\n  format: json\n", "f:2: rule 1: it has no topic");
    expect_bad("- topic: {a}\n", "expected a topic in quotes");
    expect_bad("- {topic: a/{b}}\n", "needs quotes");
    expect_bad("- topic: a/#/b", "# must be the last level");
    expect_bad("- topic: a/b+", "\"b+\": +, # and {name} must be a whole level");
    expect_bad("- topic: a/x{b}", "whole level");
    expect_bad("- topic: a/{}", "whole level");
    expect_bad("- topic: a/{b}/{b}", "\"b\" is named twice");
    expect_bad("- topic: a/{b}\n  tags: [x.b]", "\"b\" is named twice");
    expect_bad("- topic: a/{b}\n  client_tag: b", "\"b\" is named twice");
    expect_bad("- {topic: a, client_tag: topic}", "client_tag cannot be");
    expect_bad("- topic: a/{time}", "cannot be named \"time\"");
    expect_bad("- topic: a/{_measurement}", "only {_table} and {_field}");
    expect_bad("- topic: a/{_table}\n  table: t", "both table and {_table}");
    expect_bad("- {topic: a, table: \"{x}\"}", "write {_table} there");
    expect_bad("- {topic: \"a\\n\"}", "control character");
    expect_bad("- {topic: \"a\\u2028\"}", "control character");
    expect_bad("- {topic: a, format: xml}", "format: \"xml\" is not one of");
    expect_bad("- {topic: a, fields: x}", "fields: expected a list of paths");
    expect_bad("- {topic: a, fields: []}", "it is empty");
    expect_bad("- {topic: a, fields: [$.x]}", "is not a path");
    expect_bad("- {topic: a, types: [x]}", "types: expected fields with types");
    expect_bad("- {topic: a, types: {x: int}}", "\"int\" is not one of float, integer");
    expect_bad("- {topic: a, types: {x: float, x: string}}", "given twice");
    expect_bad("- {topic: a, zone: Mars/Olympus}", "zone: \"Mars/Olympus\" is not UTC");
    expect_bad("- {topic: a, ignore: maybe}", "expected true or false");
    expect_bad("- {topic: a, ignore: true, table: t}", "table has no effect with ignore");
    expect_bad("- {topic: a, format: line, time: t}", "time has no effect with format: line");
    expect_bad("- &r {topic: a}\n- *s", "f:2: invalid YAML: found undefined alias");
    expect_bad("topic: a", "expected a list of rules");
    expect_bad("- a", "expected {topic: ");
}

Test(payload_rules, their_number_and_size_are_limited)
{
    use_rules(repeated("", "- {topic: t#}\n", PAYLOAD_RULES_MAX, ""));
    expect_bad(repeated("", "- {topic: t#}\n", PAYLOAD_RULES_MAX + 1, ""), "f:257: more than 256");
    expect_bad(repeated("- topic: a", "/{t#}", 33, ""), "at most 32 tags");
    expect_bad(repeated("- {topic: a, fields: [", "f#,", 4097, "]}"), "more than 4096 items");
    expect_bad(repeated("- {topic: a, table: ", "x", 256, "}"), "longer than 255 bytes");
    expect_bad(repeated("", repeated("- topic: ", "x", 1000, "\n"), 66, ""), "longer than 64 KiB");
    expect_bad(repeated("", repeated("- topic: x", "\"", 1000, "\n"), 40, ""),
               "longer than 64 KiB");
}

Test(payload_rules, they_are_found_in_a_file_and_printed_in_one_form)
{
    static const char file[] = "rules: [x]\n"
                               "other: {mqtt: {rules: [[y]]}}\n"
                               "mqtt:\n"
                               "  port: 1\n"
                               "  rules:\n"
                               "    - topic: a/{b}   # comment\n"
                               "      table: 'q\"\\t'\n"
                               "      tags: {c: d.e}\n"
                               "      types: {x: float}\n"
                               "      fields: [x, y]\n"
                               "      ignore: No\n"
                               "";
    static const char printed[] =
        "- {topic: \"a/{b}\", table: \"q\\\"\\\\t\", tags: {\"c\": \"d.e\"}, types: {\"x\": "
        "\"float\"}, fields: [\"x\", \"y\"], ignore: false}\n";

    cr_assert_eq(payload_rules_read("f", slice_from_text(file), "mqtt.rules", &rig.rules), ERR_OK);
    cr_assert_str_eq(payload_rules_text(rig.rules), printed);
    use_rules(printed);
    cr_assert_str_eq(payload_rules_text(rig.rules), printed);
    payload_rules_free(rig.rules);
    cr_assert_eq(payload_rules_read("f", slice_from_text(file), "coap.rules", &rig.rules), ERR_OK);
    cr_assert_str_eq(payload_rules_text(rig.rules), "");
    cr_assert_eq(
        payload_rules_read("f", slice_from_text(repeated("a: ", "[", 40, "")), "b", &rig.rules),
        ERR_INVALID);
    cr_assert_not_null(strstr(err_detail(), "levels of nesting"));
}
