/*
 * link_health.h - measures the health of the link to one peer.
 *
 * An open connection proves little. The peer responds over a connection of its own, which a
 * firewall may block, and a bad cable slows a link down without ever closing it. So the node takes
 * a sample every 100 ms. The estimator does no I/O and reads no clock.
 *
 * SILENCE  The time since the peer last responded to a request, or to the handshake. Time in which
 *          this node did not run does not count, since it could not have read a response.
 * REACHED  The connection is up, and the silence is shorter than LINK_HEALTH_SILENCE_MS.
 * STEADY   The peer's frames have been arriving for LINK_HEALTH_SILENCE_MS. That proves that it
 *          runs, and that it has had time to connect to all nodes.
 * OUTAGE   The connection has closed or is stuck (link_tcp.h), however long that lasts.
 * LOSSY    A second in which at least one packet in fifty was lost. A link that is merely full
 *          loses fewer.
 * SLOW     A second in which the network has delayed data by `slow_ms` or more. Data that waits for
 *          the peer's process does not count.
 * HISTORY  The figures cover the last minute of the peer's present process, so a restart is no
 *          outage.
 *
 * Thread   One at a time for each structure, which owns no memory. Zeroed, it knows nothing.
 */
#ifndef REPLICATION_LINK_LINK_HEALTH_H
#define REPLICATION_LINK_LINK_HEALTH_H

#include "replication/link/link_tcp.h"

struct links;

enum {
    LINK_HEALTH_SECONDS = 60,
    LINK_HEALTH_SILENCE_MS = 5000, /* As long as a connection waits for an acknowledgment. */
    LINK_HEALTH_STEP_MS_MAX = 200, /* The running time that one sample can account for. */
    LINK_HEALTH_HEARD_MS = 1500,   /* A peer sends a frame every 100 ms. */
};

struct link_sample {
    bool is_up;
    uint64_t start;      /* The ID of the peer's process, if the link is up; 0: it has none. */
    struct link_tcp tcp; /* Zeroed unless the link is up. */
    bool has_responded;  /* To a request, since the last sample. */
    bool was_heard;      /* A report or the response to a ping has arrived since the last sample. */
};

struct link_second {
    uint64_t number; /* Seconds on the caller's clock. */
    uint32_t sent, lost, outages, delay_ms;
};

struct link_health {
    uint64_t start;      /* The process that `seconds` describes. */
    uint64_t sampled_ms; /* When the last sample was taken. */
    uint64_t silent_ms;
    uint64_t heard_ms, heard_since_ms; /* The last and first of a series of frames; 0: none. */
    bool is_up;
    bool is_flowing;     /* It is up, and not stuck. */
    struct link_tcp tcp; /* The last sample of this connection. */
    /* One byte at a time is timed: its position in the stream, and how long it has waited. */
    uint64_t timed_bytes, timed_ms;
    struct link_second seconds[LINK_HEALTH_SECONDS]; /* A ring, indexed by their number. */
};

/** The figures of the last minute. */
struct link_summary {
    uint32_t outages, lossy_s, slow_s;
    uint32_t loss_percent; /* Of the packets that were sent in the lossy seconds. */
    uint32_t delay_ms;     /* The longest. */
};

/** Fill in what the links know about a peer. Call it on their thread. */
struct link_sample link_health_sample(struct links *links, uint64_t to);
/** A peer that cannot connect to any node sends nothing, and would pass for frozen. So while it is
 * silent, ping it with a request to which it responds on this node's own connection. */
void link_health_ping(const struct link_health *health, struct links *links, uint64_t to);

/** Record that the link has come up, to the process `start`. */
void link_health_connect(struct link_health *health, uint64_t start, uint64_t now_ms);
void link_health_add(struct link_health *health, const struct link_sample *sample, uint64_t now_ms);

bool link_health_is_reached(const struct link_health *health);
bool link_health_is_heard(const struct link_health *health, uint64_t now_ms);
bool link_health_is_steady(const struct link_health *health, uint64_t now_ms);
struct link_summary link_health_summary(const struct link_health *health, uint64_t slow_ms,
                                        uint64_t now_ms);

#endif
