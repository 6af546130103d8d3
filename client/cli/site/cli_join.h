/*
 * cli_join.h - what `millrace join` does for invitations that need neither root nor a service.
 *
 * client/cli/setup/cli_join.c has the options, and chooses by the token's kind.
 *
 *    cli_join_client.c   a laptop or another client: writes its client file
 *    cli_join_uplink.h   a site that a center has invited: stores the uplink
 *
 * Each function checks before it writes, and can be repeated after it was killed at any step. It
 * returns an exit code.
 */
#ifndef CLIENT_CLI_SITE_CLI_JOIN_H
#define CLIENT_CLI_SITE_CLI_JOIN_H

#include "client/cli/site/cli_redeem.h"

/** `config` is the client file; NULL: the one that the other commands read. */
int cli_join_client(const struct invitation_token *token, const char *config, uint32_t timeout_ms);

#endif
