/*
 * mqtt_message.h - the state of one message in an inbox (mqtt_inbox.h), and how its outcome is
 * counted and reported.
 *
 * Thread   The worker's.
 */
#ifndef NODE_WRITE_MQTT_MQTT_MESSAGE_H
#define NODE_WRITE_MQTT_MQTT_MESSAGE_H

#include "client/common/payload/payload_clock.h"
#include "node/write/mqtt/mqtt_stats.h"

enum keep {
    KEEP_NONE,
    KEEP_DUE,     /* The message is rejected, has lost values, or is in doubt. */
    KEEP_CHARGED, /* It fits the budget. */
    KEEP_DONE,
    KEEP_DISCARDED,
    KEEP_SKIPPED, /* It is only in doubt, and is not kept. */
};

struct mqtt_message {
    const struct payload_rules *rules;
    const struct payload_rule *rule; /* NULL: it is not decoded yet, or is a duplicate. */
    int64_t arrival_ns;              /* 0: it is not stamped yet. */
    int64_t placed_ns;               /* As in struct decode_payload_rows. */
    char *reason;                    /* Owned: why it is kept. It may be NULL. */
    uint64_t text_at;
    uint32_t payload_size, rows, left_out, bad_quality, implausible_times;
    uint16_t topic_size, id;
    uint8_t qos;
    uint8_t kind;    /* enum mqtt_inbox_kind */
    uint8_t outcome; /* enum mqtt_count, unless it is rejected. */
    uint8_t keep;    /* enum keep */
    uint8_t refusal; /* enum mqtt_reason, if it is rejected. */
    uint8_t doubt;   /* enum payload_doubt: the strongest of all its decodings. */
    struct payload_clock_message clock;
    bool needs_time;       /* Only rows with a timestamp of their own are stored. */
    bool is_resent;        /* It has the flag DUP. */
    bool is_late;          /* It has waited in the queue of a broker. */
    bool has_known_layout; /* As in the result of its first decoding. */
    bool is_rejected;
    bool is_settled; /* It can be acknowledged in its turn. */
};

static inline bool mqtt_message_lacks_values(const struct mqtt_message *message)
{
    return message->is_rejected || message->left_out > 0;
}

static inline bool mqtt_message_awaits_keeping(const struct mqtt_message *message)
{
    return message->keep == KEEP_DUE || message->keep == KEEP_CHARGED;
}

/** Why it is kept. Never NULL. */
const char *mqtt_message_reason(const struct mqtt_message *message);

/** Add a message that is being acknowledged to `counts`. */
void mqtt_message_count(const struct mqtt_message *message, struct mqtt_counts *counts);

#endif
