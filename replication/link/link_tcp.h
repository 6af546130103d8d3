/*
 * link_tcp.h - what the kernel knows about the path of a TCP connection.
 *
 * The peer's kernel acknowledges packets even while its process does not run. These figures
 * therefore describe the network alone, which no timeout in a process can do.
 *
 * Errors   None. A figure that the kernel lacks is 0, which describes a healthy path.
 * Thread   Any.
 */
#ifndef REPLICATION_LINK_LINK_TCP_H
#define REPLICATION_LINK_LINK_TCP_H

#include <stdbool.h>
#include <stdint.h>

/** The counters begin at 0 with each connection. */
struct link_tcp {
    uint64_t acked_bytes;
    uint64_t queued_bytes;  /* In the socket, and not acknowledged yet. */
    uint64_t peer_limit_us; /* How long data has waited because the peer's process did not read. */
    uint32_t sent;          /* Packets with data. It wraps around, as `lost` does. */
    uint32_t lost;          /* Retransmissions, less duplicates, which the network may make too. */
    uint32_t round_trip_ms; /* Smoothed. */
    bool is_stuck;          /* Two retransmissions or probes in a row have had no response. */
};

struct link_tcp link_tcp_read(int fd);

/** What a handshake or a probe on this connection gets on top of its limit, for a distant peer. */
uint64_t link_tcp_grace_ms(int fd);

#endif
