/*
 * cli_part.h - what a data directory or a backup holds: whose it is, its site map, and its groups.
 *
 * In a site with a map, a node has only some of the shards, so a backup of it is a *part*. Groups
 * are numbered as in the log: 0 is the meta group, and 1 + S is shard S. Nothing here changes a
 * file.
 *
 * Memory   A part holds no pointers but `dir`. It takes about 50 KiB.
 */
#ifndef CLIENT_CLI_OFFLINE_CLI_PART_H
#define CLIENT_CLI_OFFLINE_CLI_PART_H

#include <jansson.h>

#include "client/common/meta/meta_state.h"
#include "client/common/protocol/site_recovery.h"

struct cli_part {
    const char *dir; /* Borrowed. */
    uint64_t node;
    uint64_t cluster;     /* key_hash() of the site's cluster.id. */
    struct site_map map;  /* The map in meta.mrc. Its version is 0 if there is none. */
    uint32_t group_count; /* From the map, or else from the shards' directories. */
    /* After cli_part_scan(), the last entry of each group. Its index is 0 if the part lacks the
     * group. */
    struct site_log_end ends[SITE_GROUPS_MAX];
};

/** Read the owner and the map. The node may be running. ERR_NOT_FOUND: `dir` has no log, or no map
 * and no shard; ERR_CORRUPT, ERR_VERSION, ERR_IO, ERR_NO_MEMORY. */
MUST_CHECK enum err cli_part_open(const char *dir, struct cli_part *ret_part);
/** If meta.mrc has no map, take the site's first one from the log, where it is before it is saved.
 * No node may run in the directory. Errors as log_check(). */
MUST_CHECK enum err cli_part_find_map(struct cli_part *part);
/** The same, but take the newest map, since meta.mrc lags behind the log after a crash. It may not
 * have been committed. */
MUST_CHECK enum err cli_part_find_newest_map(struct cli_part *part);
/** Read the log of a directory in which no node runs. ERR_CORRUPT, ERR_NO_MEMORY. */
MUST_CHECK enum err cli_part_scan(struct cli_part *part);

/** Whether the part's node has a store for a shard's group, and votes in it according to the
 * map. */
bool cli_part_votes(const struct cli_part *part, uint32_t group);
/** Whether a node's status is of another site than the part, by its name or its ID. */
bool cli_part_is_foreign(const struct cli_part *part, const json_t *status);
/** Call `each` with every body that a document has in meta.mrc or in the log, which is ahead of
 * that file. One of them is the present one. Errors as cli_part_open() and log_check(). */
MUST_CHECK enum err cli_part_each_body(const char *dir, const char *name,
                                       void (*each)(void *arg, struct slice body), void *arg);

/** Whether a directory has a file or directory of this name. */
bool cli_part_has_name(const char *dir, const char *name);

/** As meta_state_load(). Without the file, the state is the one before the first log entry. */
MUST_CHECK enum err cli_part_load_meta(const struct disk *disk, const char *dir,
                                       struct meta_state *ret_state);

#endif
