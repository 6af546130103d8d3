#include "node/write/mqtt/mqtt_refusal.h"

#include <string.h>

#include "client/common/net/networks.h"
#include "client/common/net/refusal.h"
#include "node/deliveries/deliveries.h"
#include "node/site/audit/audit_tally.h"
#include "storage/text/quote.h"

static struct deliveries_peer sender_of(const struct mqtt_inbox *inbox)
{
    char address[INET6_ADDRSTRLEN];
    bool is_named = strcmp(inbox->name, networks_format(&inbox->address, address)) != 0 &&
                    !text_starts_with(inbox->name, MQTT_REFUSAL_ASSIGNED) &&
                    strstr(inbox->name, "mrt_") == NULL;

    return (struct deliveries_peer){PORT_FLOWS_MQTT, inbox->address,
                                    &inbox->context->worker->access, inbox->credential,
                                    is_named ? inbox->name : NULL};
}

void mqtt_refusal_warn(struct mqtt_inbox *inbox, const struct mqtt_message *message,
                       struct slice database, struct slice topic)
{
    const char *client = inbox->from_broker ? NULL : sender_of(inbox).device;
    char text[FLOW_TEXT_MAX + 1];

    if (!mqtt_message_lacks_values(message) && message->doubt != PAYLOAD_DOUBT_LIKELY)
        return;
    if (inbox->from_broker || inbox->alias[0] == '\0')
        mqtt_stats_printable(topic, inbox->alias, sizeof inbox->alias);
    flow_set_text(text, "a message from %s on topic \"%s\" %s: %s. %s",
                  client != NULL       ? client
                  : inbox->from_broker ? "a broker"
                                       : "a client without an ID",
                  quote(topic).text,
                  message->is_rejected    ? "was rejected"
                  : message->left_out > 0 ? "was stored in part"
                                          : "may be misread",
                  mqtt_message_reason(message),
                  message->keep == KEEP_DONE
                      ? "It is kept: remove the cause, and run millrace mqtt replay"
                      : "It is not kept for a replay");
    port_flows_warn(PORT_FLOWS_MQTT, database, client != NULL ? client : inbox->alias, text);
}

static void refuse(const struct mqtt_inbox *inbox, enum deliveries_reason reason, const char *cause,
                   const char *remedy)
{
    struct deliveries_peer sender;

    if (inbox->credential == NULL)
        return;
    sender = sender_of(inbox);
    deliveries_refuse(&sender, reason, cause, remedy, worker_now_ms());
}

void mqtt_refusal_of_login(const struct mqtt_session *session, enum mqtt_reason reason)
{
    bool is_denied = reason == MQTT_BAD_PASSWORD || reason == MQTT_NOT_AUTHORIZED;

    if (is_denied && session->version == 0)
        audit_tally_refuse(&session->conn, "mqtt");
    if (reason != MQTT_UNAVAILABLE)
        refuse(&session->inbox, DELIVERIES_LOGIN, err_detail(),
               is_denied                       ? NULL
               : reason == MQTT_QUOTA_EXCEEDED ? "raise that limit, or connect fewer devices"
                                               : "correct the device's MQTT settings");
}

void mqtt_refusal_of_end(const struct mqtt_session *session, enum err err)
{
    struct slice plaintext = session->conn.refused;

    if (err == ERR_VERSION && plaintext.size > 0 && plaintext.data[0] == MQTT_CONNECT << 4) {
        audit_tally_refuse(&session->conn, "mqtt");
        refuse(&session->inbox, DELIVERIES_PLAINTEXT, err_detail(), NULL);
    } else if (refusal_is_of_handshake(&session->conn)) {
        refuse(&session->inbox, DELIVERIES_HANDSHAKE, err_detail(), NULL);
    } else if (err == ERR_INVALID && session->version != 0) {
        refuse(&session->inbox, DELIVERIES_LOGIN, err_detail(), NULL);
    }
}

void mqtt_refusal_of_rows(const struct mqtt_inbox *inbox, const char *cause)
{
    refuse(inbox, DELIVERIES_ROWS, cause,
           "correct the device, its rule or its permission; see millrace mqtt status");
}

void mqtt_refusal_take_over(const struct mqtt_inbox *inbox)
{
    struct deliveries_peer sender = sender_of(inbox);

    deliveries_take_over(&sender, worker_now_ms());
}

void mqtt_refusal_deliver(struct mqtt_inbox *inbox)
{
    uint64_t loop_ms = uv_now(&inbox->context->worker->loop);
    struct deliveries_peer sender;

    if (inbox->credential == NULL || loop_ms < inbox->report_ms)
        return;
    sender = sender_of(inbox);
    inbox->report_ms = loop_ms + deliveries_add(&sender, worker_now_ms());
}
