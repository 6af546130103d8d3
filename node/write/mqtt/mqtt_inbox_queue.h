/*
 * mqtt_inbox_queue.h - the messages of an inbox as a queue: their states and their text, by number.
 * It is private to the inbox (mqtt_inbox.h).
 *
 * Memory   Adding a message may move all others.
 * Thread   The worker's.
 */
#ifndef NODE_WRITE_MQTT_MQTT_INBOX_QUEUE_H
#define NODE_WRITE_MQTT_MQTT_INBOX_QUEUE_H

#include "node/write/mqtt/mqtt_inbox.h"
#include "node/write/mqtt/mqtt_message.h"
#include "storage/base/check.h"

static inline struct mqtt_message *message_at(const struct mqtt_inbox *inbox, uint64_t number)
{
    DCHECK(number >= inbox->base && number < inbox->end);
    return (struct mqtt_message *)(void *)inbox->messages.data + (number - inbox->base);
}

static inline struct payload_message text_of(const struct mqtt_inbox *inbox,
                                             const struct mqtt_message *message)
{
    const char *text = (const char *)inbox->text.data + (message->text_at - inbox->text_base);

    return (struct payload_message){.topic = {text, message->topic_size},
                                    .bytes = {text + message->topic_size, message->payload_size},
                                    .sparkplug = inbox->sparkplug,
                                    .arrival_ns = message->arrival_ns,
                                    .client = inbox->client,
                                    .is_will = inbox->is_will};
}

/* The bytes of text that belong to finished messages. The inbox must not be empty. */
static inline uint64_t text_finished(const struct mqtt_inbox *inbox)
{
    return message_at(inbox, inbox->finished)->text_at - inbox->text_base;
}

/** Reserve timestamps on arrival, so that a message that has to wait does not get a later one. */
void mqtt_inbox_queue_stamp(struct mqtt_inbox *inbox);

#endif
