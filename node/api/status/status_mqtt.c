/*
 * The MQTT port and the brokers in a node's status and metrics.
 *
 * Samples of rejected messages are data that may be meant for any database: only admins get them.
 */
#include <inttypes.h>
#include <stdlib.h>

#include "client/common/payload/payload_history.h"
#include "client/common/payload/payload_type.h"
#include "node/api/status/status_internal.h"
#include "node/write/mqtt/mqtt_edge.h"
#include "node/write/mqtt/mqtt_login.h"
#include "node/write/mqtt/mqtt_port.h"
#include "node/write/mqtt/mqtt_rules.h"
#include "node/write/mqtt/mqtt_stall.h"
#include "node/write/mqtt/mqtt_stats.h"
#include "node/write/mqtt/mqtt_subscriber.h"
#include "node/write/mqtt/mqtt_trouble.h"
#include "storage/base/metric.h"

static const char *const count_names[MQTT_COUNTS] = {[MQTT_COUNT_STORED] = "stored",
                                                     [MQTT_COUNT_EMPTY] = "empty",
                                                     [MQTT_COUNT_IGNORED] = "ignored",
                                                     [MQTT_COUNT_REJECTED] = "rejected",
                                                     [MQTT_COUNT_ROWS] = "rows",
                                                     [MQTT_COUNT_LEFT_OUT] = "left_out",
                                                     [MQTT_COUNT_BAD_QUALITY] = "bad_quality",
                                                     [MQTT_COUNT_KEPT] = "kept",
                                                     [MQTT_COUNT_DISCARDED] = "discarded",
                                                     [MQTT_COUNT_IMPLAUSIBLE] =
                                                         "implausible_times"};

/* ---- Status -------------------------------------------------------------------------------- */

static json_t *text_json(const char *text)
{
    char printable[OPTIONS_PATH_MAX];

    mqtt_stats_printable(slice_from_text(text), printable, sizeof printable);
    return json_string(printable);
}

static json_t *counts_json(const struct mqtt_counts *counts)
{
    json_t *json = json_object();

    for (size_t i = 0; i < MQTT_COUNTS_IN_STATUS; i++)
        (void)json_object_set_new(json, count_names[i], json_integer((json_int_t)counts->of[i]));
    return json;
}

/* The user's rules, and the others that have matched a message. */
static json_t *rules_json(const struct node *node)
{
    /* Pairs with the release in mqtt_rules_use(). */
    const struct payload_rules *rules = mqtt_rules_current(node);
    json_t *list = json_array();

    for (uint32_t number = 0; number < PAYLOAD_RULE_NUMBERS; number++) {
        const struct payload_rule *rule = payload_rules_at(rules, number);
        struct mqtt_counts counts;

        if (rule == NULL)
            continue;
        counts = mqtt_stats_get(rule);
        if (number >= PAYLOAD_RULES_MAX &&
            memcmp(&counts, &(struct mqtt_counts){0}, sizeof counts) == 0)
            continue;
        (void)json_array_append_new(
            list, json_pack("{s:i, s:s, s:o, s:o}", "number", (int)number, "name", rule->name,
                            "topic", text_json(rule->topic), "counts", counts_json(&counts)));
    }
    return list;
}

static json_t *broker_json(const struct options *options, uint32_t at)
{
    const struct options_broker *broker = &options->mqtt.brokers[at];
    struct mqtt_subscriber_status status = mqtt_subscriber_status(at);
    uint64_t now_ms = worker_now_ms();
    char id[OPTIONS_PATH_MAX];

    mqtt_login_client_id(options, broker, id);
    return json_pack(
        "{s:s, s:s, s:o, s:s, s:I, s:s, s:I, s:I, s:I, s:s, s:I}", "name", broker->name, "url",
        broker->url, "client_id", text_json(id), "state",
        status.is_subscribed  ? "subscribed"
        : status.is_connected ? "connected"
        : status.is_active    ? "connecting"
                              : "standby",
        "since_s", (json_int_t)(status.since_ms == 0 ? 0 : (now_ms - status.since_ms) / 1000),
        "version",
        status.version == 0         ? ""
        : status.version == MQTT_V5 ? "5"
                                    : "3.1.1",
        "messages", (json_int_t)status.messages, "unwanted", (json_int_t)status.unwanted,
        "failures", (json_int_t)status.failures, "problem", status.problem, "problem_age_s",
        (json_int_t)(status.problem_ms == 0 ? 0 : (now_ms - status.problem_ms) / 1000));
}

