/*
 * session.h - one connection to one node: it connects, greets, and carries frames both ways.
 *
 * A session belongs to one address until it is reassigned. It is opened when it is needed; after
 * each failure in a row it waits twice as long, up to a second. Requests that are not answered when
 * it closes are lost: on_closed tells the callers, which ask again.
 *
 *     session_open()  -> resolve, connect, HELLO, HELLO_OK ->  on_ready
 *     session_send()  -> ...                               ->  on_frame, once for each answer
 *     any failure, silence, session_close()                ->  on_closed
 *
 * SILENCE  A node that is frozen or has lost power closes no connection. If a request gets no
 *          response, the session pings, and is *silent* once its patience is over without any
 *          bytes. That may be only a pause or a full link, so it stays open for three more seconds
 *          and two round trips. Those begin when the ping has arrived, or the bytes before it have
 *          stopped moving.
 * OPENING  Each step has its own limit (connect_limits.h), which grows with the previous step.
 * Thread   The I/O thread's.
 */
#ifndef CLIENT_LIB_SESSION_H
#define CLIENT_LIB_SESSION_H

#include <stdbool.h>
#include <stdint.h>
#include <uv.h>

#include "client/common/protocol/frame.h"
#include "client/common/protocol/message.h"
#include "client/common/protocol/write_deadline.h"
#include "storage/base/buf.h"
#include "storage/base/bytes.h"
#include "storage/base/sm.h"

enum { SESSION_HOST_MAX = 256 };

/* The default election timeout. Before it is over, no other node would name a new leader. */
#define SESSION_PATIENCE_NS UINT64_C(300000000)

struct session_address {
    char host[SESSION_HOST_MAX]; /* Or the path of a node's admin socket, which begins with '/'. */
    uint16_t port;
};

/** Whether the address is the path of a Unix socket. */
static inline bool session_address_is_path(const struct session_address *address)
{
    return address->host[0] == '/';
}

struct proxy;
struct session;
struct tls;

/* Called from the loop, never from inside of a function of this header. */
struct session_events {
    /* HELLO_OK came. An error means that this node must not be used. Its detail is the reason. */
    enum err (*on_ready)(void *ctx, struct session *session, const struct message_hello_ok *hello);
    /* An answer came. The payload is borrowed during the call. An error means that the answer makes
     * no sense, and closes the connection. */
    enum err (*on_frame)(void *ctx, struct session *session, const struct frame_header *header,
                         const uint8_t *payload);
    void (*on_closed)(void *ctx, struct session *session);
    void *ctx;
};

/** Parse "HOST", "HOST:PORT", "[V6]:PORT" or "/PATH". ERR_INVALID says what is wrong. */
MUST_CHECK enum err session_address_parse(const char *text, size_t size, uint16_t default_port,
                                          struct session_address *ret_address);

/** Write the address for people: "HOST:PORT" or "/PATH". */
void session_address_format(const struct session_address *address, char *out, size_t room);

/** Make a session for one address. Borrows `events` and `tls` for its life. `tls` NULL: it is not
 * spoken. NULL: there is no memory. */
struct session *session_new(uv_loop_t *loop, const struct session_address *address, struct tls *tls,
                            const struct session_events *events);
/** Use a closed session for another address, as if it were new. */
void session_reassign(struct session *session, const struct session_address *address);
/** Show this token after each HELLO. Borrowed for the session's life; NULL: none. */
void session_set_token(struct session *session, const char *token);
/** Connect through this proxy. Borrowed for the session's life; NULL: none. */
void session_set_proxy(struct session *session, const struct proxy *proxy);
/** Free a session, which has to be closed. */
void session_free(struct session *session);

/** Begin to connect, if the session is closed and has waited long enough since its last failure. */
void session_open(struct session *session, uint64_t now_ns);
/** Close now. on_closed follows. `why` is kept for session_why(); NULL keeps the last one. */
void session_close(struct session *session, const char *why);
/** Close a session whose owner has waited for `limit`, such as "5 s". session_why() names the step
 * that is late, or keeps the reason for which the previous attempt has failed. */
void session_time_out(struct session *session, const char *limit);

