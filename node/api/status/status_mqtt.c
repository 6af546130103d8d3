/*
 * The MQTT port and the brokers in a node's status and metrics.
 *
 * Samples of rejected messages are data that may be meant for any database: only admins get them.
 */
#include <inttypes.h>
#include <stdlib.h>

#include "client/common/formats/mqtt_packet.h"
#include "client/common/payload/payload_history.h"
#include "client/common/payload/payload_type.h"
#include "node/api/status/status_internal.h"
#include "node/write/mqtt/mqtt_edge.h"
#include "node/write/mqtt/mqtt_port.h"
#include "node/write/mqtt/mqtt_rules.h"
#include "node/write/mqtt/mqtt_stall.h"
#include "node/write/mqtt/mqtt_stats.h"
#include "node/write/mqtt/mqtt_subscriber.h"
#include "node/write/mqtt/mqtt_trouble.h"
#include "storage/base/metric.h"

#define COUNT(which) FIGURE(struct mqtt_counts, of[MQTT_COUNT_##which])

/* The first rows are the outcomes of a message, in the order of enum mqtt_count. */
static const struct figure count_figures[] = {
    {COUNT(STORED), "stored"},
    {COUNT(EMPTY), "empty"},
    {COUNT(IGNORED), "ignored"},
    {COUNT(REJECTED), "rejected"},
    {COUNT(ROWS), "rows", "millrace_mqtt_rows_total", "Rows stored from MQTT messages"},
    {COUNT(LEFT_OUT), "left_out", "millrace_mqtt_left_out_values_total",
     "Values of MQTT messages that were left out of their rows"},
    {COUNT(BAD_QUALITY), "bad_quality", "millrace_mqtt_bad_quality_values_total",
     "Values of MQTT messages that their source marked as bad or stale"},
    {COUNT(KEPT), "kept", "millrace_mqtt_kept_messages_total",
     "MQTT messages that were rejected or lost values, and are kept for a replay"},
    {COUNT(DISCARDED), "discarded", "millrace_mqtt_discarded_messages_total",
     "MQTT messages that were rejected or lost values, and could not be kept"},
    {COUNT(IMPLAUSIBLE), "implausible_times", "millrace_mqtt_implausible_times_total",
     "Rows of MQTT messages that got the arrival time because their own was not plausible"},
    {COUNT(LAYOUT_HITS), NULL, "millrace_mqtt_layout_hits_total",
     "MQTT messages that were decoded by a remembered layout of their topic"},
    {COUNT(LAYOUT_MISSES), NULL, "millrace_mqtt_layout_misses_total",
     "MQTT messages that needed the general decoder"},
    {0},
};

struct broker {
    const char *name, *url, *state, *version;
    uint64_t since_s, problem_age_s;
    struct mqtt_subscriber_status status;
};

#define BROKER(member) FIGURE(struct broker, member)
static const struct figure broker_figures[] = {
    {BROKER(name), "name", .label = "broker"},
    {BROKER(url), "url"},
    {BROKER(status.client_id), "client_id"},
    {BROKER(state), "state"},
    {BROKER(status.is_subscribed), NULL, "millrace_mqtt_broker_up",
     "1 if this node is subscribed to all topics of the broker; only the meta leader is"},
    {BROKER(since_s), "since_s"},
    {BROKER(version), "version"},
    {BROKER(status.messages), "messages", "millrace_mqtt_broker_messages_total",
     "Messages received from the broker"},
    {BROKER(status.unwanted), "unwanted"},
    {BROKER(status.failures), "failures", "millrace_mqtt_broker_failures_total",
     "Connections to the broker that failed or were lost"},
    {BROKER(status.problem), "problem"},
    {BROKER(problem_age_s), "problem_age_s"},
    {0},
};

/* The seconds since a time of worker_now_ms(), or 0 if there is none. */
static uint64_t seconds_since(uint64_t at_ms)
{
    uint64_t now_ms = worker_now_ms();

    return at_ms == 0 ? 0 : (now_ms - min_u64(at_ms, now_ms)) / 1000;
}

static struct figure_list read_brokers(const struct options *options,
                                       struct broker ret_brokers[OPTIONS_BROKERS_MAX])
{
    for (uint32_t at = 0; at < options->mqtt.broker_count; at++) {
        const struct options_broker *setting = &options->mqtt.brokers[at];
        struct mqtt_subscriber_status status = mqtt_subscriber_status(at);

        ret_brokers[at] = (struct broker){.name = setting->name,
                                          .url = setting->url,
                                          .state = status.is_subscribed  ? "subscribed"
                                                   : status.is_connected ? "connected"
                                                   : status.is_active    ? "connecting"
                                                                         : "standby",
                                          .version = status.version == 0         ? ""
                                                     : status.version == MQTT_V5 ? "5"
                                                                                 : "3.1.1",
                                          .since_s = seconds_since(status.since_ms),
                                          .problem_age_s = seconds_since(status.problem_ms),
                                          .status = status};
    }
    return FIGURE_LIST(ret_brokers, options->mqtt.broker_count);
}