static json_t *rejections_json(void)
{
    struct mqtt_rejection *all = malloc(MQTT_REJECTIONS_MAX * sizeof *all);
    uint32_t count = all == NULL ? 0 : mqtt_stats_rejections(all);
    json_t *list = json_array();

    for (uint32_t i = 0; i < count; i++)
        (void)json_array_append_new(
            list, json_pack("{s:I, s:s, s:s, s:s, s:s, s:s}", "time_ns", (json_int_t)all[i].time_ns,
                            "source", all[i].source, "rule", all[i].rule, "topic", all[i].topic,
                            "payload", all[i].payload, "reason", all[i].reason));
    free(all);
    return list;
}

/* A cause can name a topic or a database of another client. */
static json_t *trouble_json(const struct mqtt_trouble *trouble, bool is_admin)
{
    uint64_t now_ms = worker_now_ms();

    if (trouble->at_ms == 0)
        return json_null();
    return json_pack("{s:I, s:s, s:s, s:s, s:s}", "age_s",
                     (json_int_t)(now_ms > trouble->at_ms ? (now_ms - trouble->at_ms) / 1000 : 0),
                     "error", err_name(trouble->code), "source", is_admin ? trouble->source : "",
                     "cause", is_admin ? trouble->cause : "", "reason",
                     is_admin ? trouble->reason : "");
}

/* Add what `millrace mqtt status` and `replay` need to explain and repair losses. */
static json_t *add_losses(json_t *json, const struct node *node, bool is_admin)
{
    /* Pairs with the release in mqtt_rules_use(). */
    const struct payload_rules *rules = mqtt_rules_current(node);
    struct mqtt_trouble blocked[MQTT_TROUBLE_BLOCKED_MAX], discard = mqtt_trouble_last_discard();
    uint32_t count = mqtt_trouble_blocked(worker_now_ms(), blocked);
    json_t *list = json_array();

    for (uint32_t i = 0; i < count; i++)
        (void)json_array_append_new(list, trouble_json(&blocked[i], is_admin));
    (void)json_object_set_new(json, "blocked", list);
    (void)json_object_set_new(json, "last_discard", trouble_json(&discard, is_admin));
    (void)json_object_set_new(json, "rules_text",
                              is_admin ? json_string(rules != NULL ? payload_rules_text(rules) : "")
                                       : json_null());
    return json;
}

/* The names of edge nodes are data, like topics. */
static void add_stalls(json_t *json, bool is_admin)
{
    uint64_t now_ms = worker_now_ms();
    struct mqtt_stalls stalls;
    json_t *list = json_array();

    mqtt_stall_list(&stalls);
    for (uint32_t i = 0; i < stalls.count && i < MQTT_STALLS_MAX; i++) {
        const struct mqtt_stall *stall = &stalls.listed[i];
        uint64_t age_s = now_ms > stall->since_ms ? (now_ms - stall->since_ms) / 1000 : 0;

        (void)json_array_append_new(list, json_pack("{s:s, s:s, s:s, s:I, s:s}", "source",
                                                    is_admin ? stall->source : "", "group",
                                                    is_admin ? stall->group : "", "node",
                                                    is_admin ? stall->node : "", "age_s",
                                                    (json_int_t)age_s, "problem", stall->problem));
    }
    (void)json_object_set_new(json, "stalled_count", json_integer(stalls.count));
    (void)json_object_set_new(json, "stalled", list);
}

json_t *status_mqtt_json(const struct worker *worker, bool is_admin)
{
    const struct node *node = worker->node;
    const struct options_mqtt *options = &worker_options(worker)->mqtt;
    struct mqtt_counts total = mqtt_stats_get(NULL);
    json_t *brokers, *json;

    if (options->port == 0 && options->broker_count == 0)
        return json_null();
    brokers = json_array();
    for (uint32_t i = 0; i < options->broker_count; i++)
        (void)json_array_append_new(brokers, broker_json(worker_options(worker), i));
    json = json_pack("{s:i, s:o, s:i, s:o, s:o, s:o, s:o}", "port", (int)options->port, "database",
                     text_json(options->database), "connections", (int)mqtt_port_connections(),
                     "counts", counts_json(&total), "rules", rules_json(node), "brokers", brokers,
                     "rejections", is_admin ? rejections_json() : json_null());
    (void)json_object_set_new(json, "subscriptions",
                              json_integer((json_int_t)metric_sum(METRIC_MQTT_SUBSCRIPTIONS)));
    (void)json_object_set_new(json, "shared_series",
                              json_integer((json_int_t)payload_history_shared_count()));
    add_stalls(json, is_admin);
    return add_losses(json, node, is_admin);
}

/* ---- Metrics ------------------------------------------------------------------------------- */

