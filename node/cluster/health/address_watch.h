/*
 * address_watch.h - lets the nodes of a managed site change their addresses.
 *
 *    the machine --> own_address.h --> node->members --> status, certificate, clients
 *                          |
 *                   FRAME_ADDRESSES --> address_book.h of each peer --> its links
 *                                              '--> on the meta leader: the site map
 *
 * STALE      A peer whose restart history contradicts this node's is not followed. So a copy of a
 *            member's disk does not take the member's place while that restarts.
 * UNMANAGED  Every function may be called on any node. Without tls.managed, nothing is followed,
 *            since only a key tells a member from another machine with the same settings.
 * Errors     A failure to read the machine's addresses or to write a file is logged, and retried.
 * Thread     As each function says. The state is under a lock, and the I/O runs in the pool.
 */
#ifndef NODE_CLUSTER_HEALTH_ADDRESS_WATCH_H
#define NODE_CLUSTER_HEALTH_ADDRESS_WATCH_H

#include "node/cluster/membership/own_address.h"
#include "node/worker/worker.h"

/** Find the node's address, once the saved site map is loaded. Main thread, while no worker runs.
 * ERR_NO_MEMORY. */
MUST_CHECK enum err address_watch_open(struct node *node);
void address_watch_close(struct node *node);

/** Call these on every worker: every 100 ms, and when a link has come up. */
void address_watch_tick(struct worker *worker, uint64_t now_ms);
void address_watch_link_up(struct worker *worker);
/** Handle FRAME_ADDRESSES, on any worker. `payload` is borrowed. */
void address_watch_receive(struct worker *worker, uint64_t from, const struct buf *payload);

/** Get the host to dial for a member. Any thread. */
void address_watch_host(const struct node *node, const struct site_node *member,
                        char ret_host[SITE_HOST_MAX]);
/** A number that grows whenever such a host changes. Any thread. */
uint64_t address_watch_version(const struct node *node);

/** For the meta leader: put the new addresses into a map. Returns whether it has changed. */
bool address_watch_update_map(const struct node *node, struct site_map *map);

struct address_watch_status {
    struct own_address own;
    char mapped[SITE_HOST_MAX]; /* The node's host in the site map; may be empty. */
    /* The address is gone, or it is the likely reason why no peer connects to this node. */
    bool is_at_fault;
};
/** Returns false if the site is not managed. Any thread. */
bool address_watch_status(const struct node *node, struct address_watch_status *ret_status);

#endif
