/*
 * meta.h - the state machine of the meta group: the site's databases, the type of every field, the
 * permissions of clients, the feature level and the site map. Its replica
 * (node/cluster/replica/replica.h) owns it.
 *
 *    any worker --router_declare()--> worker 0 of the meta leader --ENTRY_SCHEMA--> all nodes
 *                                          |                                         |
 *                                          '<---- types decided <---- applied <------'
 *                                                                        '--mail--> the copies
 *
 *    entry            body               effect
 *    ENTRY_SCHEMA     message_declare    new fields get the types that it names, so the first entry
 *                                        in the log decides; creates the table's database
 *    ENTRY_DATABASE   message_database   creates, alters or drops a database
 *    ENTRY_ACCESS     access_order       changes a client (client/common/protocol/access.h)
 *    ENTRY_FORGET     a table's key      frees the table's types; from level 5 on, the name of a
 *                                        field may follow, and then only its type is freed
 *    ENTRY_CLAIM      u8 0               none: its index is the epoch of a sender (meta_claim.c)
 *    ENTRY_LEVEL      u32                raises the feature level (meta_level.c)
 *    ENTRY_SITE_MAP   site_map           replaces the site map, if its version is the next one
 *    ENTRY_ROLLUP     rollup_change      creates or drops a continuous query (rollup_list.h)
 *    ENTRY_REGISTRY   meta_registry.h    changes what the site remembers about an uplink
 *    ENTRY_DOCUMENTS  meta_service.h     changes documents, and perhaps the site map and clients
 *
 * SAVED    `meta.mrc` in the data directory, in two copies (disk/twin.h), holds the state up to a
 *          log index. The pool replaces it some seconds after a change, or at once if the level,
 *          the map or a document has changed. Then the log may forget those entries. A site with
 *          many clients saves less often.
 * Thread   Worker 0's; meta_open() on the main thread before it runs.
 */
#ifndef NODE_CLUSTER_META_META_H
#define NODE_CLUSTER_META_META_H

#include "client/common/meta/meta_state.h"
#include "client/common/protocol/message.h"
#include "node/worker/router_request.h"
#include "storage/base/buf.h"
#include "storage/disk/file.h"

struct meta;
struct node;
struct replica;

/** For replica_new(). */
extern const struct replica_ops meta_replica_ops;

/** Load the saved state. `absent`: there is none, since it will come from another node.
 * ERR_CORRUPT, ERR_IO, ERR_NO_MEMORY. */
MUST_CHECK enum err meta_open(struct replica *replica, bool absent, struct meta **ret_meta);
void meta_close(struct meta *meta);
/** Appends the response to a FRAME_RULES. */
typedef enum err (*meta_rules_cb)(void *ctx, struct slice request, struct bytes *out);
/** Register the module that evaluates the rules, before the workers start. `ctx` is borrowed. */
void meta_set_rules(struct meta *meta, meta_rules_cb describe, void *ctx);
/** Index of the last entry that was applied. After the start, that of the last one which the saved
 * state covers. */
uint64_t meta_applied(const struct meta *meta);
/** The state. Worker 0 may read it at any time, other threads before the workers run. */
const struct meta_state *meta_state(const struct meta *meta);
/** Whether the replica has entries that it has not applied, or has not heard its leader lately. */
bool meta_may_lag(struct meta *meta);
/** A database as clients are told of it. The name is borrowed. */
struct message_database_info meta_database_info(const struct schema_database *database);

/** Decide types, as the leader. Any other node answers ERR_NOT_LEADER. route.done() is called in
 * any case. */
void meta_declare(struct meta *meta, struct declare_request *request);
/** Carry out an operator's order about databases, access, the level or the site map, as the leader.
 * Any other node answers ERR_NOT_LEADER. route.done() is called in any case. */
void meta_order(struct meta *meta, struct order_request *request);
MUST_CHECK enum err meta_apply(struct meta *meta, uint64_t index, struct buf *payload);
/** Leadership is lost. End the requests that wait. */
void meta_lost(struct meta *meta);
/** Answer orders, raise the level if it is time, and save the state if it has changed some time
 * ago. To be called every 100 ms. */
void meta_tick(struct meta *meta, uint64_t now_ms);

/** Verify both copies of the saved state, for the scrub. Any thread. ERR_CORRUPT; ERR_NOT_FOUND:
 * nothing was saved yet; ERR_IO. */
MUST_CHECK enum err meta_verify(const struct disk *disk, const char *dir);
/** Read the saved state into an empty one, without repairing a copy. So another process may be
 * using the directory. The errors of meta_verify(); ERR_VERSION. */
MUST_CHECK enum err meta_peek(const char *dir, struct meta_state *ret_state);
/** Save the current state, since the saved one is damaged. Any thread. */
void meta_save_again(struct meta *meta);

/** Save another node's state, which covers the entries up to `index`. Any
 * thread, while the replica is stopped. ERR_CORRUPT; ERR_INVALID: it covers another index;
 * ERR_IO, ERR_DISK_FULL, ERR_NO_MEMORY. */
MUST_CHECK enum err meta_install(const struct node *node, struct slice state, uint64_t index);

#endif
