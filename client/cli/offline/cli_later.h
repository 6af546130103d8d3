/*
 * cli_later.h - finds the newest state of a site that is at hand for a restore.
 *
 * It may be a newer backup, or the data directory of a node, which may have been set aside or may
 * even be running. Two states are compared by their logs, never by a clock.
 *
 * TRUST    A directory that was not named counts only if root, this user, or the owner of the
 *          backup or of the new data directory owns it, since anyone may put one beside a backup in
 *          a shared folder. The last of these gets the restored files anyway.
 * Thread   The main thread.
 */
#ifndef CLIENT_CLI_OFFLINE_CLI_LATER_H
#define CLIENT_CLI_OFFLINE_CLI_LATER_H

#include <limits.h>

#include "client/cli/offline/cli_part.h"
#include "client/cli/offline/cli_state.h"

/** Set the first three members, and zero the others. `state` needs cli_state_fini(). */
struct cli_later {
    const struct cli_part *part;    /* Borrowed: the backup, and its state. */
    const struct cli_state *backup; /* Borrowed. */
    const char *to;                 /* Borrowed: the new data directory, which need not exist. */
    char dir[PATH_MAX];             /* Where the newest state is; empty: it is the backup's. */
    struct cli_state state;
};

/** Consider a directory that the operator has named. ERR_INVALID: it is of another site; the errors
 * of cli_part_open() and cli_state_load(). */
MUST_CHECK enum err cli_later_take(struct cli_later *later, const char *dir);
/** Consider the directories beside `path`, which need not exist, and those that a node has set
 * aside in them. One of this site that cannot be read is skipped, with a warning. */
void cli_later_search(struct cli_later *later, const char *path);

#endif
