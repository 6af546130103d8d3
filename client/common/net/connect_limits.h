/*
 * connect_limits.h - how long each step of opening a connection may take.
 *
 * Each step has its own limit, which outlasts one retry of the layer below it on the slowest link
 * that is supported. A total limit would lock a client out although every step makes progress.
 *
 *     lookup --> TCP --> a proxy's tunnel --> TLS --> the protocol's own handshake
 */
#ifndef CLIENT_COMMON_NET_CONNECT_LIMITS_H
#define CLIENT_COMMON_NET_CONNECT_LIMITS_H

enum {
    /* The longest round trip, as over a busy satellite link. */
    CONNECT_LIMIT_TRIP_MS = 3000,
    /* By default, the C library queries up to three DNS servers twice, for 5 s each. */
    CONNECT_LIMIT_LOOKUP_MS = 30000,
    /* The kernel repeats a SYN after a second. */
    CONNECT_LIMIT_TCP_MS = CONNECT_LIMIT_TRIP_MS + 1500,
    /* A balancer or a satellite modem accepts at once, and then opens a connection of its own. */
    CONNECT_LIMIT_STEP_MS = CONNECT_LIMIT_TCP_MS + CONNECT_LIMIT_TRIP_MS + 500,
    /* A proxy looks the name up, and connects. */
    CONNECT_LIMIT_TUNNEL_MS = CONNECT_LIMIT_LOOKUP_MS,
    /* TCP repeats the first data after so many round trips. */
    CONNECT_LIMIT_RETRY_TRIPS = 3,
};

#endif
