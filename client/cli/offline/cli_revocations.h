/*
 * cli_revocations.h - keeps `millrace restore` from reviving what was revoked after the backup.
 *
 *    the newest state at hand --> entries (cli_carry.h) --> the end of the new log
 *
 * The restored node applies these entries with the rest of its log. Replicas must have the same
 * log, so they are added only where the meta group has no other replica.
 *
 * Thread   The main thread.
 */
#ifndef CLIENT_CLI_OFFLINE_CLI_REVOCATIONS_H
#define CLIENT_CLI_OFFLINE_CLI_REVOCATIONS_H

#include "client/cli/offline/cli_copy.h"
#include "client/cli/offline/cli_part.h"

enum { CLI_REVOCATIONS_FROM_MAX = 32 }; /* The nodes of a site. */

/** All pointers are borrowed. */
struct cli_revocations {
    const struct cli_part *backup;              /* The one with the site's metadata. */
    const struct cli_copy *copy;                /* What was copied. */
    const char *to;                             /* DATA_DIR. */
    const char *from[CLI_REVOCATIONS_FROM_MAX]; /* Each --revocations-from. */
    size_t from_count;
    bool ignores;       /* --ignore-revocations */
    bool is_replicated; /* Other nodes get the same replica of the meta group. */
};

/** Check the directories of `from` before the copy, which may take hours. Errors as below. */
MUST_CHECK enum err cli_revocations_check(const struct cli_revocations *revocations);

/** Complete the finished copy in `dir`. Print the backup's date, what was carried forward, and the
 * admins to standard error. ERR_INVALID: a directory of `from` is of another site; the errors of
 * cli_part_open(), cli_state_load(), cli_carry.h and the log. */
MUST_CHECK enum err cli_revocations_apply(const struct cli_revocations *revocations,
                                          const char *dir);

#endif
