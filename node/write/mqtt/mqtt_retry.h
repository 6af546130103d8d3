/*
 * mqtt_retry.h - when and how the subscriber connects to one broker, and when it gives up.
 *
 * BACKOFF   The pause after a failure doubles up to MQTT_RETRY_PAUSE_MS_MAX. Only a connection that
 *           has lasted resets it, so messages that cannot be stored cause no tight loop.
 * VERSION   MQTT 5 comes first. If the broker rejects that version, or does not respond to it, the
 *           next CONNECT is one of 3.1.1, without a pause.
 * HANDOVER  A node gives up after MQTT_RETRY_ABSENT_MS without the broker, unless it has handed
 *           over within the last MQTT_RETRY_STAY_MS.
 * CONTEST   Two clients with one identifier take the session from each other, and each gets some of
 *           the messages. Few brokers give that reason. So it is assumed once a broker has closed
 *           MQTT_RETRY_CLOSES_MIN short connections, and has accepted every attempt in between.
 * REBIRTH   Some brokers close the connection if a client publishes without permission. Each new
 *           one would request a Sparkplug rebirth at once, and no other topic would get through.
 *           So the requests pause. Every further close costs the births of all edge nodes, so it
 *           makes the next pause four times as long.
 * Thread    Any. These functions do no I/O and read no clock.
 */
#ifndef NODE_WRITE_MQTT_MQTT_RETRY_H
#define NODE_WRITE_MQTT_MQTT_RETRY_H

#include "client/common/formats/mqtt_packet.h"

enum {
    MQTT_RETRY_PAUSE_MS_MIN = 100,
    MQTT_RETRY_PAUSE_MS_MAX = 5000,
    MQTT_RETRY_STABLE_MS = 30000,
    MQTT_RETRY_CLOSES_MIN = 5,
    MQTT_RETRY_ABSENT_MS = 30000,
    MQTT_RETRY_STAY_MS = 300000,
    MQTT_RETRY_SUSPECT_MS = 3000, /* A close this soon after a request may be its result. */
    MQTT_RETRY_REBIRTH_PAUSE_MS_MIN = 600000,
    MQTT_RETRY_REBIRTH_PAUSE_MS_MAX = 86400000,
};

/* How far a connection got. */
enum mqtt_retry_end {
    MQTT_RETRY_UNREACHED,  /* CONNECT was not sent. */
    MQTT_RETRY_NO_CONNACK, /* There was no CONNACK, or it rejected the version. */
    MQTT_RETRY_REFUSED,    /* CONNACK had another failure. */
    MQTT_RETRY_LOST,       /* It was accepted, and has ended. */
    MQTT_RETRY_TAKEN_OVER, /* The same, because another client has used our identifier. */
};

struct mqtt_retry {
    enum mqtt_version version; /* For the next CONNECT. */
    uint64_t next_ms;          /* When to connect. */
    uint32_t pause_ms;         /* After the next failure. */
    uint64_t accepted_ms;      /* Set by the user: when the last connection was accepted. */
    uint64_t heard_ms;         /* Set by the user: when an accepted connection was last alive. */
    uint32_t closes; /* Incremented by the user before mqtt_retry_after(), if the broker closed. */
};

/** This node has become the subscriber: connect at once. */
void mqtt_retry_init(struct mqtt_retry *retry, uint64_t now_ms);

/** Plan the next attempt. False: that is only the change to 3.1.1, and no failure to report. */
bool mqtt_retry_after(struct mqtt_retry *retry, enum mqtt_retry_end end, uint64_t now_ms);

/** Whether another client seems to use the identifier. That ends with a connection that lasts. */
bool mqtt_retry_is_contested(const struct mqtt_retry *retry, uint64_t now_ms);

/** Whether another node should try. `left_ms`: when this one last handed over; 0: it never has. */
bool mqtt_retry_gives_up(const struct mqtt_retry *retry, uint64_t left_ms, uint64_t now_ms);

/** Zeroed is valid. */
struct mqtt_retry_rebirth {
    uint64_t first_ms;  /* The first request of this connection; 0: none was sent. */
    uint64_t resume_ms; /* None is sent before this time. */
    uint32_t pause_ms;  /* The last pause; 0: there was none since the last harmless request. */
    bool was_suspect;   /* The broker closed the last connection with a request soon after it. */
};

/** Whether a rebirth request may be sent now. If so, it counts as sent. */
bool mqtt_retry_may_request(struct mqtt_retry_rebirth *rebirth, uint64_t now_ms);

/** The connection has ended, by this node's decision if `is_own`. True: a pause begins. */
bool mqtt_retry_pauses_requests(struct mqtt_retry_rebirth *rebirth, bool is_own, uint64_t now_ms);

#endif
