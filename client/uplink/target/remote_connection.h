/*
 * remote_connection.h - the single connection of an uplink to its center.
 *
 * Unlike a connection of the client library, it tolerates very slow networks, obeys a cap, and has
 * no thread. Its event loop runs only inside these calls.
 *
 *     remote_connection_send() --> queue --the cap (pace.h)--> session --> any node
 *
 * Timeout  While a response is awaited, the connection fails after options.timeout_ns without
 *          progress. A byte that is received is progress. The kernel of a center that hangs still
 *          acknowledges each new request, so TCP's acknowledgments count only for the bytes that
 *          were queued when the wait began, or when a byte was last received.
 * Pings    An idle connection pings after a silence of almost twice that timeout. By default, that
 *          is just before the node's kernel would send a keepalive probe, which is then not needed.
 * Members  A stored uplink requests the center's directory once for each connection, and the node
 *          sends each later change by itself (center_directory.h).
 * Errors   After any error, call remote_connection_close().
 * Thread   The target's, except for remote_connection_interrupt().
 */
#ifndef CLIENT_UPLINK_TARGET_REMOTE_CONNECTION_H
#define CLIENT_UPLINK_TARGET_REMOTE_CONNECTION_H

#include "client/common/protocol/frame.h"
#include "client/uplink/target/pace.h"
#include "client/uplink/target/target.h"
#include "storage/base/bytes.h"

/** Request numbers from this one on belong to the connection's owner. */
#define REMOTE_CONNECTION_OWNED (UINT64_C(1) << 48)

struct message_error;
struct remote_connection;

/** Callbacks for the owner's requests, which are served during every call. */
struct remote_connection_events {
    /* Receives a response, whose payload is borrowed. An error ends the connection. */
    enum err (*on_frame)(void *ctx, const struct frame_header *header, const uint8_t *payload);
    /* Sends what is due. It may lower *wake_ns, and sets *awaits if a response is outstanding. */
    enum err (*on_turn)(void *ctx, uint64_t *wake_ns, bool *awaits);
    void *ctx;
};

/** The site at the other end. */
struct remote_connection_site {
    uint64_t cluster;
    uint32_t generation, shards;
    uint32_t node_level; /* The feature level that the node supports. */
};

/** A request. While the node reports a transient error, it is retried for up to
 * options.timeout_ns. */
struct remote_call {
    enum frame_type type;
    struct bytes request; /* Owned by the caller, as is `response`. */
    /* The payload of the response. For a query, it holds every frame as a u16 type and a string
     * payload. */
    struct bytes response;
    /* If a quota has refused a DECLARE, this is the quota's group, and `response` is the error's
     * text. Otherwise it is 0. */
    uint64_t full_group;
    /* If the node responds with this error, only `was_refused` is set. ERR_OK tolerates none. */
    enum err tolerated;
    bool was_refused;

    /* The remaining members are private. */
    uint64_t number; /* 0 while the request is not in flight. */
    uint64_t retry_ns, failing_ns;
    uint32_t attempts;
    bool done;
    struct pace_stamp stamp;
};

/** Create a connection, without connecting. It borrows `target` and `pace`, and counts bytes in the
 * target's state. Errors: ERR_INVALID for a bad address; those of tls_new(). */
MUST_CHECK enum err remote_connection_new(struct target *target, struct pace *pace,
                                          const struct remote_connection_events *events,
                                          struct remote_connection **ret_link);
void remote_connection_free(struct remote_connection *conn); /* NULL is allowed. */

/** Try each configured address once, beginning after the one that was tried last, and the learned
 * ones for about one timeout. Errors: ERR_UNAVAILABLE,
 * ERR_DENIED, ERR_VERSION, ERR_CANCELED; those of target_read_token(). */
MUST_CHECK enum err remote_connection_connect(struct remote_connection *conn,
                                              struct remote_connection_site *ret_site);
bool remote_connection_is_open(const struct remote_connection *conn);
/** Close the connection if there is one, and drop the queue. */
void remote_connection_close(struct remote_connection *conn);

/** Queue a frame. A lack of memory is reported by the next turn. */
void remote_connection_send(struct remote_connection *conn, enum frame_type type, uint64_t request,
                            const void *payload, size_t size);

/** Send what the cap allows, and wait for one event, but not beyond `until_ns`. A connection that
 * is not open only waits. Errors: ERR_UNAVAILABLE, ERR_TIMEOUT, ERR_CANCELED; those of the
 * callbacks. */
MUST_CHECK enum err remote_connection_turn(struct remote_connection *conn, uint64_t until_ns);

/** Send requests, and wait for all of their responses. Errors: the first one of the node or of a
 * turn. */
MUST_CHECK enum err remote_connection_call(struct remote_connection *conn,
                                           struct remote_call *calls, uint32_t count);

/** Set this thread's error from a node's error, and return its code. */
enum err remote_connection_error(const struct message_error *error);
/** Return the delay before a request is retried that has failed `attempts` times. */
uint64_t remote_connection_delay_ns(uint32_t attempts, uint32_t at_least_ms);

/** Implements target_interrupt(). */
void remote_connection_interrupt(struct remote_connection *conn);

#endif
