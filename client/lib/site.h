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
 * When a response is late, the other nodes are asked for the topology, for all shards at once. That
 * changes nothing unless one of them names another leader. As long as there is another node, new
 * requests avoid one that is silent (session.h), or *cut off*: its topology lacks a leader.
 *
 * The addresses in the topology are those by which the nodes know each other. Behind NAT, a port
 * forward or a load balancer they may lead nowhere, or to something else. Requests for such a node
 * go through a *relay*: a node that is connected. The client keeps trying the direct address while
 * it has such requests, and uses it as soon as it works.
 *
 * Thread   The I/O thread's.
 */
#ifndef CLIENT_LIB_SITE_H
#define CLIENT_LIB_SITE_H

#include "client/lib/io.h"

/* All requests of these kinds have the same number, since any answer will do. */
enum { SITE_REQUEST_TOPOLOGY = TOPOLOGY_REQUEST, SITE_REQUEST_POLICY = 15 };

/** Make a session for each seed, with io->events. Before the thread starts. ERR_NO_MEMORY. */
MUST_CHECK enum err site_init(struct io *io);

/** The session for a server, ready or not; NULL: its address is not known. */
struct session *site_session_of(struct io *io, uint64_t server);
/** A session that is ready, each time another one, but none that is silent or cut off if there
 * is a choice. NULL: none is, and all are being opened. A client that was given an admin socket
 * stays with it, since its rights end there. */
struct session *site_session_any(struct io *io);
/** A ready session that can relay requests to a server. `preferred` is kept if it can; it may be
 * NULL. Returns NULL if the direct connection is worth waiting for, if the server is down for the
 * other nodes too, or if no connected node is ready. */
struct session *site_relay(struct io *io, uint64_t server, struct session *preferred);
/** Reconnect to the seeds, since the nodes that are connected do not help. */
void site_open_seeds(struct io *io);
/** Likewise, and connect to all nodes of the topology too. */
void site_open_nodes(struct io *io);
/** After a greeting: check that an address from the topology has led to its node. ERR_INVALID. */
MUST_CHECK enum err site_check_greeting(const struct io *io, const struct session *session);
/** Ask any node which server leads which shard, unless that was done a moment ago. */
void site_ask_topology(struct io *io);
/** Ask another node, since a response on `late` has been awaited for `waited_ns`. To be called on
 * each tick while that lasts; it limits the rate of its requests. */
void site_seek_leaders(struct io *io, struct session *late, uint64_t waited_ns);
/** Ask the node of a ready session for the topology, to learn whether it is cut off. */
void site_check_node(struct session *session);
/** Record whether the session's node is cut off. io->topology has just come from there. */
void site_take_health(const struct io *io, struct session *session);
/** Each tick: ask for the topology if the last one is old, and check nodes that are cut off. */
void site_tick(struct io *io);

/** Update and return `far_trip_ns`. */
uint64_t site_measure_trip(struct io *io);

/** Ask a node where the rows of io->watch belong now, at most once a second. */
void site_ask_policy(struct io *io);
/** Take the storage name that it answers. */
void site_take_policy(struct io *io, struct slice storage);

#endif
