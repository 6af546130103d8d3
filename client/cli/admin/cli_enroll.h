/*
 * cli_enroll.h - `millrace role enroll`: a client and a token for each name in a file.
 *
 *     read all names --> check those that exist --> print all tokens --> register them in batches
 *
 * The site stores only hashes, so a token that was not printed would be lost. The output is
 * therefore complete, and synced if it is a file, before the site changes. After an interruption
 * it names exactly the clients that may have changed, and can be the input of the next run.
 *
 * A token that the file has is registered in place of a new one. The site may leave it out
 * (client/common/protocol/access_register.h), which fails the command but not the other clients.
 *
 * Thread   The main thread.
 */
#ifndef CLIENT_CLI_ADMIN_CLI_ENROLL_H
#define CLIENT_CLI_ADMIN_CLI_ENROLL_H

#include <stdio.h>

#include "client/common/protocol/access.h"
#include "client/millrace.h"

/* What happens if a client in the file has a token already. */
enum cli_enroll_existing { CLI_ENROLL_FAIL, CLI_ENROLL_SKIP, CLI_ENROLL_ADD, CLI_ENROLL_REPLACE };

/** Enroll the names in `path` ("-": standard input) with the roles, databases and limits of
 * `permissions`, and print their tokens to `out`. `has_lifetime` says that the operator has
 * chosen their lifetime, even if they never expire. Reports errors, and returns an exit code. */
int cli_enroll(struct millrace *m, const char *path, const struct access_order *permissions,
               enum cli_enroll_existing existing, bool has_lifetime, FILE *out);

#endif
