/*
 * admission.h - how long a connection to a client port may take for TLS and authentication.
 *
 * After a power cut, all devices connect at once, and slowly. If they were hurried, their retries
 * would keep each other out. Yet silent connections must not use up a node. So the limit depends
 * on what the node has left:
 *
 *     enough of everything                            ADMISSION_MS
 *     too little memory for the handshakes in flight  ADMISSION_HURRIED_MS
 *     only spare connections                          the same for the ADMISSION_NEWEST of a sweep,
 *                                                     and ADMISSION_FULL_MS for all older ones
 *
 * Time for which the node itself has kept a handshake waiting does not count.
 *
 * Thread  That of the connections.
 */
#ifndef CLIENT_COMMON_NET_ADMISSION_H
#define CLIENT_COMMON_NET_ADMISSION_H

#include "client/common/net/conn.h"

enum {
    /* A cellular modem may open the socket, negotiate TLS and log in with separate commands. */
    ADMISSION_MS = 30000,
    ADMISSION_HURRIED_MS = 5000,
    ADMISSION_FULL_MS = 1000,
    ADMISSION_NEWEST = 256,
    ADMISSION_TLS_BYTES = 20 * 1024, /* An idle connection with TLS, including its socket. */
    ADMISSION_CLOSES_MAX = 2048, /* In one sweep, so that closing them does not stall the loop. */
};

/** One sweep over the unauthenticated connections of a port and worker. Its members are private. */
struct admission {
    bool is_full, lacks_memory;
    uint32_t seen, late;
};

/** Of `max` connections, this many are kept from MQTT for the other ports. As many again are kept
 * for clients that have yet to authenticate. */
uint32_t admission_spare(uint32_t max);

/** Say how much memory there is for connections, which may suffice for more than their limit. Call
 * it before the first port opens. */
void admission_set_memory(uint64_t bytes);

/** Begin a sweep on a node that has `open` of its `max` connections. */
struct admission admission_begin(uint32_t open, uint32_t max);

/** Whether to close a connection that has been unauthenticated for `age_ms`. Call it for each such
 * connection, the newest first. */
bool admission_is_late(struct admission *sweep, const struct conn *conn, uint64_t age_ms);

#endif
