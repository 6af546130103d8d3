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
 * Time for which the node itself has kept a handshake waiting does not count, and such a handshake
 * gets at least ADMISSION_HURRIED_MS.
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
    /* A port looks at so many of its connections in one turn, so that no number of them stalls the
     * loop. */
    ADMISSION_SLICE = 2048,
};

/** One sweep over the unauthenticated connections of a port and worker. Its members are private. */
struct admission {
    bool is_full, lacks_memory;
    uint32_t seen;
};

/** Of `max` connections, this many are kept from MQTT for the other ports. As many again are kept
 * for clients that have yet to authenticate. */
uint32_t admission_spare(uint32_t max);

/** Say how much memory there is for connections, which may suffice for more than their limit. Call
 * it before the first port opens. */
void admission_set_memory(uint64_t bytes);

/** So many idle connections take the memory of the `open` ones with their handshakes. */
uint64_t admission_weight(uint32_t open);
/** For how many handshakes at once there is memory beside `open` connections. */
uint32_t admission_handshakes_max(uint32_t open);

/** Begin a sweep over at most ADMISSION_SLICE connections, on a node that has `open` of its `max`
 * connections. */
struct admission admission_begin(uint32_t open, uint32_t max);

/** Whether to close a connection that has been unauthenticated for `age_ms`. Call it for each such
 * connection, the newest first. */
bool admission_is_late(struct admission *sweep, const struct conn *conn, uint64_t age_ms);

#endif
