/*
 * The section mqtt: brokers and rules are read, checked, printed and compared.
 */
#include "node/settings/options_mqtt.h"

#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>

#include "node/settings/change.h"

#define NODE   "{node: {id: 1, data_dir: /d}, cluster: {id: s, nodes: [{id: 1, host: a}]},\n"
#define BROKER "name: b, topics: \"#\", "

static struct options options, other;

static enum err parse(struct options *into, const char *mqtt)
{
    char text[2048];

    (void)snprintf(text, sizeof text, NODE "mqtt: {%s}, workers: 3}", mqtt);
    return options_parse(into, "f", text, strlen(text));
}

static void expect_bad(const char *mqtt, const char *says)
{
    cr_expect(parse(&options, mqtt) == ERR_INVALID && strstr(err_detail(), says) != NULL,
              "%s\n  says      %s\n  expected  %s", mqtt, err_detail(), says);
}

static void expect_bad_url(const char *url)
{
    char mqtt[256];

    (void)snprintf(mqtt, sizeof mqtt, "brokers: [{" BROKER "url: \"%s\"}]", url);
    expect_bad(mqtt, "f:2: mqtt.brokers: url: expected mqtt://HOST");
    cr_expect_null(strstr(err_detail(), "hunter2"));
}

Test(options_mqtt, everything_is_read_and_printed_so_that_it_reads_the_same)
{
    const struct options_broker *brokers = options.mqtt.brokers;
    char *text = NULL;
    size_t size = 0;
    FILE *out = open_memstream(&text, &size);

    cr_assert_eq(
        parse(&options,
              "port: 1883, rules: [{topic: \"a/{b}\", fields: [c]}], brokers: [\n"
              "{name: a, url: \"mqtts://[fd00::1]\", topics: [\"a,\\\"/+\", "
              "\"\\x7f\\u2028\\x85/#\"], user: u, password_file: p, tls_ca: c, rebirth: yes},\n"
              "{name: b, url: \"mqtt://b.example:1884/\", topics: \"#\", database: d}]"),
        ERR_OK, "%s", err_detail());
    cr_assert(options.workers == 3 && options.mqtt.port == 1883 && options.mqtt.broker_count == 2);
    cr_assert(brokers[0].tls && brokers[0].port == 8883 && brokers[0].rebirth);
    cr_assert_str_eq(brokers[0].host, "fd00::1");
    cr_assert_str_eq(brokers[0].topics[0], "a,\"/+");
    cr_assert(!brokers[1].tls && brokers[1].port == 1884 && brokers[1].topic_count == 1);
    cr_assert_str_eq(options.mqtt.rules, "- {topic: \"a/{b}\", fields: [\"c\"]}\n");
    cr_assert_eq(options_print(&options, out), ERR_OK);
    (void)fclose(out);
    cr_assert_eq(options_parse(&other, "printed", text, size), ERR_OK, "%s", err_detail());
    cr_assert(options_mqtt_same_brokers(&options.mqtt, &other.mqtt));
    cr_assert_str_eq(other.mqtt.rules, options.mqtt.rules);
    free(text);
}

Test(options_mqtt, mistakes_are_named_with_their_line)
{
    static const char *const urls[] = {"b",
                                       "tcp://b",
                                       "mqtt://",
                                       "mqtt://u:hunter2@b",
                                       "mqtt://b:0",
                                       "mqtt://b:65536",
                                       "mqtt://b:",
                                       "mqtt://[::1",
                                       "mqtt://b/topic"};

    for (size_t i = 0; i < sizeof urls / sizeof *urls; i++)
        expect_bad_url(urls[i]);
    expect_bad("port: 7401", "listen.http_port and mqtt.port are both 7401");
    expect_bad("rules: [\n{topic: a},\n{topic: a+}]", "f:4: mqtt.rules: rule 2: topic: ");
    expect_bad("rules: [], rules: []", "mqtt.rules is set twice");
    expect_bad("brokers: a", "expected a list");
    expect_bad("brokers: [{name: b, url: a}]", "has no topics");
    expect_bad("brokers: [{topics: [a/#/b]}]", "is not a topic filter");
    expect_bad("brokers: [{topics: [$share/g/a]}]", "shared subscriptions");
    expect_bad("brokers: [{password: x}]", "not \"password\"");
    expect_bad("brokers: [{" BROKER "url: 'mqtt://b', tls_ca: c}]", "require a url with mqtts://");
    expect_bad("brokers: [{" BROKER "url: 'mqtts://b', tls_key: k}]", "must be set together");
    expect_bad("brokers: [{" BROKER "url: 'mqtt://b', password_file: p}]", "requires user");
    expect_bad("brokers: [{" BROKER "url: 'mqtt://b'}, {" BROKER "url: 'mqtt://c'}]",
               "two brokers are named b");
}

Test(options_mqtt, the_lists_can_be_given_with_set)
{
    const char *const sets[] = {"mqtt.rules=[{topic: a}]",
                                "mqtt.brokers=[{" BROKER "url: 'mqtt://b'}]"};

    cr_assert_eq(options_load(&options, NULL, "/d", sets, 2), ERR_OK, "%s", err_detail());
    cr_assert_str_eq(options.mqtt.rules, "- {topic: \"a\"}\n");
    cr_assert_eq(options.mqtt.brokers[0].port, 1883);
}

Test(options_mqtt, rules_change_by_a_reload_and_brokers_by_a_restart)
{
    char text[256] = "";
    FILE *out = fmemopen(text, sizeof text, "w");

    cr_assert_eq(parse(&options, "rules: [{topic: a}], brokers: [{" BROKER "url: 'mqtt://b'}]"),
                 ERR_OK);
    cr_assert_eq(parse(&other, "rules: [{topic: b}], brokers: [{" BROKER "url: 'mqtt://c'}]"),
                 ERR_OK);
    cr_assert_eq(change_print(&options, &other, out), CHANGE_RESTART);
    (void)fclose(out);
    cr_assert_str_eq(text, "restart  mqtt.brokers\nreload   mqtt.rules\n");
}
