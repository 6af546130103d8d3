#include "node/write/mqtt/mqtt_message.h"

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
