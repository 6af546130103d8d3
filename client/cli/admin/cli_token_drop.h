/*
 * cli_token_drop.h - `millrace token drop`: revokes one token of a client, and says which.
 *
 * That is the older one of two, unless only the newer one has expired. The request names its
 * position, so the message is true even if a token expires meanwhile.
 *
 * Thread   The main thread.
 */
#ifndef CLIENT_CLI_ADMIN_CLI_TOKEN_DROP_H
#define CLIENT_CLI_ADMIN_CLI_TOKEN_DROP_H

#include "client/millrace.h"

/** Reports the result to standard error, and returns an exit code. */
int cli_token_drop(struct millrace *m, const char *name);

#endif
