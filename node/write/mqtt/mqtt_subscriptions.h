/*
 * mqtt_subscriptions.h - makes the filters of a broker's session match the configured topics.
 *
 * A session outlives its connections, and MQTT has no request that lists its filters. So the site
 * stores them (mqtt_record.h). Brokers hang up on filters that they do not permit, so it subscribes
 * only to configured topics. It leaves out those that another one covers, unless that is refused.
 * Any other filter of the session is *obsolete*, and is unsubscribed.
 *
 * While a new filter and an obsolete one both match a topic, many brokers deliver its messages
 * twice. The two requests are therefore sent together. If the broker refused the new filter,
 * neither would be left, so the new one is first *tried*:
 *
 *     store the new filter --> SUBSCRIBE new, UNSUBSCRIBE new --> SUBSCRIBE new, UNSUBSCRIBE old
 *
 * NATS, which has only MQTT 3.1.1, would lose a message that way: one that it has accepted before
 * the new filter, and not yet delivered for the old one. With that version, the old filter
 * *drains*:
 *
 *     store the new filter --> SUBSCRIBE new --> wait half a second --> UNSUBSCRIBE old
 *
 * INVARIANTS  `held` has each filter that the site may have subscribed to, before it does so.
 *             An obsolete filter stays until the broker permits the topics that overlap it.
 *             Positions in `held.filters` change only while no request is in flight.
 * BACKLOG     Nothing marks the end of a broker's queue. So a message is wanted whenever it
 *             arrives, if it matches any topic that this session has had. NATS discards a filter's
 *             queue with the filter, so with MQTT 3.1.1, none is removed while the site is behind.
 * COPIES      Those that arise between a SUBSCRIBE and its UNSUBSCRIBE are wanted too, and noticed.
 * CRASHES     A broker that crashes may bring back removed filters, so each resumed connection
 *             unsubscribes from the earlier topics again.
 * Memory      The struct has no pointers but `options`.
 * Thread      One at a time. It does no I/O and reads no clock; packets are appended to `out`.
 */
#ifndef NODE_WRITE_MQTT_MQTT_SUBSCRIPTIONS_H
#define NODE_WRITE_MQTT_MQTT_SUBSCRIPTIONS_H

#include "client/common/protocol/flow.h"
#include "node/write/mqtt/mqtt_copies.h"
#include "node/write/mqtt/mqtt_filters.h"

enum {
    MQTT_SUBSCRIPTIONS_RETRY_MS = 30000, /* For a filter that the broker has refused. */
    /* NATS, which has only MQTT 3.1.1, resends what an earlier connection did not acknowledge, or
     * what did not fit into its window, after its `ack_wait` of 30 s, and only if the subscription
     * still exists. */
    MQTT_SUBSCRIPTIONS_RESEND_MS = 33000,
    /* A broker queues messages only while its window is full. That of NATS has twice this many. */
    MQTT_SUBSCRIPTIONS_IN_FLIGHT_MAX = 512,
    MQTT_SUBSCRIPTIONS_DRAIN_MS = 500,
    /* A request counts as lost once the broker has responded to later pings for this long. */
    MQTT_SUBSCRIPTIONS_RESPONSE_MS = 10000,
    /* So many messages that come exactly twice suggest a filter that the site does not know. */
    MQTT_SUBSCRIPTIONS_PAIRS = 8,
};

/** What the site knows of a session. */
struct mqtt_held {
    struct mqtt_filters filters; /* Those that it may have. */
    bool may_have_others;        /* The site has resumed it without a record. */
    struct mqtt_filters topics;  /* The configured topics, present and earlier. */
};

/** One filter of `held` on one connection. It is zeroed at first. */
struct mqtt_subscription {
    enum {
        MQTT_SUBSCRIPTION_UNKNOWN,   /* An earlier connection may have subscribed to it. */
        MQTT_SUBSCRIPTION_ABSENT,    /* The session does not have it. */
        MQTT_SUBSCRIPTION_PERMITTED, /* The same, and it has been tried. */
        MQTT_SUBSCRIPTION_GRANTED,
    } state;
    bool is_needed; /* Otherwise it is obsolete. */
    bool is_refused;
    bool is_tried, is_swapped; /* Its SUBSCRIBE is a trial, or replaces an obsolete filter. */
    bool awaits_suback, awaits_unsuback;
};

