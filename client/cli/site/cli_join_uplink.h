/*
 * cli_join_uplink.h - connects a managed site to the center that has invited it.
 *
 *    check the site --> save a new token in a file --> JOIN --> one entry: the secrets and the
 *    uplink --> remove the file --> wait until the center has accepted a gateway
 *
 * REPEATS  A repeat of JOIN needs the same token, and a stored secret cannot be read back. So the
 *          token waits in ~/.config/millrace until the uplink is stored. From then on, the document
 *          names the invitation, and a repeat only waits.
 * Errors   It returns an exit code, and has printed the reason.
 * Thread   The main thread.
 */
#ifndef CLIENT_CLI_SITE_CLI_JOIN_UPLINK_H
#define CLIENT_CLI_SITE_CLI_JOIN_UPLINK_H

#include "client/cli/site/cli_redeem.h"
#include "client/millrace.h"

struct cli_join_uplink_options {
    struct millrace_options connect; /* This site, and the database to send. */
    const char *name;                /* NULL: the center's cluster.id. */
    const char *proxy; /* An argument with its URL, which is overwritten; NULL: there is none. */
};

int cli_join_uplink(const struct invitation_token *token,
                    const struct cli_join_uplink_options *options, uint32_t timeout_ms);

#endif
