/*
 * cli_policies.h - keeps an export, which holds one retention policy, from omitting the others.
 *
 * A database name alone selects the default policy. That is refused if another policy could have
 * rows that the user expects: any policy, or with --table one that has the table. The policies in
 * which the site keeps rejected messages and refused logins have no such rows, and get a note.
 *
 * Thread   The main thread.
 */
#ifndef CLIENT_CLI_DATA_CLI_POLICIES_H
#define CLIENT_CLI_DATA_CLI_POLICIES_H

#include "client/millrace.h"
#include "storage/base/bytes.h"
#include "storage/base/err.h"

/** Set the first two members, and zero the others. */
struct cli_policies {
    const char *database; /* Borrowed: the name that the user gave. */
    const char *table;    /* Borrowed. NULL means all tables. */
    struct bytes choices; /* Owned: the values that --db may have instead. */
    bool omits;           /* One of them is not the default policy. */
};

/** Add a policy of the database, unless it lacks the table. */
void cli_policies_add(struct cli_policies *policies, struct slice name, bool is_default);

/** Add the policies that a site lists. A name such as "d/r" has no others. */
MUST_CHECK enum err cli_policies_fetch(struct cli_policies *policies, struct millrace *m,
                                       const struct millrace_query *options);

/** Refuse the export if it would omit a policy, and free `choices`. Returns an exit code. */
int cli_policies_end(struct cli_policies *policies);

#endif
