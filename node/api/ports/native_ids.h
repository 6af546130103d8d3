/*
 * native_ids.h - which clients of the native port may name their series by IDs.
 *
 * A site that was made anew, rolled back or restored gives the same IDs to other series. From
 * feature level 13 on, the library drops its IDs with the connection, and an uplink of any release
 * drops them with its claim. An older library keeps them, so the node has to tell which are stale.
 *
 * The producer's epoch shows that. A shard admits a block of the first epoch only if it has all
 * earlier ones, and thus all IDs that the client was told. A shard that lacks any reports a gap,
 * upon which the client begins a later epoch. In those, the client is treated as follows:
 *
 *     level 10 to 12   It is told no IDs, since it could not keep them apart from stale ones. Those
 *                      in its blocks are reported as forgotten, so it sends their keys.
 *     below level 10   It cannot send a key again, and is never told IDs (node/worker/old_ids.h).
 *                      Its blocks with IDs are rejected, unless the site has kept those.
 *
 * Thread   The worker's.
 */
#ifndef NODE_API_PORTS_NATIVE_IDS_H
#define NODE_API_PORTS_NATIVE_IDS_H

#include "node/worker/router_request.h"

/** What a node knows of the program that has sent a block. */
struct native_ids_client {
    uint32_t level; /* The feature level that it supports. */
    bool is_uplink;
    uint32_t epoch; /* That of the block. */
};

/** Whether the client sends a key again when a shard has forgotten its ID. */
bool native_ids_can_forget(struct native_ids_client client);
/** Whether the response to the block may have IDs. */
bool native_ids_are_told(struct native_ids_client client);

/** Check the IDs in a request's block. False: they may be stale, and the request has its error. */
MUST_CHECK bool native_ids_check(struct native_ids_client client, struct write_request *request);

#endif
