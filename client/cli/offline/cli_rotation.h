/*
 * cli_rotation.h - the directory in which one node keeps its scheduled backups.
 *
 *    TO/plant-7-3f2a9c1e-node1/00000011-2026-12-29T020000Z/        a regular backup
 *                              00000012-2026-12-29T143012Z-extra/  kept until the next one
 *                              latest -> 00000012-...              if the file system has links
 *                              .new, .new.partial, .old            work in progress
 *
 * ORDER     A backup's number is one more than that of the newest one. The time in its name
 *           is only for people, so no clock decides what is removed.
 * OWN       A backup counts as the schedule's only if its file `schedule` has its own name and that
 *           of the directory. So a copy, a renamed backup and anything else is never removed.
 * CRASHES   A backup gets its name after it is verified, and loses it before it is removed. Both
 *           renames are synced, so a name always stands for a complete backup.
 * Thread    One process at a time for each directory. Everything blocks on the disk.
 */
#ifndef CLIENT_CLI_OFFLINE_CLI_ROTATION_H
#define CLIENT_CLI_OFFLINE_CLI_ROTATION_H

#include <stdbool.h>
#include <stdint.h>

#include "client/common/protocol/backup_wire.h"
#include "storage/base/attrs.h"
#include "storage/base/err.h"

enum { CLI_ROTATION_NAME_SIZE = 64 };

struct cli_rotation {
    char dir[BACKUP_PATH_MAX - CLI_ROTATION_NAME_SIZE];
    char work[BACKUP_PATH_MAX];   /* Where the caller makes the new backup. It does not exist. */
    char newest[BACKUP_PATH_MAX]; /* After cli_rotation_commit(), the path of that backup. */
};

/** Create the directory `name` in `to` if it is missing, and remove what an interrupted run has
 * left there. `to` itself is never created. ERR_INVALID, ERR_IO. */
MUST_CHECK enum err cli_rotation_begin(const char *to, const char *name,
                                       struct cli_rotation *ret_rotation);

/** Give the verified backup in `work` its name. ERR_LIMIT, ERR_IO, ERR_DISK_FULL. */
MUST_CHECK enum err cli_rotation_commit(struct cli_rotation *rotation, int64_t time_s,
                                        bool is_extra);
/** Remove `work` instead. */
void cli_rotation_abort(const struct cli_rotation *rotation);

/** After a commit, remove all but the newest `keep` regular backups, and all extra ones but the
 * newest backup. One that is being read stays until the next time. ERR_IO, ERR_NO_MEMORY. */
MUST_CHECK enum err cli_rotation_prune(const struct cli_rotation *rotation, uint32_t keep);

#endif
