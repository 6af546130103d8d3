/*
 * cli_mqtt_status.c - `millrace mqtt status`: the MQTT figures of all nodes, added up.
 *
 * The text is printed from the object that --json shows. Nodes have already escaped the control
 * characters in all texts that come from devices and brokers (node/write/mqtt/mqtt_stats.h).
 */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "client/cli/admin/cli_json.h"
#include "client/cli/admin/cli_mqtt.h"
#include "client/cli/admin/cli_mqtt_letters.h"
#include "client/cli/admin/cli_mqtt_losses.h"
#include "client/cli/common/cli.h"
#include "client/cli/output/cli_table.h"
#include "client/lib/client.h"
#include "storage/base/clk.h"
#include "storage/text/plural.h"
#include "storage/text/quote.h"

enum { REJECTIONS_MAX = 32 };

/* The first RULE_COLUMNS are those of the table of rules. */
enum { RULE_COLUMNS = 6 };
static const char *const count_names[] = {
    "stored",   "empty",       "ignored", "rejected",  "rows",
    "left_out", "bad_quality", "kept",    "discarded", "implausible_times"};

/* ---- Adding up ----------------------------------------------------------------------------- */

static void add_number(json_t *sum, const json_t *part, const char *key)
{
    json_object_set_new(sum, key,
                        json_integer(cli_json_integer(sum, key) + cli_json_integer(part, key)));
}

static void add_counts(json_t *sum, const json_t *part)
{
    for (size_t i = 0; i < sizeof count_names / sizeof *count_names; i++)
        add_number(json_object_get(sum, "counts"), json_object_get(part, "counts"), count_names[i]);
}

static bool same_text(const json_t *a, const json_t *b, const char *key)
{
    return strcmp(cli_json_string(a, key), cli_json_string(b, key)) == 0;
}

/* Nodes have different rules under one number until all of them have reloaded. */
static void add_rule(json_t *rules, json_t *rule)
{
    size_t at = 0;

    for (; at < json_array_size(rules); at++) {
        json_t *other = json_array_get(rules, at);

        if (cli_json_integer(other, "number") > cli_json_integer(rule, "number"))
            break;
        if (same_text(other, rule, "name") && same_text(other, rule, "topic")) {
            add_counts(other, rule);
            return;
        }
    }
    json_array_insert(rules, at, rule);
}

/* A broker has the state that its subscriber reports, and the counts of all nodes. */
static void add_broker(json_t *brokers, json_t *broker, int64_t server)
{
    bool is_active = strcmp(cli_json_string(broker, "state"), "standby") != 0;
    json_t *other;
    size_t at;

    json_object_set_new(broker, "server", json_integer(is_active ? server : 0));
    json_array_foreach(brokers, at, other)
    {
        if (!same_text(other, broker, "name"))
            continue;
        add_number(is_active ? broker : other, is_active ? other : broker, "messages");
        add_number(is_active ? broker : other, is_active ? other : broker, "unwanted");
        add_number(is_active ? broker : other, is_active ? other : broker, "failures");
        if (is_active)
            json_array_set(brokers, at, broker);
        return;
    }
    json_array_append(brokers, broker);
}

static void add_rejection(json_t *rejections, json_t *rejection, int64_t server)
{
    size_t at = 0;

    json_object_set_new(rejection, "server", json_integer(server));
    while (at < json_array_size(rejections) &&
           cli_json_integer(json_array_get(rejections, at), "time_ns") >=
               cli_json_integer(rejection, "time_ns"))
        at++;
    json_array_insert(rejections, at, rejection);
    json_array_remove(rejections, REJECTIONS_MAX);
}

static void add_stalls(json_t *sum, const json_t *mqtt, int64_t server)
{
    json_t *stall;
    size_t at;

    add_number(sum, mqtt, "stalled_count");
    json_array_foreach(json_object_get(mqtt, "stalled"), at, stall)
    {
        json_object_set_new(stall, "server", json_integer(server));
        json_array_append(json_object_get(sum, "stalled"), stall);
    }
}

