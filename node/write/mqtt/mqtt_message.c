#include "node/write/mqtt/mqtt_message.h"

#include "node/worker/port_flows.h"
#include "storage/text/quote.h"

const char *mqtt_message_reason(const struct mqtt_message *message)
{
    return message->reason != NULL ? message->reason : "there was no memory for the reason";
}

void mqtt_message_count(const struct mqtt_message *message, struct mqtt_counts *counts)
{
    enum mqtt_count outcome = message->outcome;

    if (message->is_rejected)
        outcome = MQTT_COUNT_REJECTED;
    else if (outcome == MQTT_COUNT_STORED && message->rows == 0)
        outcome = MQTT_COUNT_IGNORED;
    counts->of[outcome]++;
    counts->of[message->has_known_layout ? MQTT_COUNT_LAYOUT_HITS : MQTT_COUNT_LAYOUT_MISSES]++;
    counts->of[MQTT_COUNT_ROWS] += message->rows;
    counts->of[MQTT_COUNT_LEFT_OUT] += message->left_out;
    counts->of[MQTT_COUNT_BAD_QUALITY] += message->bad_quality;
    counts->of[MQTT_COUNT_IMPLAUSIBLE] += message->implausible_times;
    counts->of[MQTT_COUNT_KEPT] += message->keep == KEEP_DONE;
    counts->of[MQTT_COUNT_DISCARDED] += message->keep == KEEP_DISCARDED;
}

void mqtt_message_warn(const struct mqtt_message *message, struct slice database,
                       struct slice sender, struct slice topic)
{
    char name[FLOW_NAME_MAX + 1], text[FLOW_TEXT_MAX + 1];

    if (!mqtt_message_lacks_values(message) && message->doubt != PAYLOAD_DOUBT_LIKELY)
        return;
    mqtt_stats_printable(sender, name, sizeof name);
    flow_set_text(text, "a message on topic \"%s\" %s: %s. %s", quote(topic).text,
                  message->is_rejected    ? "was rejected"
                  : message->left_out > 0 ? "was stored in part"
                                          : "may be misread",
                  mqtt_message_reason(message),
                  message->keep == KEEP_DONE
                      ? "It is kept: remove the cause, and run millrace mqtt replay"
                      : "It is not kept for a replay");
    port_flows_warn(PORT_FLOWS_MQTT, database, name, text);
}
