/*
 * cli_destination.h - checks that backup.to is a place where a backup will still be tomorrow.
 *
 * If a disk is not mounted, its path leads to the root disk. A backup there would look good, fill
 * that disk, and disappear under the next mount. So the directory is refused if
 *
 *    it does not exist, since the schedule never creates it;
 *    fstab has a file system for it that is not mounted;
 *    it is on the root disk, has none of this node's backups, and the last one was elsewhere;
 *    it is in memory while the node's data is not, or it is inside the data directory.
 *
 * Thread   One. It blocks on the disk.
 */
#ifndef CLIENT_CLI_OFFLINE_CLI_DESTINATION_H
#define CLIENT_CLI_OFFLINE_CLI_DESTINATION_H

#include <stdbool.h>

#include "storage/base/attrs.h"
#include "storage/base/err.h"

struct cli_destination {
    const char *to, *name; /* Borrowed: backup.to, and the node's directory in it. */
    const char *data_dir;  /* Borrowed. It has no symbolic links. */
    const char *fstab;     /* Borrowed: the path of that table, which need not exist. */
    bool was_mounted;      /* The last good backup in `to` was not on the root disk. */

    bool on_root_disk, on_data_disk; /* The results of a check. */
};

/** ERR_INVALID says what is wrong, and what to do. */
MUST_CHECK enum err cli_destination_check(struct cli_destination *destination);

#endif
