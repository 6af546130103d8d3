/*
 * peers.h - which other nodes this one refuses, since their charter (client/wire/charter.h) is not
 * its own.
 *
 * Thread   Any.
 */
#ifndef NODE_WORKER_PEERS_H
#define NODE_WORKER_PEERS_H

#include "client/wire/charter.h"
#include "node/worker/node.h"

/** The charter that these settings say. */
struct charter peers_charter(const struct options *options);

/** How many nodes are refused now; with `begun`, only those that may have rows. If there is any,
 * err_detail() names the setting, and what to do. */
uint32_t peers_refused(const struct node *node, bool begun);

#endif
