/*
 * mqtt_flows.h - the records (client/common/protocol/flow.h) of this node's brokers and MQTT port.
 *
 * BROKERS  A broker succeeds whenever it is heard on a connection that has all its subscriptions.
 *          It is pinged, so that holds without messages too. MQTT_FLOWS_PATIENCE_MS covers a start,
 *          a reconnect and a failover. A node stands by only while it knows another meta leader.
 *          One that has handed over for lack of the broker goes on reporting that until its
 *          successor would, so that the problem does not vanish with each handover.
 * PORT     The parts "blocked clients" (mqtt_trouble.h) and "Sparkplug births" (mqtt_stall.h) are
 *          idle or failing. They cover the connections to brokers too.
 *
 * Messages that are kept or lost are reported through node/worker/port_flows.h instead.
 *
 * Thread   Any worker's.
 */
#ifndef NODE_WRITE_MQTT_MQTT_FLOWS_H
#define NODE_WRITE_MQTT_MQTT_FLOWS_H

#include "client/common/protocol/flow.h"
#include "node/write/mqtt/mqtt_subscriber.h"

enum { MQTT_FLOWS_PATIENCE_MS = 25000 };

/** Pass each record to `take`. There is none if MQTT is off. */
void mqtt_flows(const struct worker *worker, flow_fn take, void *ctx);

/** Complete the record of a broker. `has_other_leader`: another node leads the meta group. */
void mqtt_flows_broker(const struct mqtt_subscriber_status *status, bool has_other_leader,
                       uint64_t now_ms, struct flow *flow);

#endif
