/*
 * site.h - what the I/O thread knows of the site: its nodes, a session for each, who leads what.
 *
 * A node may be known by the address of a seed and by the one in the topology. Its server id, which
 * comes with HELLO_OK, shows that both are the same node. Sessions are opened when they are needed.
 *
 * The topology is requested when a leader or a node is missing, when a connection closes, and every
 * few seconds while the client has work. A session whose address it no longer lists is not opened
 * again, and is reused for the next new address. Seeds stay. A connected node also sends the
 * topology unasked when nodes change.
 *
 * Thread   The I/O thread's.
 */
#ifndef CLIENT_SITE_H
#define CLIENT_SITE_H

#include "client/io.h"

/* All requests of these kinds have the same number, since any answer will do. */
enum { SITE_REQUEST_TOPOLOGY = TOPOLOGY_REQUEST, SITE_REQUEST_POLICY = 15 };

/** Make a session for each seed, with io->events. Before the thread starts. ERR_NO_MEMORY. */
MUST_CHECK enum err site_init(struct io *io);

/** The session for a server, ready or not; NULL: its address is not known. */
struct session *site_session_of(struct io *io, uint64_t server);
/** A session that is ready, each time another one. NULL: none is, and all are being opened. A
 * client that was given an admin socket stays with it, since its rights end there. */
struct session *site_session_any(struct io *io);
/** Ask any node which server leads which shard, unless that was done a moment ago. */
void site_ask_topology(struct io *io);
/** Each tick: ask for the topology if the last one is old. */
void site_tick(struct io *io);

/** Ask a node where the rows of io->watch belong now, at most once a second. */
void site_ask_policy(struct io *io);
/** Take the storage name that it answers. */
void site_take_policy(struct io *io, struct slice storage);

#endif
