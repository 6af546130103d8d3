/*
 * cli_fsck.h - what the parts of `millrace fsck` share.
 *
 *     cli_fsck.c       the command line, the data directory, its shards
 *     cli_fsck_log.c   the log: a start's own recovery on a dry disk
 */
#ifndef CLIENT_CLI_OFFLINE_CLI_FSCK_H
#define CLIENT_CLI_OFFLINE_CLI_FSCK_H

#include "storage/base/buf.h"
#include "storage/base/bytes.h"
#include "storage/disk/file.h"
#include "storage/verify/damage.h"

/** Verify a data directory, and print what was found. Returns an exit code. Once in a process. */
int cli_fsck_run(const char *dir, bool json);

/** What the log says of a group: indexes of entries; 0: none. */
struct cli_fsck_group {
    uint64_t snapshot, last;
    uint64_t term;             /* That of entry `last`. */
    bool dropped;              /* A replica of it has been deleted. */
    struct buf *configuration; /* Counted: the last one in the log, or NULL. */
    struct bytes cuts;         /* Owned: the places where later records replace earlier entries. */
};

struct cli_fsck_log {
    struct cli_fsck_group *groups; /* Owned: [0] is the schema's group, [1 + S] that of shard S. */
    uint32_t group_count;          /* One more than the highest group with records. */
    uint32_t groups_max;           /* The length of `groups`. */
    uint64_t records;
    bool good; /* The log could be read. Otherwise the other fields mean nothing. */
    uint64_t node, cluster;
};

/** Check the log in DIR, of a node with at most `groups_max` groups. ret_log has room for all of
 * them. Damage is reported, not returned. ERR_NO_MEMORY. */
MUST_CHECK enum err cli_fsck_log_check(const struct disk *disk, const char *dir,
                                       uint32_t groups_max, struct damage_sink *sink,
                                       struct cli_fsck_log *ret_log);
/** Takes an entry. `command` is borrowed, and NULL for an entry of Raft itself. */
typedef enum err (*cli_fsck_entry_cb)(void *arg, uint32_t group, uint64_t index,
                                      struct buf *command);
/** Read a good log again, and pass on the entries that no later record replaces, each group's in
 * order. The errors of log_check() and of `each`. */
MUST_CHECK enum err cli_fsck_log_each(const struct disk *disk, const char *dir,
                                      const struct cli_fsck_log *log, cli_fsck_entry_cb each,
                                      void *arg);
/** Whose log is in DIR: the id of the node, and the hash of its cluster's name. ERR_NOT_FOUND: no
 * file in it has a good header. */
MUST_CHECK enum err cli_fsck_log_owner(const struct disk *disk, const char *dir, uint64_t *ret_node,
                                       uint64_t *ret_cluster);
void cli_fsck_log_fini(struct cli_fsck_log *log);

#endif
