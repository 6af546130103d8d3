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

#include "client/common/protocol/access_list.h"
#include "client/millrace.h"

/** `client` is borrowed during the call, and `now_s` is the site's token time. */
typedef void (*cli_token_list_visit)(void *ctx, const struct access_list_tokens *client,
                                     uint32_t now_s);
/** Visit the tokens of each client. Errors as client_access(), perhaps after some visits. */
enum millrace_code cli_token_list_each(struct millrace *m, cli_token_list_visit visit, void *ctx);

/** Print the tokens of the clients whose names match `pattern`, which has the wildcards of a shell,
 * or of all if it is NULL. Reports errors, and returns an exit code. */
int cli_token_list(struct millrace *m, const char *pattern, bool as_json);

#endif
