/*
 * Rules that refine the built-in ones, and rules that hide them.
 */
#include "client/common/payload/payload_override.h"

#include "tests/support/payload_rig.h"

TestSuite(payload_override, .init = rig_open, .fini = rig_close);

static const char notification[] = "{\"method\":\"NotifyStatus\",\"params\":{\"w\":4}}";

Test(payload_override, a_rule_with_only_a_database_or_a_zone_refines_the_built_in_ones)
{
    use_rules("[{topic: '#', zone: Europe/Berlin, database: d}]");
    expect("plug/events/rpc", notification, "shelly,device=plug w=4");
    cr_assert(slice_equal(rig.result.rule->database, slice_from_text("d")));
    expect("v3/a/devices/b/up",
           "{\"received_at\":\"2026-01-31T13:00:00\",\"uplink_message\":{\"f_cnt\":1}}",
           "ttn,application=a,device=b f_cnt=1 1769860800000000000");
    expect("homeassistant/sensor/t/config", "{\"x\":1}", "ignored");
    expect("a", "{\"time\":\"2026-01-31T13:00:00\",\"x\":1}", "a,topic=a x=1 1769860800000000000");
    cr_assert_str_eq(rig.result.rule->name, "rule 1");
}

Test(payload_override, a_rule_for_ignored_topics_alone_stores_them)
{
    use_rules("[{topic: '$SYS/broker/+', database: d}, {topic: 'zigbee2mqtt/#', database: d}]");
    expect("$SYS/broker/load", "1", "$SYS,topic=$SYS/broker/load value=1");
    cr_assert_str_eq(rig.result.rule->name, "rule 1");
    expect("zigbee2mqtt/bridge/state", "1", "ignored");
}

Test(payload_override, any_other_key_hides_them)
{
    static const char *const rules[] = {"[{topic: '#', zone: UTC, format: auto}]",
                                        "[{topic: '#'}]"};

    for (size_t i = 0; i < 2; i++) {
        use_rules(rules[i]);
        expect("p/events/rpc", notification,
               "p,topic=p/events/rpc method=\"NotifyStatus\",params_w=4");
    }
    use_rules("[{topic: '{d}/#', zone: UTC}]");
    expect("cmnd/x", "1", "cmnd,d=cmnd,topic=cmnd/x value=1");
}

/* The names of the built-in rules that the last of these rules hides. */
static void expect_hidden(const char *text, const char *names)
{
    struct payload_mapping rules[2];
    uint32_t count = 0;

    use_rules(text);
    for (; payload_rules_at(rig.rules, count) != NULL; count++)
        rules[count] = *(const struct payload_mapping *)payload_rules_at(rig.rules, count);
    bytes_clear(&rig.text);
    for (uint32_t at = 0; at < PAYLOAD_RULE_BUILT_IN; at++) {
        if (!payload_override_hides(rules, count - 1, payload_rule_built_in(at)))
            continue;
        bytes_put_text(&rig.text, payload_rule_built_in(at)->rule.name);
        bytes_put_u8(&rig.text, ';');
    }
    bytes_put_u8(&rig.text, 0);
    cr_expect_str_eq((const char *)rig.text.data, names, "%s: %s", text, rig.text.data);
}

Test(payload_override, only_accidental_hiding_deserves_a_warning)
{
    expect_hidden("[{topic: '#', zone: UTC}]", "");
    expect_hidden("[{topic: 'plant/#', table: t}]", "");
    expect_hidden("[{topic: '{a}/{b}/{_field}', table: t}]",
                  "tasmota commands;tasmota discovery;zigbee2mqtt bridge;shelly;edgex;sparkplug;");
    expect_hidden("[{topic: '+', table: t}]", "tasmota commands;sparkplug;");
    expect_hidden("[{topic: 'zigbee2mqtt/#', table: t}]", "zigbee2mqtt bridge;");
    expect_hidden("[{topic: 'zigbee2mqtt/#', ignore: true}]", "");
    expect_hidden("[{topic: 'zigbee2mqtt/bridge/#', ignore: true}, "
                  "{topic: 'zigbee2mqtt/#', table: t}]",
                  "");
    expect_hidden("[{topic: 'spBv1.0/north/#', table: t}]", "sparkplug;");
    expect_hidden("[{topic: 'spBv1.0/north/#', table: t, format: sparkplug}]", "");
    expect_hidden("[{topic: 'plug/events/rpc', table: t}]", "shelly;");
    expect_hidden("[{topic: 'plug/events/rpc', fields: [params]}]", "");
    expect_hidden("[{topic: '$SYS/#', table: t}]", "");
}
