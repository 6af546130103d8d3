/*
 * cli_split_meta.h - adapts the meta group of a backup to a larger number of shards.
 *
 * MAPS     Each site map gets the new shards, on the nodes of the old ones.
 * LIMITS   Each shard enforces an equal share of a database's limits on size and series. A split
 *          does not divide the rows evenly, so the fullest new shard would evict rows or refuse
 *          series while the database is within its limit. Such a limit is raised.
 * WHERE    Both change wherever they occur: in meta.mrc, and in the entries of the log. A node
 *          enforces the limits of that file before it has applied its log, so one more entry would
 *          come too late. The new site has only this replica of the meta group.
 * Memory   meta.mrc, and a record for each database of each old shard.
 * Thread   One.
 */
#ifndef CLIENT_CLI_OFFLINE_CLI_SPLIT_META_H
#define CLIENT_CLI_OFFLINE_CLI_SPLIT_META_H

#include "storage/split/split.h"

struct buf;
struct meta_state;

/** Set the first three members, and zero the others. */
struct cli_split_meta {
    uint32_t shards, factor; /* The old number of shards, and what it is multiplied by. */
    bool is_partial;         /* Other nodes split some shards, whose usage is unknown. */

    struct cli_split_database *databases; /* Owned. */
    uint32_t database_count, database_capacity;
    struct bytes file; /* Owned: the new meta.mrc. Empty if the backup has none. */
};

void cli_split_meta_fini(struct cli_split_meta *meta);

/** Note how a database was divided in one old shard. Call this before the functions below.
 * ERR_NO_MEMORY. */
MUST_CHECK enum err cli_split_meta_add_usage(struct cli_split_meta *meta,
                                             const struct split_usage *usage);
/** The same for all that `other` has noted. */
MUST_CHECK enum err cli_split_meta_add_all(struct cli_split_meta *meta,
                                           const struct cli_split_meta *other);

/** The limit on bytes with which no new shard evicts rows sooner than its parent; 0 stays 0. */
uint64_t cli_split_meta_bytes(const struct cli_split_meta *meta, struct slice name, uint64_t limit);
/** The limit on series with which each new shard has space for more, if its parent had. */
uint64_t cli_split_meta_series(const struct cli_split_meta *meta, struct slice name,
                               uint64_t limit);

/** Read and adapt the meta.mrc of a backup. ERR_CORRUPT, ERR_VERSION, ERR_IO, ERR_NO_MEMORY. */
MUST_CHECK enum err cli_split_meta_load(struct cli_split_meta *meta, const char *dir);
/** The same for its decoded state, which is changed. */
MUST_CHECK enum err cli_split_meta_adapt(struct cli_split_meta *meta, struct meta_state *state);
/** Then adapt each entry of the log, as cli_copy.edit_meta. ERR_CORRUPT, ERR_VERSION, ERR_INVALID,
 * ERR_NO_MEMORY. */
MUST_CHECK enum err cli_split_meta_edit(void *meta, struct buf **command);
/** Replace meta.mrc in the new directory. ERR_IO, ERR_DISK_FULL. */
MUST_CHECK enum err cli_split_meta_save(const struct cli_split_meta *meta, const char *dir);

/** Print each limit that was raised to standard error. */
void cli_split_meta_report(const struct cli_split_meta *meta);

#endif
