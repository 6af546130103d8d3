/*
 * cli_token_list.h - `millrace token list`: the dates of tokens.
 *
 * Tokens are printed as their pages arrive, since a site may have two million.
 *
 * Thread   The main thread.
 */
#ifndef CLIENT_CLI_ADMIN_CLI_TOKEN_LIST_H
#define CLIENT_CLI_ADMIN_CLI_TOKEN_LIST_H

#include <stdbool.h>

#include "client/millrace.h"

/** Print the tokens of the clients whose names match `pattern`, which has the wildcards of a shell,
 * or of all if it is NULL. Reports errors, and returns an exit code. */
int cli_token_list(struct millrace *m, const char *pattern, bool as_json);

#endif