static void add_node(json_t *sum, const json_t *node)
{
    const json_t *mqtt = json_object_get(node, "mqtt");
    int64_t server = cli_json_integer(node, "server");
    json_t *each;
    size_t at;

    json_array_append_new(
        json_object_get(sum, "nodes"),
        json_pack("{s:I, s:I, s:I, s:I, s:I, s:I}", "server", (json_int_t)server, "port",
                  (json_int_t)cli_json_integer(mqtt, "port"), "connections",
                  (json_int_t)cli_json_integer(mqtt, "connections"), "subscriptions",
                  (json_int_t)cli_json_integer(mqtt, "subscriptions"), "shared_series",
                  (json_int_t)cli_json_integer(mqtt, "shared_series"), "brokers",
                  (json_int_t)json_array_size(json_object_get(mqtt, "brokers"))));
    add_counts(sum, mqtt);
    add_stalls(sum, mqtt, server);
    json_array_foreach(json_object_get(mqtt, "rules"), at, each)
        add_rule(json_object_get(sum, "rules"), each);
    json_array_foreach(json_object_get(mqtt, "brokers"), at, each)
        add_broker(json_object_get(sum, "brokers"), each, server);
    if (json_is_null(json_object_get(mqtt, "rejections")))
        json_object_set_new(sum, "rejections", json_null());
    json_array_foreach(json_object_get(mqtt, "rejections"), at, each)
        add_rejection(json_object_get(sum, "rejections"), each, server);
}

/* The result takes over parts of `site`, and changes them. Returns NULL if memory is short. */
static json_t *add_up(json_t *site)
{
    json_t *sum =
        json_pack("{s:[], s:O, s:[], s:{}, s:[], s:[]}", "nodes", "unreachable",
                  json_object_get(site, "unreachable"), "brokers", "counts", "rules", "rejections");
    json_t *node;
    size_t at;

    add_counts(sum, NULL);
    json_object_set_new(sum, "stalled", json_array());
    json_array_foreach(json_object_get(site, "nodes"), at, node) add_node(sum, node);
    cli_mqtt_losses_add(sum, json_object_get(site, "nodes"));
    return sum;
}

/* ---- Printing ------------------------------------------------------------------------------ */

static void put_or_dash(struct cli_table *table, const json_t *object, const char *key)
{
    if (cli_json_integer(object, key) == 0)
        cli_table_cell(table, "-");
    else
        cli_json_cell(table, object, key);
}

static bool print_nodes(const json_t *sum)
{
    static const struct cli_table_column columns[] = {
        {"NODE", -5, 0}, {"PORT", 5, 0}, {"CONNECTIONS", 12, 0}};
    size_t brokers = json_array_size(json_object_get(sum, "brokers")), at;
    struct cli_table table;
    const json_t *node;

    cli_table_init(&table, columns, sizeof columns / sizeof *columns);
    json_array_foreach(json_object_get(sum, "nodes"), at, node)
    {
        cli_table_row(&table);
        cli_json_cell(&table, node, "server");
        put_or_dash(&table, node, "port");
        cli_json_cell(&table, node, "connections");
        if (cli_json_integer(node, "subscriptions") > 0)
            cli_table_note(&table, "  has granted %s no messages: the port is not a broker\n",
                           plural_either((uint64_t)cli_json_integer(node, "subscriptions"),
                                         "subscription, which gets", "subscriptions, which get")
                               .text);
        if (cli_json_integer(node, "shared_series") > 0)
            cli_table_note(
                &table,
                "  has found %" PRId64
                " series that another node writes too; see its log, and use client_tag\n",
                cli_json_integer(node, "shared_series"));
        if ((size_t)cli_json_integer(node, "brokers") < brokers)
            cli_table_note(&table, "  its mqtt.brokers lacks a broker, to which the site does not "
                                   "subscribe while this node is the meta leader\n");
    }
    json_array_foreach(json_object_get(sum, "unreachable"), at, node)
    {
        cli_table_row(&table);
        cli_table_cell(&table, "%" PRId64, (int64_t)json_integer_value(node));
        cli_table_note(&table, "  is unreachable, so its counts are missing\n");
    }
    return cli_table_print(&table);
}

