/*
 * tcp.h - TCP connections, as Linux shows them to a program.
 *
 * A connection has two ends, with the IDs 2n and 2n + 1, and each end sends one stream. As in real
 * TCP, the SYN has the sequence number 0, the bytes follow it, and the FIN takes one more:
 *
 *     consumed <= arrived <= sent <= queued
 *     |  peer's buffer  | in flight | unsent |
 *
 * An end gives its link one packet at a time, so connections share a thin link fairly. After a
 * loss it sends again from `arrived` on, with Linux's backoff. Acknowledgments take no time, and
 * there is no congestion window. Only the holder of the token may call these functions.
 */
#ifndef TESTS_SITESIM_RUNTIME_CORE_TCP_H
#define TESTS_SITESIM_RUNTIME_CORE_TCP_H

#include <sys/uio.h>

#include "tests/sitesim/runtime/core/network.h"
#include "tests/sitesim/runtime/core/ring_bytes.h"

enum {
    TCP_CONNECTIONS = 4096,
    TCP_ENDS = 2 * TCP_CONNECTIONS,
    TCP_FLIGHT_MAX = 512,              /* Packets in flight from one end. */
    TCP_BUFFER_BYTES = RING_BYTES / 2, /* Of the send buffer, and of the receive buffer. */
};

/* The socket options that change what a connection does. */
struct tcp_options {
    bool aborts;               /* SO_LINGER with 0 seconds. */
    int64_t user_timeout_ns;   /* 0 for the default. */
    int64_t probe_idle_ns;     /* 0 without SO_KEEPALIVE. */
    int64_t probe_interval_ns; /* Between keepalive probes without a response. */
    int probes_max;
};

struct tcp_end {
    int process; /* 0 unless a program has it open, or can accept it. */
    int host;
    int listener;       /* The port in whose backlog it waits, or 0. */
    int64_t created_ns; /* The order in that backlog. */
    struct sockaddr_in address;
    struct tcp_options options;
    struct waiters waiters;

    bool is_connected;
    bool is_shut;     /* Its FIN is queued. */
    bool has_eof;     /* The peer's FIN has arrived, or it has shut down reading. */
    bool wants_space; /* A thread has found its send buffer too full for POLLOUT. */
    bool is_aborted;  /* It sends and takes nothing more. */
    int error;        /* What the next call reports, once. */
    int64_t reset_ns; /* When a reset arrives, or NEVER. */
    int64_t heard_ns; /* When the peer has last sent or acknowledged something. */
    int64_t data_ns;  /* When its last bytes arrived. */
    int probes;       /* Keepalive probes since `heard_ns`. */

    size_t consumed, arrived, sent, queued; /* Sequence numbers of its stream. */
    size_t origin;                          /* The number that is at the start of its ring. */
    size_t flight_head, flight_tail;        /* Positions in its table of packets. */
    int64_t send_ns;                        /* It transmits nothing before this time. */
    int tries;                              /* How often in a row its first packet was lost. */
    int64_t stuck_ns;                       /* When the first of those was lost. */
    int64_t window_closed_ns;               /* Since when the peer's buffer is full, or 0. */

    uint32_t packet_count, lost_count; /* Since it was created, as are the next two. */
    int64_t window_closed_total_ns;
    int64_t round_trip_ns; /* Smoothed. */
};

struct tcp_packet {
    int64_t arrival_ns;
    size_t until; /* The sequence number after it. */
};

struct tcp {
    int64_t due_ns;                             /* No connection is due before this time. */
    int connection_end;                         /* No connection from this index on is used. */
    int64_t connection_due_ns[TCP_CONNECTIONS]; /* The next event of each, or NEVER. */
    struct tcp_end ends[TCP_ENDS];
    struct tcp_packet flights[TCP_ENDS][TCP_FLIGHT_MAX];
    struct ring_bytes rings[TCP_ENDS];
};

/** Return the end with this ID. Its peer is `id ^ 1`. */
struct tcp_end *tcp_end(int id);

/** Begin to connect for the current process. Returns the ID of its end, or a negative errno. */
int tcp_connect(int host, struct sockaddr_in bound, const struct sockaddr_in *to);

/** Take the oldest connection from the backlog of a port, which must have one. Returns its ID. */
int tcp_accept(int port);

/** Replace the options of an end. */
void tcp_set_options(int id, struct tcp_options options);

/** Return the POLL* bits of an end. */
int tcp_readiness(int id);

/** Return the bytes that an end could receive now. */
size_t tcp_readable(int id);

/** Return and clear the error of an end. */
int tcp_take_error(int id);

/** Queue as many bytes as fit. Returns their number, -EAGAIN, or another negative errno. */
long tcp_send(int id, const struct iovec *parts, size_t count);

/** Take bytes, or only copy them. Returns their number, -EAGAIN, or another negative errno. */
long tcp_receive(int id, const struct iovec *parts, size_t count, bool peeks);

/** Do what shutdown() does. Returns 0, or a negative errno. */
int tcp_shutdown(int id, int how);

/** Close an end. If its host is off, the peer learns nothing. The ID is then invalid. */
void tcp_close(int id);

/** Close all ends of a process. */
void tcp_close_all(int process);

/** Reset the connections in the backlog of a port. */
void tcp_close_backlog(int port);

/** Deliver and transmit all that is due. Returns the time of the next event, which is later. */
int64_t tcp_run(void);

#endif
