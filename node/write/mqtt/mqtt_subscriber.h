/*
 * mqtt_subscriber.h - the site's subscriptions to mqtt.brokers, which the meta leader holds.
 *
 *     STANDBY --leads--> WAITING --> RESOLVING --> CONNECTING --> HANDSHAKE --> CONNECTED
 *        ^                |   ^          |             |              |             |
 *        '--does not lead-'   '----------+-------------+--------------+-------------'
 *
 * All nodes use one client identifier and a persistent session. The broker queues messages while no
 * node is connected, closes the old connection when the next leader arrives, and repeats what was
 * not acknowledged. So two nodes that both believe they lead can cause duplicates, but no loss.
 * mqtt_session.h stores and acknowledges the messages, and mqtt_retry.h has the timing.
 *
 * TOPICS    mqtt_subscriptions.h keeps the session's filters in line with the topics, which change
 *           without a new connection. Messages of topics that were never configured are
 *           acknowledged and dropped.
 * RECORD    The site stores those filters, and when it last heard the broker (mqtt_record.h). So
 *           the next leader can report what became of the messages since then (mqtt_gap.h).
 * RESTORE   The identifier outlasts a restore (mqtt_client_ids.h), so a restored site stays on
 *           standby until it is confirmed (restore_record.h).
 * ACCESS    With access.required, rows are written as the client "mqtt".
 * CHANGES   A broker whose other settings or secrets change is disconnected as at a handover, and
 *           then connected anew. One whose password or TLS files cannot be read waits for them.
 * HANDOVER  A leader that gives up on a broker requests a successor in `replica_tasks`.
 * Thread    That of the meta group's worker, except for the last two functions.
 */
#ifndef NODE_WRITE_MQTT_MQTT_SUBSCRIBER_H
#define NODE_WRITE_MQTT_MQTT_SUBSCRIBER_H

#include "node/worker/worker.h"
#include "node/write/mqtt/mqtt_gap.h"

/** Register the part, after mqtt_session_open_all(). The errors of mqtt_login_open(), unless
 * the brokers are stored ones. */
MUST_CHECK enum err mqtt_subscriber_open(struct worker *worker);

/** One broker, as this node sees it. Counts begin when the node starts. */
struct mqtt_subscriber_status {
    char client_id[OPTIONS_PATH_MAX]; /* As mqtt_stats_printable() gives it. */

    bool is_active;     /* This node is the subscriber. */
    bool is_connected;  /* The broker has accepted the connection. */
    bool is_subscribed; /* It has also granted all topics. */
    bool is_contested;  /* As mqtt_retry_is_contested(). */
    uint8_t version;    /* enum mqtt_version, while it is connected. */
    uint64_t since_ms;  /* When `is_active` or `is_connected` last changed (worker_now_ms()). */
    uint64_t messages;  /* Those that have arrived. */
    uint64_t unwanted;  /* Those of them that matched none of the topics, or were copies. */
    uint64_t failures;  /* Attempts that have failed, and connections that were lost. */
    char problem[ERR_DETAIL_MAX]; /* The last one, as mqtt_stats_printable() gives it; or "". */
    uint64_t problem_ms;          /* When it occurred. */

    bool has_subscribed; /* `is_subscribed` has held at some time. */
    uint64_t proven_ms;  /* When it was last heard while subscribed, or this node became active. */
    uint64_t left_ms;    /* When this node ceased to be active; 0: it is, or never was. */
    uint64_t led_ms;     /* When some node was last known to be the subscriber. */
    char warning[FLOW_TEXT_MAX + 1]; /* How it can lose or double messages nevertheless; or "". */
    struct mqtt_gaps gaps;
};

/** Whether another node is known to lead the meta group. Any thread. */
bool mqtt_subscriber_is_elsewhere(const struct node *node);

/** The state of mqtt.brokers[at], at most 100 ms old. */
struct mqtt_subscriber_status mqtt_subscriber_status(uint32_t at);

#endif