static bool print_brokers(const json_t *brokers)
{
    static const struct cli_table_column columns[] = {
        {"BROKER", -12, 0},
        {"STATE", -11, 0},
        {"NODE", 4, 0},
        {"MQTT", 5, 0},
        {"MESSAGES", 12, 0},
        {"FAILURES", 9, 0},
        {"URL", 0, CLI_TABLE_APART | CLI_TABLE_SECOND}};
    struct cli_table table;
    const json_t *broker;
    size_t at;

    if (json_array_size(brokers) == 0)
        return true;
    putchar('\n');
    cli_table_init(&table, columns, sizeof columns / sizeof *columns);
    json_array_foreach(brokers, at, broker)
    {
        const char *version = cli_json_string(broker, "version");

        cli_table_row(&table);
        cli_table_cell(&table, "%s", cli_json_string(broker, "name"));
        cli_table_cell(&table, "%s", cli_json_string(broker, "state"));
        put_or_dash(&table, broker, "server");
        cli_table_cell(&table, "%s", version[0] != '\0' ? version : "-");
        cli_json_cell(&table, broker, "messages");
        cli_json_cell(&table, broker, "failures");
        cli_table_cell(&table, "%s", cli_json_string(broker, "url"));
        if (cli_json_integer(broker, "server") == 0)
            cli_table_note(&table, "  no node subscribes; see millrace status\n");
        else if (cli_json_string(broker, "problem")[0] != '\0')
            cli_table_note(&table, "  %" PRId64 " s ago: %s\n",
                           cli_json_integer(broker, "problem_age_s"),
                           cli_json_string(broker, "problem"));
        if (cli_json_integer(broker, "unwanted") > 0)
            cli_table_note(&table, "  %s matched none of its topics\n",
                           plural((uint64_t)cli_json_integer(broker, "unwanted"), "message").text);
    }
    return cli_table_print(&table);
}

static void put_rule(struct cli_table *table, const char *name, const json_t *rule)
{
    cli_table_row(table);
    cli_table_cell(table, "%s", name);
    for (size_t i = 0; i < RULE_COLUMNS; i++)
        cli_json_cell(table, json_object_get(rule, "counts"), count_names[i]);
    if (json_object_get(rule, "topic") != NULL)
        cli_table_cell(table, "%s", cli_json_string(rule, "topic"));
}

static bool print_rules(const json_t *sum)
{
    static const struct cli_table_column columns[] = {
        {"RULE", -12, 0},   {"STORED", 11, 0},
        {"EMPTY", 8, 0},    {"IGNORED", 8, 0},
        {"REJECTED", 8, 0}, {"ROWS", 11, 0},
        {"LEFT-OUT", 8, 0}, {"TOPIC", 0, CLI_TABLE_APART | CLI_TABLE_SECOND}};
    struct cli_table table;
    const json_t *rule;
    size_t at;

    putchar('\n');
    cli_table_init(&table, columns, sizeof columns / sizeof *columns);
    json_array_foreach(json_object_get(sum, "rules"), at, rule)
        put_rule(&table, cli_json_string(rule, "name"), rule);
    put_rule(&table, "total", sum);
    return cli_table_print(&table);
}

