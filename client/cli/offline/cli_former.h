/*
 * cli_former.h - the names that a site had before its splits, in the document site/former-names.
 *
 * A split gives all series new IDs. A program that is still running has the old ones, and only the
 * site's new name keeps it from writing values into other series. No later restore may therefore
 * return to such a name.
 *
 * BYTES    A u64 for each name, its key_hash().
 * Thread   The main thread.
 */
#ifndef CLIENT_CLI_OFFLINE_CLI_FORMER_H
#define CLIENT_CLI_OFFLINE_CLI_FORMER_H

#include "client/cli/offline/cli_copy.h"

/** Check that a backup may be restored under the name with this hash, and split if `splits`.
 * ERR_INVALID says why not; the errors of cli_state_load(). */
MUST_CHECK enum err cli_former_check(const char *backup, uint64_t cluster, bool splits);

/** Add a name to the document, with an entry at the end of the log in `dir`. That must be the only
 * replica of the meta group. The errors of cli_state_load() and of the log. */
MUST_CHECK enum err cli_former_add(const struct cli_copy *copy, const char *dir, uint64_t cluster);

#endif
