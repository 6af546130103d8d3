/*
 * cli_former.h - what a restored site must know about the site that it comes from.
 *
 * site/unconfirmed    That site may still run (client/common/protocol/restore_record.h).
 * site/client-ids     Brokers know that site by its name. A backup without this document has only
 *                     the name's hash, so the name is searched for in the texts that are at hand.
 * site/former-names   A split gives all series new IDs. A program that is still running has the old
 *                     ones, and only the site's new name keeps it from writing values into other
 *                     series. No later restore may therefore return to such a name. The document
 *                     has a u64 for each, its key_hash().
 *
 * Thread   The main thread.
 */
#ifndef CLIENT_CLI_OFFLINE_CLI_FORMER_H
#define CLIENT_CLI_OFFLINE_CLI_FORMER_H

#include "client/cli/offline/cli_copy.h"
#include "client/cli/offline/cli_part.h"

/** All pointers are borrowed. */
struct cli_former {
    const struct cli_part *backup; /* The one with the site's metadata. */
    const struct cli_copy *copy;   /* What was copied. */
    const char *name;              /* The new site's cluster.id. */
    bool splits;
    bool is_replicated; /* Other nodes get a replica of the meta group too. */
};

/** Check that a backup may be restored under the name with this hash, and split if `splits`.
 * ERR_INVALID says why not; the errors of cli_state_load(). */
MUST_CHECK enum err cli_former_check(const char *backup, uint64_t cluster, bool splits);

/** Add the documents, with entries at the end of the meta group's log in `dir`. The errors of
 * cli_state_load(), documents_check() and the log. */
MUST_CHECK enum err cli_former_add(const struct cli_former *former, const char *dir);

#endif