struct mqtt_subscriptions {
    /* The owner sets these two before the first connection. */
    const struct options_broker *options; /* Borrowed for good. */
    struct mqtt_held held;
    bool has_changed; /* `held` has changed. The owner clears this when it writes the record. */
    bool awaits_save; /* It has a filter that is not stored yet. The owner clears this too. */
    /* The owner reports and clears these two. */
    bool may_have_doubled; /* A message that was wanted is likely a copy. */
    bool has_removed;      /* A filter was removed, perhaps together with its queue. */

    /* The rest is private, and applies to one connection. */
    struct mqtt_subscriptions_link {
        enum mqtt_version version;
        struct mqtt_subscription of[MQTT_FILTERS_MAX];
        uint32_t requests; /* Those whose responses are awaited. */
        bool needs_plan;   /* `is_needed` may be out of date. */
        bool may_have_revived, has_shrunk;
        bool has_qos_0;
        /* Whether the site keeps up with the broker, by the last ping since a change. */
        enum { MQTT_PACE_UNKNOWN, MQTT_PACE_KEPT, MQTT_PACE_BEHIND } pace;
        bool is_stuck;   /* The broker has refused an UNSUBSCRIBE. */
        bool is_doubted; /* `may_have_doubled` has been set. */
        int64_t pairs;   /* The messages that have come exactly twice. */
        uint64_t now_ms, retry_ms, resent_ms;
        uint64_t drained_ms;   /* When the old filters have drained; 0: none is draining. */
        uint64_t overtaken_ms; /* When a PINGRESP first came before the responses; 0: none has. */
        char overlap[FLOW_TEXT_MAX + 1]; /* A warning about the configured topics, or "". */
        char stray[128];                 /* A topic that no known filter explains, or "". */
        struct mqtt_copies copies;
    } link;
};

/** A broker has accepted a connection. */
void mqtt_subscriptions_begin(struct mqtt_subscriptions *all, enum mqtt_version version,
                              bool session_present, uint64_t now_ms);

/** The topics of `options` have changed. The caller should send a PINGREQ soon. */
void mqtt_subscriptions_replan(struct mqtt_subscriptions *all);

/** Send what is due. Call this every 100 ms, and after each acknowledgment. */
void mqtt_subscriptions_step(struct mqtt_subscriptions *all, uint64_t now_ms, struct bytes *out);

/** Take a SUBACK or UNSUBACK. ERR_DENIED: the broker has refused something, and the connection can
 * go on. ERR_INVALID: the packet is malformed, or matches no request. */
MUST_CHECK enum err mqtt_subscriptions_take_ack(struct mqtt_subscriptions *all,
                                                const struct mqtt_packet *packet);

/**
 * Take a PINGRESP.
 *
 * in_flight  The messages so far that had not been acknowledged when the PINGREQ was sent.
 * Errors     ERR_TIMEOUT: the broker ignores a request, so the caller must reconnect.
 */
MUST_CHECK enum err mqtt_subscriptions_take_pong(struct mqtt_subscriptions *all,
                                                 uint64_t in_flight);

/** Whether a message matches one of the present or earlier topics. */
bool mqtt_subscriptions_wants(struct mqtt_subscriptions *all, const struct mqtt_publish *publish);

/** Whether the broker has granted all filters that are needed. */
bool mqtt_subscriptions_are_complete(const struct mqtt_subscriptions *all);

/** Whether only MQTT_SUBSCRIPTIONS_RESEND_MS keeps them from being complete. */
bool mqtt_subscriptions_are_deferred(const struct mqtt_subscriptions *all);

/** Say how this connection can lose or double messages, and what to do; "" if it cannot. */
void mqtt_subscriptions_warning(const struct mqtt_subscriptions *all,
                                char ret_text[FLOW_TEXT_MAX + 1]);

#endif
