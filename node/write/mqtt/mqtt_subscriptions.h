/*
 * mqtt_subscriptions.h - makes the filters of a broker's session match the configured topics.
 *
 * A session outlives its connections, and MQTT has no request that lists its filters. So the site
 * stores them (mqtt_record.h). The *plan* is the topics without overlaps (mqtt_filters.h). A filter
 * of the session that is not in the plan is *obsolete*, and is replaced in this order:
 *
 *     the backlog ends --> the new filter is stored --> SUBSCRIBE --> SUBACK --> UNSUBSCRIBE
 *
 * INVARIANTS  `held` has each filter that the site may have subscribed to, before it does so.
 *             A filter stays subscribed until the plan's filters that overlap it are granted, and
 *             until its backlog has arrived, since NATS discards that with the subscription.
 * BACKLOG     Until it has arrived, messages of the earlier topics are stored too. If several
 *             filters of `held` match a message, mqtt_pairs.h decides whether it is a copy.
 * COPIES      For one round trip, both filters deliver. A message that matches both is remembered,
 *             and the next one with the same topic and payload is dropped. With MQTT 3.1.1 the
 *             bounds of that time are inexact, so a payload that keeps being repeated is exempt.
 * SWEEPS      A session that the site has no record of may have any filters, and a broker that
 *             crashes may bring back removed ones. An UNSUBSCRIBE for a filter that does not exist
 *             has no effect. So the site *sweeps* such a session: it unsubscribes from all filters
 *             that cover its own. Any record can be outdated, as after a restore. So in each
 *             resumed session, it does the same for the topic of a message that is unwanted or is
 *             repeated at once. The repetition may be a reading, so it is stored.
 * REFUSALS    A refused filter is retried. If it stood for others, those are subscribed instead.
 * Memory      The struct has no pointers but `options`.
 * Thread      One at a time. It does no I/O and reads no clock; packets are appended to `out`.
 */
#ifndef NODE_WRITE_MQTT_MQTT_SUBSCRIPTIONS_H
#define NODE_WRITE_MQTT_MQTT_SUBSCRIPTIONS_H

#include "client/common/formats/mqtt_packet.h"
#include "node/write/mqtt/mqtt_filters.h"
#include "node/write/mqtt/mqtt_pairs.h"

enum {
    MQTT_SUBSCRIPTIONS_RETRY_MS = 30000,
    /* NATS, which has only MQTT 3.1.1, resends what an earlier connection did not acknowledge
     * after its `ack_wait` of 30 s, and only if the subscription still exists. */
    MQTT_SUBSCRIPTIONS_RESEND_MS = 33000,
    MQTT_SUBSCRIPTIONS_COPIES_MS = 200, /* A copy may follow the UNSUBACK for this long. */
    MQTT_SUBSCRIPTIONS_COPIES_MAX = 4096,
    MQTT_SUBSCRIPTIONS_RECENT_MAX = 1024,
    MQTT_SUBSCRIPTIONS_BITS = 32768,
};

/** What the site knows of a session's filters. */
struct mqtt_held {
    struct mqtt_filters filters;
    bool is_incomplete; /* The session may have others. */
    bool needs_sweep;   /* Those may cover the plan. */
    /* The configured topics, and earlier ones whose messages the broker may have queued. */
    struct mqtt_filters topics;
};

struct mqtt_subscriptions {
    /* The owner sets these two before the first connection. */
    const struct options_broker *options; /* Borrowed for good. */
    struct mqtt_held held;
    bool has_changed; /* `held` has changed. The owner clears this when it writes the record. */
    bool awaits_save; /* It has a filter that is not stored yet. The owner clears this too. */
    /* For the owner to read: what can lose or double messages on this connection. Static. */
    const char *caveat;
    bool may_have_doubled; /* It has wanted a likely copy. The owner reports and clears this. */

    /* The rest is private, and applies to one connection. */
    struct mqtt_filters plan;
    struct mqtt_filters refused;
    struct mqtt_subscriptions_link {
        enum mqtt_version version;
        bool needs_plan;
        bool is_resumed;
        bool is_as_found; /* It is resumed, and `may_unsubscribe` has not held yet. */
        bool has_backlog;
        bool overlaps, has_qos_0;
        bool is_stuck;                   /* The broker has refused an UNSUBSCRIBE. */
        bool is_sweeping;                /* The requests in flight are the sweep of the plan. */
        bool may_unsubscribe;            /* No obsolete filter has messages to deliver. */
        uint32_t granted, awaited;       /* A bit for each filter of the plan. */
        uint32_t unsubscribing;          /* The UNSUBACKs that are awaited. */
        uint8_t fates[MQTT_FILTERS_MAX]; /* Of each filter of `held`. */
        uint64_t now_ms, retry_ms, resent_ms;
        struct mqtt_pairs pairs;
        uint64_t copies_until_ms; /* 0: no copies are expected. */
        struct mqtt_subscriptions_copy {
            uint64_t hash;
            uint32_t count; /* The copies that are yet to come. */
        } copies[MQTT_SUBSCRIPTIONS_COPIES_MAX];
        uint32_t recent[MQTT_SUBSCRIPTIONS_RECENT_MAX]; /* Hashes of this second's messages. */
        uint8_t repeating[MQTT_SUBSCRIPTIONS_BITS / 8]; /* By the hash of a message. */
        uint8_t swept[MQTT_SUBSCRIPTIONS_BITS / 8];     /* By the hash of a topic. */
        uint16_t suspect_size;                          /* 0: no topic awaits its sweep. */
        char suspect[OPTIONS_TOPIC_MAX];
    } link;
};

/** A broker has accepted a connection. */
void mqtt_subscriptions_begin(struct mqtt_subscriptions *all, enum mqtt_version version,
                              bool session_present, uint64_t now_ms);

/** The topics of `options` have changed. */
void mqtt_subscriptions_replan(struct mqtt_subscriptions *all);

/** Send what is due. Call this every 100 ms, and after each acknowledgment. */
void mqtt_subscriptions_step(struct mqtt_subscriptions *all, bool has_backlog, uint64_t now_ms,
                             struct bytes *out);

/** Take a SUBACK or UNSUBACK. ERR_DENIED: the broker has refused something, and the connection can
 * go on. ERR_INVALID: the packet is malformed, or matches no request. */
MUST_CHECK enum err mqtt_subscriptions_take_ack(struct mqtt_subscriptions *all,
                                                const struct mqtt_packet *packet);

/** Whether a message matches one of the present or earlier topics, and is not a copy. */
bool mqtt_subscriptions_wants(struct mqtt_subscriptions *all, const struct mqtt_publish *publish);

/** Whether the broker has granted the whole plan. */
bool mqtt_subscriptions_are_complete(const struct mqtt_subscriptions *all);

/** Whether only the wait for a backlog keeps them from being complete. */
bool mqtt_subscriptions_are_deferred(const struct mqtt_subscriptions *all);

#endif