static void print_rejections(const json_t *sum)
{
    const json_t *rejections = json_object_get(sum, "rejections"), *each;
    size_t at;

    if (json_is_null(rejections) &&
        cli_json_integer(json_object_get(sum, "counts"), "rejected") > 0)
        puts("\nOnly a client with the admin role is shown the rejected messages.");
    if (json_array_size(rejections) > 0)
        puts("\nLast rejected messages, newest first");
    json_array_foreach(rejections, at, each)
    {
        int64_t time_ns = cli_json_integer(each, "time_ns");

        printf("%s  node %" PRId64 ", from %s, %s\n  topic    %s\n  payload  %s\n  reason   %s\n",
               time_ns != 0 ? quote_time(time_ns).text : "time unknown",
               cli_json_integer(each, "server"), cli_json_string(each, "source"),
               cli_json_string(each, "rule"), cli_json_string(each, "topic"),
               cli_json_string(each, "payload"), cli_json_string(each, "reason"));
    }
}

static void print_stalls(const json_t *sum)
{
    const json_t *stalls = json_object_get(sum, "stalled"), *stall;
    int64_t unlisted = cli_json_integer(sum, "stalled_count") - (int64_t)json_array_size(stalls);
    size_t at;

    if (json_array_size(stalls) > 0)
        puts("\nSparkplug edge nodes whose values are lost");
    json_array_foreach(stalls, at, stall)
    {
        if (cli_json_string(stall, "node")[0] == '\0')
            printf("An edge node whose name only an admin is shown");
        else
            printf("%s/%s, from %s", cli_json_string(stall, "group"),
                   cli_json_string(stall, "node"), cli_json_string(stall, "source"));
        printf(", on node %" PRId64 " for %" PRId64 " s\n  %s\n", cli_json_integer(stall, "server"),
               cli_json_integer(stall, "age_s"), cli_json_string(stall, "problem"));
    }
    if (unlisted > 0)
        printf("and %" PRId64 " more\n", unlisted);
}

static bool is_off(const json_t *sum)
{
    const json_t *node;
    size_t at;

    json_array_foreach(json_object_get(sum, "nodes"), at, node)
    {
        if (cli_json_integer(node, "port") != 0 || cli_json_integer(node, "brokers") != 0)
            return false;
    }
    return json_array_size(json_object_get(sum, "unreachable")) == 0;
}

static bool print_text(const json_t *sum)
{
    if (is_off(sum)) {
        puts("MQTT is off: no node has mqtt.port or mqtt.brokers");
        cli_mqtt_losses_print(sum); /* Those of CoAP. */
        return true;
    }
    if (!print_nodes(sum) || !print_brokers(json_object_get(sum, "brokers")) || !print_rules(sum))
        return false;
    print_stalls(sum);
    print_rejections(sum);
    cli_mqtt_losses_print(sum);
    return true;
}

static int exit_code_of(const json_t *sum)
{
    const json_t *broker;
    size_t at;

    if (json_array_size(json_object_get(sum, "nodes")) == 0)
        return CLI_UNREACHABLE;
    if (json_array_size(json_object_get(sum, "blocked")) > 0 ||
        cli_json_integer(sum, "stalled_count") > 0)
        return CLI_FAILED;
    json_array_foreach(json_object_get(sum, "brokers"), at, broker)
    {
        if (strcmp(cli_json_string(broker, "state"), "subscribed") != 0)
            return CLI_FAILED;
    }
    return CLI_OK;
}

int cli_mqtt_status(const struct millrace_options *connect, bool json)
{
    enum millrace_code got;
    struct millrace *m;
    json_t *site = NULL, *sum, *outstanding;
    int code = cli_open("mqtt", connect, &m);

    if (code != CLI_OK)
        return code;
    got = client_status(m, true, &site);
    code = got == MILLRACE_OK ? CLI_OK : cli_failed("mqtt", m, got);
    outstanding = code == CLI_OK ? cli_mqtt_letters_outstanding(m, connect) : NULL;
    millrace_close(m);
    if (code != CLI_OK)
        return code;
    sum = add_up(site);
    (void)json_object_set_new(sum, "outstanding", outstanding);
    if (sum != NULL && json)
        cli_json_print(sum);
    code = sum != NULL && (json || print_text(sum))
               ? exit_code_of(sum)
               : cli_error("mqtt", CLI_FAILED, "out of memory");
    json_decref(sum);
    json_decref(site);
    return code;
}
