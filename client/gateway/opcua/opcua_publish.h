/*
 * opcua_publish.h - the subscriptions of a session, and the Publish loop that takes their samples.
 *
 * The loop of open62541 only logs a missing message. Here, each message is taken once and in order:
 * one that was lost with a connection is requested again with Republish, and none is acknowledged
 * before its rows are queued. What cannot be recovered is a *gap*, which history may fill.
 *
 * QUEUES   Not every server marks an overflow, so a queue that arrives full after an interruption
 *          is a gap of its variable.
 * SIZES    A message that is too large looks like a link that fails. So a message has only as many
 *          samples as fit if all are the largest, and fewer while requests keep failing. A message
 *          that cannot be republished although Publish works is a gap. opcua_items.h finds a
 *          variable that is too large by itself.
 *
 * A standby has the same subscriptions with publishing disabled. The server then keeps the newest
 * samples in its queues, and sends only keep-alive messages.
 *
 * Errors   Those of opcua_session.h, and ERR_NO_MEMORY.
 * Thread   One at a time. All times are the site's.
 */
#ifndef CLIENT_GATEWAY_OPCUA_OPCUA_PUBLISH_H
#define CLIENT_GATEWAY_OPCUA_OPCUA_PUBLISH_H

#include "client/gateway/opcua/opcua_series.h"

enum { OPCUA_SUBSCRIPTIONS_MAX = 256, OPCUA_ACKS_MAX = 64 };

struct opcua_subscription {
    uint32_t id;
    uint32_t next; /* The sequence number that is expected. */
    uint32_t item_count;
    uint32_t samples_max; /* The limit for a message that was last requested. */
    uint32_t failures;    /* The attempts to republish the message `next` that got no response. */
    int64_t resumed_ns;   /* The end of an interruption whose backlog is still arriving, or 0. */
    bool is_full;         /* The server has refused another item. */
    int64_t heard_ns;     /* When its last message was requested. */
    int64_t through_ns;   /* All samples that it had at this time have been taken. */
    int64_t known_ns;     /* Another gateway has stored the queued samples before this time. */
};

/** The caller sets `series`, which is borrowed, and `is_enabled`. It zeroes the rest for each
 * session. */
struct opcua_publish {
    struct opcua_series *series;
    bool is_enabled;
    struct opcua_subscription subscriptions[OPCUA_SUBSCRIPTIONS_MAX];
    uint32_t count;
    uint32_t queue_size; /* The smallest that the server has granted, or 0. */
    uint32_t silence_ms; /* After this long without a message, the connection is presumed dead. */
    bool has_timed_out;  /* The last message was slow, or did not come. */
    bool has_doubts;     /* A message is lost, and some variables have had no sample since. */
    int64_t enabled_ns;  /* Overflows before this time happened on standby, and lost nothing. */
    int64_t gap_ns;      /* The start of the earliest gap, or 0. The caller resets it. */
    bool is_gap_total;   /* It affects all variables. The caller resets it. */
    uint32_t failures;   /* Publish requests in a row that have failed. */
    uint32_t shrinks;    /* How often the messages have been halved because of failures. */
    int64_t shrunk_ns;   /* When that number last changed. */
    bool has_vanished;   /* A node no longer exists. The caller resets it. */
    bool has_pending;    /* A variable needs a new item. The caller resets it. */
    UA_SubscriptionAcknowledgement acks[OPCUA_ACKS_MAX];
    uint32_t ack_count;
};

/** Add an empty subscription. */
MUST_CHECK enum err opcua_publish_subscribe(struct opcua_publish *publish);
/** Enable or disable publishing. `collected_ns` says until when the last gateway has stored the
 * samples, or is 0 if that is unknown. */
MUST_CHECK enum err opcua_publish_enable(struct opcua_publish *publish, bool is_enabled,
                                         int64_t collected_ns);

/** Move the subscriptions into a session that has replaced theirs. ERR_NOT_FOUND: they are lost. */
MUST_CHECK enum err opcua_publish_transfer(struct opcua_publish *publish);
/** Note that samples may be missing since a time: those of `variable`, or of all if it is NULL. */
void opcua_publish_note_gap(struct opcua_publish *publish, struct opcua_variable *variable,
                            int64_t since_ns);

/** Wait for one message, and take it and those that are missing. There must be a subscription. */
MUST_CHECK enum err opcua_publish_step(struct opcua_publish *publish);
/** The time until which all subscriptions have been taken, or 0 if there is none. */
int64_t opcua_publish_through(const struct opcua_publish *publish);

#endif
