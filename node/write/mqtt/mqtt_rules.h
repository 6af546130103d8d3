/*
 * mqtt_rules.h - the rules of the setting mqtt.rules that are in force on this node.
 *
 * A change replaces the rules while workers are decoding messages with the old ones. Workers take
 * no lock or reference for a message, so every set of rules stays valid until the node stops. A
 * text that was in force before gets its earlier set back, so only new texts take memory.
 *
 * Owner    The node owns all sets, from the first mqtt_rules_use() until mqtt_rules_close().
 * Thread   One thread at a time changes the rules, first before the workers start. Any reads.
 */
#ifndef NODE_WRITE_MQTT_MQTT_RULES_H
#define NODE_WRITE_MQTT_MQTT_RULES_H

#include "client/common/payload/payload_rules.h"
#include "node/worker/worker.h"

/** Put the rules in `text` into force; "" means none. After ERR_INVALID or ERR_NO_MEMORY, the
 * previous rules stay in force. */
MUST_CHECK enum err mqtt_rules_use(struct node *node, const char *text);
/** The rules in force, or NULL if there are none. */
const struct payload_rules *mqtt_rules_current(const struct node *node);
/** The same, but those that belong to the settings which this worker has applied. */
const struct payload_rules *mqtt_rules_of(const struct worker *worker);
/** Free all sets, after the workers have ended. */
void mqtt_rules_close(struct node *node);

#endif