/* ---- Status -------------------------------------------------------------------------------- */

static json_t *text_json(const char *text)
{
    char printable[OPTIONS_PATH_MAX];

    mqtt_stats_printable(slice_from_text(text), printable, sizeof printable);
    return json_string(printable);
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
        (void)json_array_append_new(list,
                                    json_pack("{s:i, s:s, s:o, s:o}", "number", (int)number, "name",
                                              rule->name, "topic", text_json(rule->topic), "counts",
                                              figure_json(count_figures, &counts)));
    }
    return list;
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
    if (trouble->at_ms == 0)
        return json_null();
    return json_pack("{s:I, s:s, s:s, s:s, s:s}", "age_s",
                     (json_int_t)seconds_since(trouble->at_ms), "error", err_name(trouble->code),
                     "source", is_admin ? trouble->source : "", "cause",
                     is_admin ? trouble->cause : "", "reason", is_admin ? trouble->reason : "");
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
    figure_set(json, "blocked", list);
    figure_set(json, "last_discard", trouble_json(&discard, is_admin));
    figure_set(json, "rules_text",
               is_admin ? json_string(rules != NULL ? payload_rules_text(rules) : "")
                        : json_null());
    return json;
}

/* The names of edge nodes are data, like topics. */
static void add_stalls(json_t *json, bool is_admin)
{
    struct mqtt_stalls stalls;
    json_t *list = json_array();

    mqtt_stall_list(&stalls);
    for (uint32_t i = 0; i < stalls.count && i < MQTT_STALLS_MAX; i++) {
        const struct mqtt_stall *stall = &stalls.listed[i];
        uint64_t age_s = seconds_since(stall->since_ms);

        (void)json_array_append_new(list, json_pack("{s:s, s:s, s:s, s:I, s:s}", "source",
                                                    is_admin ? stall->source : "", "group",
                                                    is_admin ? stall->group : "", "node",
                                                    is_admin ? stall->node : "", "age_s",
                                                    (json_int_t)age_s, "problem", stall->problem));
    }
    figure_set(json, "stalled_count", json_integer(stalls.count));
    figure_set(json, "stalled", list);
}

json_t *status_mqtt_json(const struct worker *worker, bool is_admin)
{
    const struct node *node = worker->node;
    const struct options_mqtt *options = &worker_options(worker)->mqtt;
    struct mqtt_counts total = mqtt_stats_get(NULL);
    struct broker all[OPTIONS_BROKERS_MAX];
    json_t *brokers, *json;

    if (options->port == 0 && options->broker_count == 0)
        return json_null();
    brokers = figure_list_json(broker_figures, read_brokers(worker_options(worker), all));
    json = json_pack("{s:i, s:o, s:i, s:o, s:o, s:o, s:o}", "port", (int)options->port, "database",
                     text_json(options->database), "connections", (int)mqtt_port_connections(),
                     "counts", figure_json(count_figures, &total), "rules", rules_json(node),
                     "brokers", brokers, "rejections", is_admin ? rejections_json() : json_null());
    figure_set(json, "subscriptions",
               json_integer((json_int_t)metric_sum(METRIC_MQTT_SUBSCRIPTIONS)));
    figure_set(json, "shared_series", json_integer((json_int_t)payload_history_shared_count()));
    add_stalls(json, is_admin);
    return add_losses(json, node, is_admin);
}

/* ---- Metrics ------------------------------------------------------------------------------- */

void status_mqtt_metrics(const struct worker *worker, struct bytes *out)
{
    struct mqtt_counts total = mqtt_stats_get(NULL);
    struct mqtt_trouble blocked[MQTT_TROUBLE_BLOCKED_MAX];
    struct broker brokers[OPTIONS_BROKERS_MAX];
    struct mqtt_stalls stalls;

    metric_put_gauge(out, "millrace_mqtt_connections", "Open connections on mqtt.port",
                     mqtt_port_connections());
    metric_put_header(out, "millrace_mqtt_messages_total", "counter",
                      "MQTT messages by outcome: stored, empty, ignored or rejected");
    for (size_t i = MQTT_COUNT_STORED; i <= MQTT_COUNT_REJECTED; i++)
        metric_put_sample(out, "millrace_mqtt_messages_total{outcome=\"%s\"} %" PRIu64 "\n",
                          count_figures[i].key, total.of[i]);
    figure_metrics(count_figures, &total, out);
    metric_put_counter(out, "millrace_mqtt_sparkplug_gaps_total",
                       "Sparkplug messages whose sequence number was not the expected one",
                       mqtt_edge_gaps());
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
    figure_list_metrics(broker_figures, read_brokers(worker_options(worker), brokers), out);
}
