/*
 * mqtt_inbox.h - the messages of one MQTT connection, from their arrival to their acknowledgment.
 *
 *           first                       placed                  end
 *     acked | in runs: rows in blocks   | not decoded yet       |  <-- mqtt_inbox_add()
 *
 * A *run* is one request of the ingest, with consecutive messages for one database. Permissions and
 * limits are checked once for each run.
 *
 * ORDER     A message is acknowledged after all its rows are committed, and after all earlier ones.
 * REJECTED  A message with a row that can never be stored is acknowledged with a failure, once
 *           its other rows are committed.
 * KEEPING   A message that is rejected or loses values is first committed as a dead letter
 *           (client/common/protocol/dead_letter.h), in a run of its own kind. If that exceeds the
 *           budget or can never succeed, the message is counted as discarded, and blocks nothing.
 *           One with only a doubt is kept likewise, but has lost nothing if that fails.
 * PROBLEMS  A message that is kept, or is likely misread, is a warning in port_flows.h. One that is
 *           discarded is a loss there, and so is one with QoS 0 that the inbox drops.
 * TIES      A row must not replace another reading with the same timestamp. If that requires a
 *           lookup of its series (mqtt_lookup.h), later messages wait.
 * SETTINGS  A message gets its rules and its database together, before it is first decoded. It
 *           waits while the node may have missed a change, since an old rule could ignore it.
 * RETRIES   After a transient failure, the inbox waits for its runs, and starts again at `first`.
 *           Messages keep their arrival time and their rules, so their rows replace themselves.
 * FAILURE   The inbox fails after TIME_LIMIT_MQTT_RETRY_MS without progress, or at once if it
 *           lacks a permission or a database. It then drops its messages unacknowledged. A
 *           client's rate limit only delays them. The limit for new series does not apply to a
 *           broker, since one device could then delay all the others.
 * Memory    Messages are copied, and count toward limits.inflight_bytes. An empty inbox has no
 *           memory but for Sparkplug's aliases.
 * Thread    The worker's.
 */
#ifndef NODE_WRITE_MQTT_MQTT_INBOX_H
#define NODE_WRITE_MQTT_MQTT_INBOX_H

#include "client/common/formats/mqtt_packet.h"
#include "client/common/payload/payload.h"
#include "client/common/protocol/flow.h"
#include "client/common/protocol/time_limits.h"
#include "node/worker/worker.h"
#include "node/write/ingest/ingest.h"
#include "node/write/mqtt/mqtt_edge.h"
#include "node/write/mqtt/mqtt_lookup.h"
#include "node/write/mqtt/mqtt_stats.h"
#include "node/write/mqtt/mqtt_tally.h"

struct mqtt_inbox;
struct mqtt_run;

/** These callbacks must not call the inbox. */
struct mqtt_inbox_events {
    /* A message with QoS 1 or 2 is to be acknowledged. */
    void (*ack)(struct mqtt_inbox *inbox, uint8_t qos, struct mqtt_ack ack);
    /* A Sparkplug node should be sent this rebirth request. */
    void (*rebirth)(struct mqtt_inbox *inbox, const struct mqtt_publish *request);
    /* Messages have left the inbox. An error means that the inbox has failed, and err_detail() says
     * why. */
    void (*progress)(struct mqtt_inbox *inbox, enum err err);
};

/** What the inboxes of a worker share. */
struct mqtt_inbox_context {
    struct worker *worker;
    struct ingest *ingest;
    struct payload *payload;
    const struct mqtt_inbox_events *events;
    struct mqtt_lookups *lookups;
    struct mqtt_tally *tally; /* It may be NULL. */
};

/** The owner zeroes it, and sets the first members before it adds a message. */
struct mqtt_inbox {
    const struct mqtt_inbox_context *context;
    const char *database;       /* Borrowed: the database for rules that name none. */
    struct access_key key;      /* The client whose permissions and rate limits apply. */
    char name[MQTT_SOURCE_MAX]; /* The source's name, for rejections and the log. */
    /* Borrowed: what a device at the port has shown. NULL: the source is a broker or a will. */
    const struct access_key *credential;
    struct in6_addr address; /* Of that device. */
    struct slice client;     /* Owned: see mqtt_inbox_set_client(). */
    bool follows_database;   /* `database` is mqtt.database, and the inbox sets it. */
    bool is_load_test;       /* The site's rules do not apply (mqtt_load.h). */
    bool from_broker;        /* A retained message is old, so its rows need timestamps. */
    bool has_backlog;        /* What is added with a QoS comes from the queue of that broker. */
    bool is_will;            /* It has arrived at `next_ns`, and no client waits for it. */
    int64_t next_ns;         /* The first timestamp after those of all its messages. */
    struct mqtt_edge edge;   /* The owner sets only its `broker`. */
    uint64_t finished;       /* For the owner to read: messages that have left in order. */
    /* For the owner to read: a message with a QoS has got its arrival time. */
    bool has_undated;
    uint64_t end; /* For the owner to read: messages that were added. */

