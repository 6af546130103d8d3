/*
 * cli_suspects.h - what the thief of a node may have added besides nodes and admins: other clients,
 * and destinations to which the site connects. `millrace cluster revoke` lists them.
 *
 * Nothing records who has added what, so the lists are complete.
 *
 * Thread   The main thread.
 */
#ifndef CLIENT_CLI_ADMIN_CLI_SUSPECTS_H
#define CLIENT_CLI_ADMIN_CLI_SUSPECTS_H

#include <jansson.h>

#include "client/cli/common/cli.h"

/** Get an object with the arrays "clients", "webhooks" and "settings", which the caller owns.
 * Returns an exit code, after printing the reason for a failure. */
int cli_suspects_list(struct millrace *m, json_t **ret_lists);
/** Print a line for each of those arrays that is not empty. A long one is cut, and says so. */
void cli_suspects_print(const json_t *lists);

#endif
