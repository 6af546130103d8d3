/*
 * options_mqtt.h - the entries of mqtt.brokers: their keys, their checks, and how they are printed.
 *
 * Thread   Any.
 */
#ifndef NODE_SETTINGS_OPTIONS_MQTT_H
#define NODE_SETTINGS_OPTIONS_MQTT_H

#include "node/settings/options.h"
#include "node/settings/setting.h"

enum { OPTIONS_MQTT_KEYS = 10 };

/** The keys of a broker, except `topics`. Offsets are in struct options_broker. */
extern const struct setting options_mqtt_keys[OPTIONS_MQTT_KEYS];

/** Add a topic filter to a broker. ERR_INVALID. */
MUST_CHECK enum err options_mqtt_add_topic(struct options_broker *broker, struct slice topic);

/** Validate mqtt->brokers[mqtt->broker_count], parse its URL, and count it. Errors: ERR_INVALID. */
MUST_CHECK enum err options_mqtt_add_broker(struct options_mqtt *mqtt);

bool options_mqtt_same_broker(const struct options_broker *a, const struct options_broker *b);
bool options_mqtt_same_brokers(const struct options_mqtt *a, const struct options_mqtt *b);

/** Write mqtt.brokers and mqtt.rules with their comments, as options_print() does. */
void options_mqtt_print(const struct options_mqtt *mqtt, FILE *out);

#endif
