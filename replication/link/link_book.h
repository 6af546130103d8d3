/*
 * link_book.h - the state that the links of all workers share: this node's identity, the addresses
 * of its peers, and which peers have different immutable cluster settings.
 *
 * NAMES    A resolver may hang, so no connection attempt waits for it. An attempt uses an address
 *          that the name had before, and starts a new lookup in the background. Each peer has at
 *          most one lookup (client/common/net/lookup.h). While the resolver fails or hangs, the
 *          address from which the peer last connected is tried too.
 * NEWS     Each peer has a counter, which grows when the peer restarts or its name gets a new
 *          address. A link that is down then retries at once.
 *
 * Limits   Only the first LINK_BOOK_ADDRESSES_MAX addresses of a name are used. With more than
 *          LINK_BOOK_PAGES peers, the least recently used one is forgotten.
 * Thread   Any. No call blocks.
 */
#ifndef REPLICATION_LINK_LINK_BOOK_H
#define REPLICATION_LINK_LINK_BOOK_H

#include <sys/socket.h>

#include "client/common/protocol/fixed_settings.h"

enum {
    LINK_BOOK_ADDRESSES_MAX = 8,
    LINK_BOOK_PAGES = 48, /* The peers of a full site, and some former ones. */
    /* A difference expires if it is not seen again for this long, since the peer must have
     * stopped. */
    LINK_BOOK_DIFFERENCE_MS = 4000,
};

struct link_book;
struct link_peer;

/** Create the book of a node with these immutable settings, and draw a random ID for this
 * incarnation. ERR_NO_MEMORY. */
MUST_CHECK enum err link_book_new(const struct fixed_settings *settings,
                                  struct link_book **ret_book);
/** Free the book, after all links are closed. It does not wait for lookups. */
void link_book_free(struct link_book *book);

/** The immutable cluster settings with which the node started. */
const struct fixed_settings *link_book_fixed_settings(const struct link_book *book);

/** Why a peer is refused: its release is too old, its immutable settings differ, or
 * link_security.h keeps it apart from this node. */
struct link_difference {
    bool begun;       /* Its log is not empty: it may have rows. */
    bool is_weaker;   /* It is blank and has weaker settings, which does this node no harm. */
    bool is_outdated; /* Its release is below LEVEL_OLDEST. */
    char text[ERR_DETAIL_MAX]; /* The setting, both values, and what to do. */
};
/** Get the reason why a peer is refused. Returns false if none is known. */
bool link_book_differs(struct link_book *book, uint64_t server,
                       struct link_difference *ret_difference);

/** Get the reason why the last attempt to connect to a peer has failed. Returns false if it has
 * succeeded, or if there was none. */
bool link_book_failure(struct link_book *book, uint64_t server, char ret_text[ERR_DETAIL_MAX]);

/* ---- For link*.c ---------------------------------------------------------------------------- */

/** The random ID of this incarnation, which is never 0. */
uint64_t link_book_start(const struct link_book *book);

/** Choose the address for a connection attempt. Attempt 0 gets the most likely one, and later
 * attempts get the others in turn. ERR_BUSY: the first lookup is still running; ERR_IO: no lookup
 * has found an address. */
MUST_CHECK enum err link_book_address(struct link_book *book, const struct link_peer *peer,
                                      uint32_t attempt, struct sockaddr_storage *ret_address);
uint32_t link_book_news(struct link_book *book, uint64_t server);

/** Record that the peer has responded at this address. `difference` is NULL if it is not
 * refused. */
void link_book_reached(struct link_book *book, uint64_t server,
                       const struct sockaddr_storage *address,
                       const struct link_difference *difference);
/** Record how an attempt to connect has ended. `why` is NULL if the link is up. */
void link_book_attempted(struct link_book *book, const struct link_peer *peer, const char *why);
/** Record a successful handshake of the peer, which has connected from this address. `start` is the
 * ID of its incarnation, or 0 if it has sent none. */
void link_book_accepted(struct link_book *book, uint64_t server, uint64_t start,
                        const struct sockaddr_storage *from);

#endif
