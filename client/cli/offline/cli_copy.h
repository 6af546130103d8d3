/*
 * cli_copy.h - copy groups from data directories, whose node may run meanwhile, into a new one.
 *
 *     shard-S/manifest.mrm   copied first: it says what the shard is at log index N
 *     shard-S/ the rest      segments and catalog, as that manifest names them: they never change
 *     log/                   written anew, with all entries after N that the old log has
 *     meta.mrc               last: databases and fields at log index M, then the entries after M
 *
 * So the copy is what a crash would have left: a node starts with it as after one. The log is read
 * record by record, as a start does, and written by the product's own writer. It may become another
 * node's, of another site.
 *
 * Files that a running node removes under the copy's hands, and a log that is cut off before the
 * copy has read it, are ERR_UNAVAILABLE: begin anew.
 *
 * Memory    some MB, and one log entry of up to 16 MiB
 */
#ifndef CLIENT_CLI_OFFLINE_CLI_COPY_H
#define CLIENT_CLI_OFFLINE_CLI_COPY_H

#include <stdbool.h>
#include <stdint.h>

#include "client/common/protocol/site_recovery.h"
#include "storage/base/attrs.h"
#include "storage/base/err.h"

/** What the leader of a group has committed, and its term. */
struct cli_acked_group {
    uint64_t index, term;
};

/** How far the site has acknowledged writes, as log indexes (see cli_backup.c). */
struct cli_acked {
    struct cli_acked_group groups[SITE_GROUPS_MAX]; /* 0: the meta group; 1 + S: shard S. */
};

struct buf;
struct cli_redact;
struct log;

struct cli_copy {
    uint32_t group_count;
    /* By group: the directory to copy it from, borrowed. NULL: it is absent in the copy. */
    const char *from[SITE_GROUPS_MAX];
    bool link;   /* Hard links in place of copies, where the file system has them. */
    bool refers; /* Symbolic links in place of segments, for a copy that is only read. */
    /* A directory on the copy's disk, whose reserve (cli_reserve.h) must stay free. May be NULL. */
    const char *reserve_dir;
    uint64_t node;    /* Whose directory it becomes. */
    uint64_t cluster; /* Hash of the cluster's name. */
    /* What the copy must have; then the log is read no further. NULL: the node does not run, and
     * all that it has is copied. */
    const struct cli_acked *need;
    /* Called between the shards and the meta group, and may add absent shards to the new directory
     * and its log, and raise `need`. May be NULL. */
    enum err (*before_meta)(void *arg, const char *to, struct log *log);
    /* Called with each counted command of the meta group, and may replace it. May be NULL. */
    enum err (*edit_meta)(void *arg, struct buf **command);
    void *arg;
    /* For a backup: zeroed memory for keeping credentials out of the copy. May be NULL. */
    struct cli_redact *redact;
};

/** What the logs of groups have to begin with, and what they have. */
struct cli_copy_group {
    uint64_t stored;         /* The files have everything up to this log index. */
    uint64_t snapshot, last; /* The copied log begins after `snapshot`, and ends with `last`. */
    uint64_t first;          /* Entries `first` to `last` are there without a gap. */
    uint64_t term;           /* Of entry `last`. */
};

/** Fill the empty directory `to`, with the immutable settings of the directory `like`.
 * ERR_UNAVAILABLE: begin anew, in a new directory; ERR_CORRUPT names a damaged file; ERR_NOT_FOUND,
 * ERR_IO, ERR_DISK_FULL, ERR_NO_MEMORY. */
MUST_CHECK enum err cli_copy_run(const struct cli_copy *copy, const char *like, const char *to);

/** Copy shards only: their files into `to`, and their records into the log of the stopped node in
 * `dir`, where they replace any of the same groups. Errors as above. */
MUST_CHECK enum err cli_copy_shards(const struct cli_copy *copy, const char *to, const char *dir);

/** Copy the folder of one shard into `to`, without its log. *ret_stored is its sealed index, if it
 * has a manifest. Errors as above. */
MUST_CHECK enum err cli_copy_folder(const struct cli_copy *copy, const char *to, uint32_t shard,
                                    uint64_t *ret_stored);

/* ---- The log: cli_copy_log.c ----------------------------------------------------------------- */

/** Open the log of `dir` for writing, or create it. The caller closes it. */
MUST_CHECK enum err cli_copy_log_open(const struct cli_copy *copy, const char *dir,
                                      struct log **ret_log);
/** Append entries to the meta group's log in `dir`, after its last one. For each, `list` has a u8
 * with its kind, and its body as a string. */
MUST_CHECK enum err cli_copy_log_append(const struct cli_copy *copy, const char *dir,
                                        struct site_log_end end, struct slice list);
/** Record that the directory has no replica of a group. */
MUST_CHECK enum err cli_copy_log_drop(struct log *log, uint32_t group);
/** Copy the records of the groups from `first` to `last`, whose `stored` is set. */
MUST_CHECK enum err cli_copy_log(const struct cli_copy *copy, struct cli_copy_group *groups,
                                 uint32_t first, uint32_t last, struct log *log);

#endif
