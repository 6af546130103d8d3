/*
 * pinned_conn.h - a blocking TLS connection to a node that is known only by a pin (ca_pin.h).
 *
 * Other connections trust a file of CAs, and belong to an event loop. A machine that joins has
 * neither, and sends one request at a time.
 *
 * INVARIANT  No frame is sent before the node has been verified.
 * LIMITS     TCP, TLS and each request may take `step_ms`. A lookup takes as long as the C library
 *            does, and a tunnel CONNECT_LIMIT_TUNNEL_MS. A response has at most
 *            PINNED_CONN_RESPONSE_MAX bytes.
 * Thread     One at a time.
 */
#ifndef CLIENT_COMMON_NET_PINNED_CONN_H
#define CLIENT_COMMON_NET_PINNED_CONN_H

#include "client/common/net/identity.h"
#include "client/common/net/proxy.h"
#include "client/common/protocol/invitation.h"

enum { PINNED_CONN_RESPONSE_MAX = 128 * 1024 };

struct pinned_conn {
    int fd;
    struct ssl_st *session;             /* Owned. */
    const struct invitation_site *site; /* Borrowed until it is closed. */
    const uint8_t *key;                 /* Borrowed. Without a site, the hash of the node's key. */
    const struct proxy *proxy;          /* Borrowed while it opens; NULL: there is none. */
    uint32_t step_ms;
    struct {
        const char *name; /* What a response is awaited to. */
        uint32_t limit_ms;
        uint64_t deadline_ns; /* By clk_now_ns(). */
    } step;
    struct err_note verdict;        /* On the node's certificate. */
    struct identity node;           /* The other side. */
    char local_host[SITE_HOST_MAX]; /* The IP address of this side. */
};

/** Connect, through `proxy` unless that is NULL, and verify the node. On failure nothing needs
 * closing. ERR_IO: it cannot be reached, or does not use TLS; ERR_DENIED: it is no node of the
 * site; ERR_NO_MEMORY. */
MUST_CHECK enum err pinned_conn_open(struct pinned_conn *conn, const struct invitation_site *site,
                                     const struct invitation_address *address,
                                     const struct proxy *proxy, uint32_t step_ms);
void pinned_conn_close(struct pinned_conn *conn);

/** Whether a server at this address proves that it has the key with this hash (key_pair.h). */
bool pinned_conn_finds_key(const uint8_t *key, const struct invitation_address *address,
                           uint32_t step_ms);

/** Send a request, and replace `ret_payload` with that of its response. ERR_IO: the request may or
 * may not have arrived; ERR_NO_MEMORY; or the error that the node has responded with. */
MUST_CHECK enum err pinned_conn_call(struct pinned_conn *conn, uint16_t type,
                                     const struct bytes *request, struct bytes *ret_payload);

#endif