static void put_brokers(const struct options_mqtt *options, struct bytes *out)
{
    static const struct {
        const char *name, *type, *help;
    } metrics[] = {
        {"millrace_mqtt_broker_up", "gauge",
         "1 if this node is subscribed to all topics of the broker; only the meta leader is"},
        {"millrace_mqtt_broker_messages_total", "counter", "Messages received from the broker"},
        {"millrace_mqtt_broker_failures_total", "counter",
         "Connections to the broker that failed or were lost"},
    };

    for (size_t m = 0; m < sizeof metrics / sizeof *metrics; m++) {
        metric_put_header(out, metrics[m].name, metrics[m].type, metrics[m].help);
        for (uint32_t i = 0; i < options->broker_count; i++) {
            struct mqtt_subscriber_status status = mqtt_subscriber_status(i);
            const uint64_t values[] = {status.is_subscribed, status.messages, status.failures};

            metric_put_sample(out, "%s{broker=\"%s\"} %" PRIu64 "\n", metrics[m].name,
                              options->brokers[i].name, values[m]);
        }
    }
}

void status_mqtt_metrics(const struct worker *worker, struct bytes *out)
{
    struct mqtt_counts total = mqtt_stats_get(NULL);
    struct mqtt_trouble blocked[MQTT_TROUBLE_BLOCKED_MAX];
    struct mqtt_stalls stalls;

    metric_put_gauge(out, "millrace_mqtt_connections", "Open connections on mqtt.port",
                     mqtt_port_connections());
    metric_put_header(out, "millrace_mqtt_messages_total", "counter",
                      "MQTT messages by outcome: stored, empty, ignored or rejected");
    for (size_t i = MQTT_COUNT_STORED; i <= MQTT_COUNT_REJECTED; i++)
        metric_put_sample(out, "millrace_mqtt_messages_total{outcome=\"%s\"} %" PRIu64 "\n",
                          count_names[i], total.of[i]);
    metric_put_counter(out, "millrace_mqtt_rows_total", "Rows stored from MQTT messages",
                       total.of[MQTT_COUNT_ROWS]);
    metric_put_counter(out, "millrace_mqtt_layout_hits_total",
                       "MQTT messages that were decoded by a remembered layout of their topic",
                       total.of[MQTT_COUNT_LAYOUT_HITS]);
    metric_put_counter(out, "millrace_mqtt_layout_misses_total",
                       "MQTT messages that needed the general decoder",
                       total.of[MQTT_COUNT_LAYOUT_MISSES]);
    metric_put_counter(out, "millrace_mqtt_left_out_values_total",
                       "Values of MQTT messages that were left out of their rows",
                       total.of[MQTT_COUNT_LEFT_OUT]);
    metric_put_counter(out, "millrace_mqtt_sparkplug_gaps_total",
                       "Sparkplug messages whose sequence number was not the expected one",
                       mqtt_edge_gaps());
    metric_put_counter(out, "millrace_mqtt_bad_quality_values_total",
                       "Values of MQTT messages that their source marked as bad or stale",
                       total.of[MQTT_COUNT_BAD_QUALITY]);
    metric_put_counter(
        out, "millrace_mqtt_implausible_times_total",
        "Rows of MQTT messages that got the arrival time because their own was not plausible",
        total.of[MQTT_COUNT_IMPLAUSIBLE]);
    metric_put_counter(out, "millrace_mqtt_kept_messages_total",
                       "MQTT messages that were rejected or lost values, and are kept for a replay",
                       total.of[MQTT_COUNT_KEPT]);
    metric_put_counter(out, "millrace_mqtt_discarded_messages_total",
                       "MQTT messages that were rejected or lost values, and could not be kept",
                       total.of[MQTT_COUNT_DISCARDED]);
    metric_put_gauge(out, "millrace_mqtt_blocked",
                     "Pairs of a client and a database whose MQTT messages cannot be stored",
                     mqtt_trouble_blocked(worker_now_ms(), blocked));
    metric_put_counter(out, "millrace_mqtt_split_fields_total",
                       "Fields NAME_TYPE that were created for MQTT values of another type",
                       payload_type_split_count());
    metric_put_counter(out, "millrace_mqtt_shared_series_total",
                       "Series that this node has found to be written through another node as well",
                       payload_history_shared_count());
    mqtt_stall_list(&stalls);
    metric_put_gauge(out, "millrace_mqtt_stalled_edge_nodes",
                     "Sparkplug edge nodes whose values are lost for lack of a birth",
                     stalls.count);
    put_brokers(&worker_options(worker)->mqtt, out);
}
