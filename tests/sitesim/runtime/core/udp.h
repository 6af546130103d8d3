/*
 * udp.h - datagrams.
 *
 * A datagram's fate and its time of arrival are drawn when it is sent. It then waits in the queue
 * of its port, in the order of sending, and a full queue drops it. No error comes back from a port
 * that is closed. Only the holder of the token may call these functions.
 */
#ifndef TESTS_SITESIM_RUNTIME_CORE_UDP_H
#define TESTS_SITESIM_RUNTIME_CORE_UDP_H

#include <sys/socket.h>

#include "tests/sitesim/runtime/core/network.h"
#include "tests/sitesim/runtime/core/ring_bytes.h"

struct udp_queue {
    size_t head, tail; /* Positions in the port's ring. */
    uint32_t drops;    /* Datagrams for which there was no space. */
};

/* Both tables have the index of the port. */
struct udp {
    struct udp_queue queues[PORTS];
    struct ring_bytes rings[PORTS];
};

/** Send a message from a port. Returns its size, or a negative errno. */
long udp_send(int port, const struct sockaddr_in *to, const struct msghdr *message);

/** Return when the first datagram for a port arrives, or NEVER. */
int64_t udp_arrival_ns(int port);

/** Receive a message with these MSG_* flags, without waiting. Returns the size, or -EAGAIN. */
long udp_receive(int port, struct msghdr *message, int flags);

#endif
