/*
 * devices.h - what the event loop of the simulated devices (devices.c) shares with its two
 * protocols.
 *
 * Thread   That of one writer.
 */
#ifndef LOADGEN_DEVICES_H
#define LOADGEN_DEVICES_H

#include "loadgen/channel.h"
#include "loadgen/flight.h"
#include "loadgen/leader_hint.h"
#include "loadgen/run.h"
#include "loadgen/scribe.h"

enum {
    ADDRESSES_MAX = 4 * ROSTER_NODES_MAX,
    RESPONSE_MAX = 4096,
    HANDSHAKE_NUMBER = 1, /* The request number of the handshake. Rows get the later numbers. */
};

enum device_state { CLOSED, HANDSHAKE, READY, PAUSED };
enum queue_name { TO_OPEN, TO_WRITE, QUEUES };

/* What only an independent device has. */
struct device_own {
    uint32_t first_series, end_series; /* It sends the series in this range in turn. */
    uint32_t series;                   /* The series of its next message. */
    int64_t after_ms; /* The earliest timestamp of that message, after the workload's start. */
    uint64_t slot;    /* The place of that message in the writer's schedule, for run_due_ns(). */
    uint64_t lost_ns; /* When it last lost a connection, or 0 if it never has. */
    bool has_sent;    /* It has sent a new message on this connection. */
    bool must_resend; /* Its messages in flight were sent on an earlier connection. */
};

struct device {
    struct channel channel; /* It comes first, because epoll events point to it. */
    struct flight flight;
    struct device_own own;
    struct bytes rest; /* The start of an incomplete response. */
    enum device_state state;
    uint64_t heard_ns; /* Since when it has been waiting for the node. */
    uint64_t until_ns; /* The end of the state CLOSED or PAUSED. */
    uint32_t address;  /* Its index in `addresses`. */
    uint32_t failures; /* The addresses that failed since it was last ready or backed off. */
    bool settled;      /* It has been ready once, or has tried all addresses. */
    bool leaving;      /* It moves to the next node once all its messages have a response. */
    bool is_moving;    /* It is leaving for the leader instead. */
    bool sends_binary; /* Native messages on this connection go in ROWS frames. */
    bool queued[QUEUES];
    struct device *next[QUEUES];
};

struct devices {
    struct run_writer *writer;
    const struct run *run;
    const struct devices_protocol *protocol;
    int epoll;
    struct addrinfo *found[ROSTER_NODES_MAX]; /* Owned. */
    const struct addrinfo *addresses[ADDRESSES_MAX];
    uint8_t node_of[ADDRESSES_MAX];   /* For each address, the index of its node in the roster. */
    uint32_t address_count, resolved; /* The first `resolved` nodes have been looked up. */
    struct device *all;               /* Owned. */
    /* All devices, those in a handshake, and those that are settled. */
    uint32_t count, handshakes, settled;
    struct device *first[QUEUES], *last[QUEUES];
    struct flight_message *again; /* Owned: messages that wait to be sent again. */
    uint32_t again_count;
    uint64_t row, end_row; /* The next new row, and the first row that must not be sent. */
    /* Rows that were sent, and are neither acknowledged nor finally rejected. */
    uint64_t open;
    uint64_t now_ns, swept_ns;
    bool refused;     /* The site rejects this load permanently. */
    bool independent; /* See plan_is_independent(). `row` then only counts the messages. */
    uint64_t slot;    /* The first place in the schedule whose device has not been woken. */
    struct leader_hint hint;
    uint32_t leader_address; /* The first address of hint.leader, if there is one. */
    struct scribe scribe;
    struct workload_batch *batch; /* Owned: the rows of this write that are not yet in `out`. */
    struct bytes in, out;
};

/** If one of these functions fails, the connection is closed and the device moves to the next
 * node. */
struct devices_protocol {
    /* Send the first request of the handshake. */
    enum err (*begin_handshake)(struct devices *devices, struct device *device);
    /* Append a message for each row of `batch` to `out`, with the numbers from `number` on. */
    void (*put)(struct devices *devices, const struct device *device, uint64_t number,
                bool is_resent);
    /* Handle the first response in `bytes`, and return its size. ERR_END means that it is
     * incomplete. */
    enum err (*take)(struct devices *devices, struct device *device, struct slice bytes,
                     size_t *ret_size);
};

extern const struct devices_protocol devices_native, devices_mqtt;

/** Return the token with which a device logs in, or NULL. */
const char *devices_token(const struct devices *devices, const struct device *device);
/** Report that the handshake of a device has succeeded. */
void devices_ready(struct devices *devices, struct device *device);
/** Report that `count` messages, from number `first` on, are acknowledged. Returns ERR_SEQUENCE if
 * one of them was not in flight. */
MUST_CHECK enum err devices_stored(struct devices *devices, struct device *device, uint64_t first,
                                   uint32_t count);
/** Count a response to a message that is not in flight, and return ERR_SEQUENCE. */
MUST_CHECK enum err devices_misnumbered(struct devices *devices, uint64_t number);

#endif
