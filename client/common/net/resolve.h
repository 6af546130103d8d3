/*
 * resolve.h - from "HOST" to an address to connect to.
 *
 *     resolve_start() --> done(), at once for an IP address, later for a name
 *
 * A name may have several addresses of which the other side listens on one: "localhost" is ::1 and
 * 127.0.0.1. So each attempt with the same struct is given the next of them.
 *
 * Owner    The struct is embedded by its user and stays until done(), which comes in any case.
 * Thread   The loop's; names are looked up on the threads of lookup.h.
 */
#ifndef CLIENT_COMMON_NET_RESOLVE_H
#define CLIENT_COMMON_NET_RESOLVE_H

#include <stdbool.h>
#include <stdint.h>
#include <uv.h>

#include "client/common/net/lookup.h"
#include "storage/base/attrs.h"
#include "storage/base/err.h"

struct resolve { /* Zeroed, it is valid. */
    struct lookup lookup;
    uv_async_t bell; /* It is open while `running`. */
    uint16_t port;
    uint32_t attempts;
    uint32_t count; /* How many addresses the last successful lookup has found. */
    /* Set by the user: leave out IPv6 addresses if this machine has none of its own, and IPv4
     * addresses likewise. */
    bool usable_only;
    bool running; /* done() has not been called yet. It comes in a later turn. */
    void (*done)(struct resolve *resolve, enum err err, const struct sockaddr *address);
};

/** Look up `host`. done() gets an address, borrowed during the call; or ERR_IO and NULL. */
void resolve_start(struct resolve *resolve, uv_loop_t *loop, const char *host, uint16_t port,
                   void (*done)(struct resolve *resolve, enum err err,
                                const struct sockaddr *address));

/** Stop waiting for the answer. done() comes within a turn of the loop, with an error. */
void resolve_cancel(struct resolve *resolve);

#endif
