/*
 * mqtt_session.h - one MQTT connection on which messages arrive, from a device or from a broker.
 *
 *     socket --> packets --PUBLISH--> inbox (mqtt_inbox.h) --> PUBACK, PUBREC --> socket
 *                   '--all but PUBLISH and PUBREL--> the owner
 *
 * The owner embeds the session, connects or accepts its `conn`, and handles the handshake, pings
 * and subscriptions. The session does the framing, QoS 1 and 2, backpressure and closing:
 *
 *     NEW --start--> OPEN --end--> ENDING --inbox empty--> LINGERING --> CLOSED --> closed()
 *
 * ENDING     Nothing is read. Messages that have arrived are stored even if the peer is gone, and
 *            are acknowledged otherwise. An error of the socket or the inbox leads here, as does an
 *            invalid packet or the shutdown of the node.
 * LINGERING  DISCONNECT is sent. The peer has a second to close, so that no reset overtakes the
 *            last acknowledgments. After a takeover, the session closes at once.
 * QoS 2      PUBREC follows the commit. Identifiers are remembered for this connection alone.
 * REJECTED   A peer resends an unacknowledged message on each new connection. So a PUBLISH that is
 *            too large or invalid is rejected and acknowledged, if its identifier can be read.
 * LIMITS     A packet has at most mqtt_session_packet_max(). The session ends after limits.idle if
 *            the peer does not read, or if a large packet is incomplete. Each 16 KiB of the packet
 *            renews that time, unless others wait for its memory.
 *            Decoding a large message counts toward the budget for ingest. It waits while that
 *            budget is used up, and is rejected if it would take more than half.
 * Thread     The worker's.
 */
#ifndef NODE_WRITE_MQTT_MQTT_SESSION_H
#define NODE_WRITE_MQTT_MQTT_SESSION_H

#include "client/common/net/conn.h"
#include "node/write/mqtt/mqtt_inbox.h"
#include "storage/base/sm.h"
#include "storage/base/timer_wheel.h"

struct mqtt_session;
struct mqtt_sessions;

/** All but `closing` and `closed` are called while the session is open, and may end or abort it. */
struct mqtt_session_events {
    /* A packet for the owner; until `version` is set, that is every packet. An error ends the
     * session as a protocol error, unless the owner has ended it. */
    enum err (*packet)(struct mqtt_session *session, const struct mqtt_packet *packet);
    /* Every 100 ms, unless it sets `sleep_until_ms`. May be NULL. */
    void (*tick)(struct mqtt_session *session, uint64_t now_ms);
    /* Whether a message is to be stored. Otherwise it is only acknowledged. May be NULL. */
    bool (*wants)(struct mqtt_session *session, const struct mqtt_publish *publish);
    /* A Sparkplug node should be sent this rebirth request. It may only write. May be NULL. */
    void (*rebirth)(struct mqtt_session *session, const struct mqtt_publish *request);
    /* The inbox is about to be released. It must not call the session. May be NULL. */
    void (*closing)(struct mqtt_session *session);
    /* The last call, in a turn of its own. `why` is NULL after an orderly end. */
    void (*closed)(struct mqtt_session *session, const char *why);
    /* This side is the client, which sends DISCONNECT in all versions. */
    bool is_subscriber;
};

enum mqtt_session_state {
    MQTT_SESSION_NEW,
    MQTT_SESSION_OPEN,
    MQTT_SESSION_ENDING,
    MQTT_SESSION_LINGERING,
    MQTT_SESSION_CLOSED,
    MQTT_SESSION_STATES
};

struct mqtt_session {
    struct conn conn;
    struct mqtt_inbox inbox; /* The owner sets `database`, `key` and `name`. */
    uint8_t version;         /* enum mqtt_version. The owner sets it once the handshake succeeds. */
    bool is_terse;           /* Set by the owner: the peer accepts only small packets. */
    uint8_t reason;          /* enum mqtt_reason: why it has ended. */
    /* When bytes last arrived, or the session last chose not to read (worker_now_ms()). */
    uint64_t heard_ms;
    /* `tick` may set this: unless there is traffic, the owner needs no tick before that time. */
    uint64_t sleep_until_ms;
    struct sm state;

    /* The rest is private. */
    const struct mqtt_session_events *events;
    struct mqtt_sessions *all;
    struct mqtt_session *next, **link;
    struct wheel_timer timer;                  /* For its next tick. */
    struct mqtt_session *next_due, **due_link; /* In the list of those with work in this turn. */
    bool is_shut;                              /* The peer was told that no more bytes will come. */
    bool peer_is_done;                         /* No more bytes will come. */
    bool is_broken;                            /* No more bytes can be written. */
    uint32_t skip;     /* Bytes of an oversized packet that are still to come. */
    char *why;         /* Owned; may be NULL. */
    struct bytes rest; /* Owned: the start of a packet. */
    uint64_t rest_counted, rest_ms;
    struct bytes out;    /* Owned: what this turn has produced. */
    uint64_t out_ms;     /* Since when it waits for the peer to read, or to close. */
    uint8_t *unreleased; /* Owned: a bit for each QoS 2 identifier in use; NULL: none is. */
    uint32_t unreleased_count;
};

/** Register the part that drives the sessions of a worker. It comes after the ingest, and before
 * the owners of sessions. Sessions end when the worker drains, and are aborted when it closes; it
 * waits for their `closed`. ERR_NO_MEMORY. */
MUST_CHECK enum err mqtt_session_open_all(struct worker *worker);
/** Visit the open sessions with these events, a slice in each call, and return whether more remain.
 * `each` may end or abort its session. A worker has one walk at a time, which omits the sessions
 * that are newer than it. */
bool mqtt_session_walk(struct worker *worker, const struct mqtt_session_events *events, bool begins,
                       void (*each)(struct mqtt_session *session));

/** Set up a session and its `conn`. From now on it must be ended or aborted. `events` is static. */
void mqtt_session_init(struct mqtt_session *session, struct worker *worker,
                       const struct mqtt_session_events *events);
/** The connection is established: begin to read. */
void mqtt_session_start(struct mqtt_session *session);

/** Where to append a packet, which is sent at the end of this turn. */
struct bytes *mqtt_session_out(struct mqtt_session *session);

/** The largest packet that the session accepts after the handshake, in bytes. */
uint32_t mqtt_session_packet_max(const struct mqtt_session *session);

/** End in an orderly way. `why` is copied, and may be NULL. Only the first call counts. */
void mqtt_session_end(struct mqtt_session *session, enum mqtt_reason reason, const char *why);
/** Close now, and drop what is not acknowledged. May be called again. */
void mqtt_session_abort(struct mqtt_session *session, const char *why);

#endif
