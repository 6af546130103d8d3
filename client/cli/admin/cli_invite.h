/*
 * cli_invite.h - the inviter's side of invitations, for the commands that make them.
 *
 *    cli_invite.c           these functions
 *    cli_invite_command.c   `millrace cluster invite`
 *    cli_invite_list.c      its option --list
 *
 * client/cli/site/cli_redeem.h has the joiner's side.
 *
 * Errors   A function that returns an exit code has printed the reason, under the name `command`.
 * Thread   The main thread.
 */
#ifndef CLIENT_CLI_ADMIN_CLI_INVITE_H
#define CLIENT_CLI_ADMIN_CLI_INVITE_H

#include "client/cli/common/cli.h"
#include "client/common/net/token.h"
#include "client/common/protocol/invitation_token.h"

/** Send a request with retries, and replace `ret_response` with its response. */
int cli_invite_send(const char *command, struct millrace *m,
                    const struct invitation_request *request, struct bytes *ret_response);

/** Parse "HOST[:PORT],..." into the addresses of `ret_hosts`. A missing port is 0. ERR_INVALID. */
MUST_CHECK enum err cli_invite_parse_hosts(const char *text, struct invitation_site *ret_hosts);

struct cli_invite_made {
    struct invitation_id id;
    struct invitation_site site;
    char token[INVITATION_TOKEN_TEXT_MAX + 1];
};

/** Create an invitation with a new secret. The addresses of `hosts` replace those of the nodes,
 * unless it is NULL or has none. */
int cli_invite_create(const char *command, struct millrace *m, const struct invitation *invitation,
                      const struct invitation_site *hosts, struct cli_invite_made *ret_made);

/** Print the token of a new invitation, and how to use it. */
void cli_invite_command_print(const char *command, const struct invitation *invitation,
                              const struct cli_invite_made *made, bool json);

/** Give the gateway on a node's machine the client gateway-ID, with this token in place of any
 * earlier one. */
int cli_invite_own_gateway(const char *command, struct millrace *m, uint64_t node,
                           const char *token);

/** Find out whether that client has this token. */
int cli_invite_check_gateway(const char *command, struct millrace *m, uint64_t node,
                             const char *token, bool *ret_is_valid);

/** Print the response to INVITATION_LIST. */
int cli_invite_list_print(struct slice response, bool json);

#endif
