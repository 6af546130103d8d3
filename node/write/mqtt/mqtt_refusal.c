#include "node/write/mqtt/mqtt_refusal.h"

#include <string.h>

#include "node/site/audit/audit_tally.h"
#include "node/worker/port_flows.h"

static const char *remedy_for(const struct mqtt_session *session, enum mqtt_reason reason)
{
    if (session->conn.refused.size > 0)
        return "Turn on TLS in the device, and give it the site's CA certificate";
    if (reason == MQTT_BAD_PASSWORD || reason == MQTT_NOT_AUTHORIZED)
        return "Give the device a valid token or certificate of a client with the role writer";
    if (reason == MQTT_QUOTA_EXCEEDED)
        return "Raise that limit, or connect fewer devices";
    return "Correct the device's MQTT settings";
}

void mqtt_refusal_warn(const struct mqtt_session *session, enum mqtt_reason reason)
{
    struct sockaddr_storage from = conn_remote(&session->conn);
    char address[INET6_ADDRSTRLEN] = "", cause[ERR_DETAIL_MAX], text[FLOW_TEXT_MAX + 1];
    const char *name = session->inbox.name;
    bool is_named;

    if (reason == MQTT_UNAVAILABLE)
        return;
    if (reason == MQTT_BAD_PASSWORD || reason == MQTT_NOT_AUTHORIZED)
        audit_tally_refuse(&session->conn, "mqtt");
    (void)uv_ip_name((struct sockaddr *)&from, address, sizeof address);
    is_named = strcmp(name, address) != 0 && strstr(name, "mrt_") == NULL;
    mqtt_stats_printable(slice_from_text(err_detail()), cause, sizeof cause);
    flow_set_text(text, "the device %s%s%sat %s cannot connect: %s. %s", is_named ? "\"" : "",
                  is_named ? name : "", is_named ? "\" " : "",
                  address[0] != '\0' ? address : "an unknown address", cause,
                  remedy_for(session, reason));
    port_flows_warn(PORT_FLOWS_MQTT, (struct slice){"", 0}, text);
}