bool session_is_closed(const struct session *session);
bool session_is_ready(const struct session *session);
/** When the connection of a ready session became ready, by uv_hrtime(). */
uint64_t session_ready_ns(const struct session *session);
/** The id of the server, as the node or session_expect() told it; 0: not known yet. */
uint64_t session_server(const struct session *session);
void session_expect(struct session *session, uint64_t server);
const struct session_address *session_address(const struct session *session);
/** Why the session last closed, with its address; "": it never did. */
const char *session_why(const struct session *session);
/** Whether the node denied the last attempt: it does not know the token. */
bool session_was_denied(const struct session *session);
/** The feature level of the site, as the node reported it in its last handshake. */
uint32_t session_site_level(const struct session *session);
/** The highest level that the node supports, likewise. */
uint32_t session_node_level(const struct session *session);
/** The node's clock, as it was read on this connection. NULL: the node takes no FRAME_COMMAND. */
struct write_deadline *session_clock(struct session *session);
/** The era of the site, as the node said in its last greeting. */
uint32_t session_era(const struct session *session);
/** The digits of the site's ID in the last greeting that was accepted, or is being checked by
 * on_ready; 0: there were none (level.h). */
uint32_t session_site_id(const struct session *session);
/** The server of session_expect(), whichever one has responded; 0: there was no such call. */
uint64_t session_expected(const struct session *session);
/** Whether waiting for the session is not worthwhile: its last attempt to connect has failed, or
 * the current one takes long. */
bool session_is_unreachable(const struct session *session, uint64_t now_ns);
/** For how long to await a response before other nodes are asked: SESSION_PATIENCE_NS and two
 * round trips. */
uint64_t session_patience_ns(const struct session *session);
/** Record how long a request has taken. The shortest such time counts as the round trip. */
void session_note_trip(struct session *session, uint64_t took_ns);
uint64_t session_trip_ns(const struct session *session);
/** For how long the session has been silent; 0: it is not silent, or not ready. */
uint64_t session_silence_ns(const struct session *session, uint64_t now_ns);
/** For how many shards the node could reach no leader, by its last topology on this connection. */
uint32_t session_leaderless(const struct session *session);
void session_set_leaderless(struct session *session, uint32_t shards);
/** From when the owner's wait for the current step of connecting counts. It is in the future during
 * a lookup, and on a slow link. 0: there is no progress, or each address has failed before. */
uint64_t session_opening_ns(const struct session *session);
/** How many attempts to connect have failed in a row. */
uint32_t session_failures(const struct session *session);

/** Send a frame on a session that is ready. Holds a reference to `payload` until it is written;
 * NULL: an empty one. ERR_NO_MEMORY: nothing was sent. */
MUST_CHECK enum err session_send(struct session *session, enum frame_type type, uint64_t request,
                                 struct buf *payload);

/** Ping the node, if the session is ready and awaits no pong yet. */
void session_ping(struct session *session, uint64_t now_ns);

/** As session_send(), for bytes that the caller has framed. They may end inside a frame, so such a
 * caller uses neither session_send() nor session_tick(). */
MUST_CHECK enum err session_send_bytes(struct session *session, struct buf *bytes);
/** Bytes that were sent on a session that is ready, and that the other side's TCP has not
 * acknowledged. */
uint64_t session_unconfirmed(const struct session *session);
/** Whether more should wait, since the link has not carried as much in the last seconds as is
 * unconfirmed already. The session is ready. */
bool session_is_congested(struct session *session, uint64_t now_ns);
/** The number of bytes that were sent on this connection. */
uint64_t session_written(const struct session *session);
/** Whether the other side's TCP has yet to confirm some of the first `bytes` of this connection.
 * The session is ready. */
bool session_is_carrying(struct session *session, uint64_t bytes, uint64_t now_ns);
/** When the other side's TCP was last seen to confirm bytes. */
uint64_t session_moved_ns(const struct session *session);
/** Bytes received in all of the session's connections, without the overhead of TLS. */
uint64_t session_received(const struct session *session);

/** Close the session if it does not connect or answer in time, and ping a node that sends nothing.
 * To be called every few ms. */
void session_tick(struct session *session, uint64_t now_ns);

#endif
