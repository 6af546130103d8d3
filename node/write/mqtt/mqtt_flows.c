#include "node/write/mqtt/mqtt_flows.h"

#include "node/write/mqtt/mqtt_retry.h"
#include "node/write/mqtt/mqtt_stall.h"
#include "node/write/mqtt/mqtt_trouble.h"

enum { BLOCKED_MS = 45000 };

/* ---- Brokers ------------------------------------------------------------------------------- */

static uint64_t age_of(uint64_t then_ms, uint64_t now_ms)
{
    return now_ms > then_ms ? now_ms - then_ms : 0;
}

/* The status remembers its last problem for good. One from before the last success is no cause. */
static bool has_failed(const struct mqtt_subscriber_status *status)
{
    return status->problem_ms > status->proven_ms;
}

/* Whether this node has just handed over a broker that it saw failing until then. */
static bool has_left_unreached(const struct mqtt_subscriber_status *status, uint64_t now_ms)
{
    return status->left_ms != 0 && has_failed(status) &&
           age_of(status->problem_ms, status->left_ms) <= MQTT_RETRY_ABSENT_MS &&
           age_of(status->proven_ms, status->left_ms) > MQTT_FLOWS_PATIENCE_MS &&
           age_of(status->left_ms, now_ms) <= MQTT_FLOWS_PATIENCE_MS + 2000;
}

void mqtt_flows_broker(const struct mqtt_subscriber_status *status, bool has_other_leader,
                       uint64_t now_ms, struct flow *flow)
{
    flow->patience_ms = MQTT_FLOWS_PATIENCE_MS;
    flow->has_succeeded = status->has_subscribed;
    flow->quiet_ms = age_of(status->proven_ms, now_ms);
    if (!status->is_active && !has_left_unreached(status, now_ms)) {
        flow->state = has_other_leader ? FLOW_STANDBY : FLOW_WORKING;
        flow->quiet_ms = age_of(status->led_ms, now_ms);
        if (!has_other_leader) {
            flow_set_text(flow->cause, "no node subscribes, because the site has no meta leader");
            flow_set_text(flow->remedy, "Start the nodes that are down, or reconnect them.");
        }
        return;
    }
    flow_set_text(flow->warning, "%s", status->warning);
    if (status->is_contested) {
        flow->state = FLOW_FAILING;
        flow_set_text(flow->cause,
                      "the broker keeps closing the connection, as when another client "
                      "has the same client_id and gets some of the messages");
        flow_set_text(flow->remedy, "Stop that client, which may be the original or a copy of this "
                                    "site, and export from it the rows that it has taken.");
        return;
    }
    if (status->is_subscribed)
        return;
    flow_set_text(flow->cause, "%s",
                  has_failed(status) ? status->problem : "the site is not subscribed");
    flow_set_text(flow->remedy, "Check that the broker runs and permits the site's login and "
                                "topics, and its entry in mqtt.brokers.");
}

/* These are parts of their own, since each has its remedy, and outlasts this node's leadership. */
static void take_gaps(const struct mqtt_gaps *gaps, const struct flow *blank, uint64_t now_ms,
                      flow_fn take, void *ctx)
{
    struct flow flow = *blank;

    if (mqtt_gap_report_lost(gaps, now_ms, &flow))
        take(ctx, &flow);
    flow = *blank;
    if (mqtt_gap_report_undated(gaps, now_ms, &flow))
        take(ctx, &flow);
    flow = *blank;
    if (mqtt_gap_report_doubled(gaps, now_ms, &flow))
        take(ctx, &flow);
    flow = *blank;
    if (mqtt_gap_report_removed(gaps, now_ms, &flow))
        take(ctx, &flow);
}

static void take_brokers(const struct worker *worker, flow_fn take, void *ctx)
{
    const struct options_mqtt *options = &worker_options(worker)->mqtt;
    bool has_other_leader = mqtt_subscriber_is_elsewhere(worker->node);
    uint64_t now_ms = worker_now_ms(); /* First, since a status discounts only earlier pauses. */

    for (uint32_t i = 0; i < options->broker_count; i++) {
        const struct options_broker *broker = &options->brokers[i];
        struct mqtt_subscriber_status status = mqtt_subscriber_status(i);
        struct flow flow;

        flow_init(&flow, FLOW_BROKER,
                  broker->database[0] != '\0' ? broker->database : options->database, broker->name);
        take_gaps(&status.gaps, &flow, now_ms, take, ctx);
        if (status.led_ms == 0) /* The subscriber learns of a new broker at its next tick. */
            status.led_ms = now_ms;
        mqtt_flows_broker(&status, has_other_leader, now_ms, &flow);
        take(ctx, &flow);
    }
}

/* ---- The port ------------------------------------------------------------------------------ */

/* Its texts may name any client or database, so they are for admins. */
static void begin_part(struct flow *flow, const char *part, uint32_t failing)
{
    flow_init(flow, FLOW_PORT, "", "mqtt");
    (void)stpcpy(flow->part, part);
    flow->state = failing > 0 ? FLOW_FAILING : FLOW_IDLE;
    flow->failing = failing;
}

static const char *remedy_for_blocked(enum err code)
{
    return code == ERR_DENIED ? "Give the client the role writer for that database."
           : mqtt_trouble_is_lasting(code)
               ? "Create the database, or name another in mqtt.database or the rule."
               : "Correct what keeps the site from taking writes.";
}

/* This node cannot tell a device that has found another node from one that tries only rarely. So
 * after BLOCKED_MS without a refusal, there is a warning instead. */
static void take_blocked(flow_fn take, void *ctx)
{
    struct mqtt_trouble blocked[MQTT_TROUBLE_BLOCKED_MAX];
    uint64_t now_ms = worker_now_ms();
    uint32_t count = mqtt_trouble_blocked(now_ms, blocked), recent = 0;
    struct flow flow;

    for (uint32_t i = 0; i < count; i++)
        recent += age_of(blocked[i].at_ms, now_ms) < BLOCKED_MS;
    begin_part(&flow, "blocked clients", recent);
    if (count > 0) {
        const struct mqtt_trouble *last = &blocked[count - 1];

        if (recent > 0)
            flow_set_text(flow.cause, "the messages of \"%s\" cannot be stored: %s", last->source,
                          last->cause);
        else
            flow_set_text(flow.warning,
                          "the messages of \"%s\" could not be stored when it last tried this "
                          "node: %s",
                          last->source, last->cause);
        flow_set_text(flow.remedy, "%s", remedy_for_blocked(last->code));
    }
    take(ctx, &flow);
}

static void take_stalled(flow_fn take, void *ctx)
{
    struct mqtt_stalls stalls;
    struct flow flow;

    mqtt_stall_list(&stalls);
    begin_part(&flow, "Sparkplug births", stalls.count);
    if (stalls.count > 0) {
        flow_set_text(flow.cause, "the values of edge node %s/%s are lost: %s",
                      stalls.listed[0].group, stalls.listed[0].node, stalls.listed[0].problem);
        flow_set_text(flow.remedy, "millrace mqtt status lists each edge node with its remedy.");
    }
    take(ctx, &flow);
}

void mqtt_flows(const struct worker *worker, flow_fn take, void *ctx)
{
    const struct options_mqtt *options = &worker_options(worker)->mqtt;

    if (options->port == 0 && options->broker_count == 0)
        return;
    take_brokers(worker, take, ctx);
    take_blocked(take, ctx);
    take_stalled(take, ctx);
}