    /* The rest is private. Messages are numbered from 0, and `finished` is `first` above. */
    uint64_t placed, stamped;
    uint64_t routed;          /* The first message that has no rules yet. */
    uint64_t offered;         /* The first message that place_together() has not seen. */
    uint64_t base, text_base; /* The number and the text position at which the arrays start. */
    struct bytes messages;    /* Owned: an array of struct mqtt_message. */
    struct bytes text;        /* Owned: the topic and the payload of each. */
    uint64_t counted;         /* Its part of the node's inflight_bytes. */
    struct mqtt_run *runs;    /* Those in flight. */
    struct mqtt_run
        *open; /* The run that accepts rows. Between calls, it waits for types or the lookup. */
    struct payload_ties_source ties; /* Zeroed until the first row. */
    struct mqtt_lookup *lookup;      /* Owned: what the next row waits for; NULL: nothing. */
    struct mqtt_run *keeping;        /* The run of dead letters, which begins at `finished`. */
    bool is_keeping_paused;          /* Such a run has failed, and awaits the retry. */
    uint64_t reason_bytes;           /* The size of the reasons of messages that are to be kept. */
    struct mqtt_lookup_progress lookups;
    uint32_t run_count;
    uint32_t row_at;     /* The next row of message `placed`. */
    uint64_t retry_ms;   /* When to start again; 0: it is not paused. */
    uint64_t trouble_ms; /* Since when it has failed to store `first`; 0: it has not. */
    enum err fault;      /* Why it fails after the earlier messages; ERR_OK: it does not. */
    char *fault_text;    /* Owned; may be NULL. */
    bool has_failed;
    struct sparkplug *sparkplug;   /* Owned; NULL until the first Sparkplug message. */
    uint64_t report_ms;            /* From when on mqtt_refusal_deliver() reports again. */
    char alias[FLOW_NAME_MAX + 1]; /* See mqtt_refusal_warn(). Empty until that sets it. */
    struct writer_timing writer;
};

/** Copy the client identifier that rules may use, with a NUL. False: there is no memory. */
MUST_CHECK bool mqtt_inbox_set_client(struct mqtt_inbox *inbox, struct slice identifier);
/** Drop all messages without calling any event. Their rows may still be stored. */
void mqtt_inbox_fini(struct mqtt_inbox *inbox);

enum mqtt_inbox_kind {
    MQTT_INBOX_MESSAGE,
    MQTT_INBOX_DUPLICATE, /* It is only acknowledged in its turn. */
    /* The others are rejected. */
    MQTT_INBOX_OVERSIZED, /* Its payload is incomplete. */
    MQTT_INBOX_BAD_TOPIC,
    MQTT_INBOX_BAD_PROPERTIES,
};

/** Append a message. False: there is no memory, or the inbox has failed. */
MUST_CHECK bool mqtt_inbox_add(struct mqtt_inbox *inbox, const struct mqtt_publish *publish,
                               enum mqtt_inbox_kind kind);
/** About `count` more messages of `size` bytes in all will be added before mqtt_inbox_run(). The
 * buffers then grow at once, instead of being copied many times. An empty inbox ignores this. */
void mqtt_inbox_expect(struct mqtt_inbox *inbox, size_t count, size_t size);
/** Store the messages that were added, as far as that is possible now. */
void mqtt_inbox_run(struct mqtt_inbox *inbox);
/** Call this regularly, for retries. */
void mqtt_inbox_tick(struct mqtt_inbox *inbox, uint64_t now_ms);

static inline bool mqtt_inbox_is_empty(const struct mqtt_inbox *inbox)
{
    return inbox->finished == inbox->end;
}

/** Whether the node's writes in flight are so many that connections should read little. */
bool mqtt_inbox_is_crowded(const struct node *node);
/** Whether the connection should not be read until the next `progress`. */
bool mqtt_inbox_is_full(const struct mqtt_inbox *inbox);

#endif
