/*
 * cli_redeem.h - the joiner's side of an invitation: reads its token, and sends JOIN.
 *
 *    for each address: verify the node (ca_pin.h) --> HELLO --> JOIN --> the decoded response
 *
 * INVARIANT  The secret goes only to a node that has proved that it belongs to the token's site.
 * RETRIES    Once a node of the site has responded, passing errors are retried until the timeout.
 *            If none can be reached, each address is tried once.
 * Thread     The main thread. Nothing here writes a file.
 */
#ifndef CLIENT_CLI_SITE_CLI_REDEEM_H
#define CLIENT_CLI_SITE_CLI_REDEEM_H

#include "client/common/net/connect_limits.h"
#include "client/common/net/identity.h"
#include "client/common/net/proxy.h"
#include "client/common/protocol/join_wire.h"

enum {
    CLI_REDEEM_TIMEOUT_MS = 30000,
    /* For each step of an attempt: a round trip, after TCP has repeated a packet. */
    CLI_REDEEM_STEP_MS = (CONNECT_LIMIT_RETRY_TRIPS + 1) * CONNECT_LIMIT_TRIP_MS,
    CLI_REDEEM_NODES_MAX = INVITATION_ADDRESSES_MAX * (SITE_HOST_MAX + sizeof "[]:65535,"),
};

/** Parse the token in an argument, and overwrite the argument, which other users can see. With "-"
 * or NULL, read standard input, after a prompt if it is a terminal. The errors of
 * invitation_token_parse(). */
MUST_CHECK enum err cli_redeem_read_token(char *argument, struct invitation_token *ret_token);

/** The ID that `cluster invite --list` shows. */
struct invitation_id cli_redeem_id(const struct invitation_token *token);
/** Format the token's addresses as "HOST:PORT,...". */
void cli_redeem_format_nodes(const struct invitation_token *token,
                             char ret_nodes[CLI_REDEEM_NODES_MAX]);

/** It takes about 50 KiB, and holds the site's key, so its owner erases it. */
struct cli_redeemed {
    struct join_response response;
    struct identity node;           /* The node that has responded. */
    char local_host[SITE_HOST_MAX]; /* This machine's IP address on that connection. */
};

/**
 * Use an invitation. The caller sets `token` in the request, and for a node also `key` and `node`.
 * An empty host stands for the local address of the connection.
 *
 * Errors  ERR_TIMEOUT: a use may have been spent, so keep the token and the key for a repeat;
 *         ERR_IO: no node could be reached. After any other error, the site has refused the
 *         request, or was not the token's.
 */
MUST_CHECK enum err cli_redeem(const struct invitation_token *token,
                               const struct join_request *request, uint32_t timeout_ms,
                               struct cli_redeemed *ret_redeemed);
/** The same through a proxy, unless that is NULL. */
MUST_CHECK enum err cli_redeem_through(const struct proxy *proxy,
                                       const struct invitation_token *token,
                                       const struct join_request *request, uint32_t timeout_ms,
                                       struct cli_redeemed *ret_redeemed);

#endif
