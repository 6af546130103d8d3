/*
 * cli_files.h - the files that root writes beside the configuration.
 *
 *    member.yaml           root:millrace 0640           the node's ID, site and address
 *    tls/ca.crt            root 0644                    the site's CA, after the file's own ones
 *    client.conf           root 0600                    the admin socket, in ~root/.config/millrace
 *    gateway-site.yaml     root:millrace-gateway 0640   the gateway's addresses and token
 *    gateway-site.crt      root 0644                    the CA that the gateway trusts
 *
 * INVARIANT  What comes from a step or from the network is validated before it is written.
 * Thread     The main thread of root (cli_machine.h).
 */
#ifndef CLIENT_CLI_SETUP_CLI_FILES_H
#define CLIENT_CLI_SETUP_CLI_FILES_H

#include "client/cli/setup/cli_directory.h"
#include "client/cli/site/cli_redeem.h"
#include "client/common/net/token.h"

#define CLI_FILES_GATEWAY "gateway-site.yaml"

/** How a client reaches the site. */
struct cli_files_site {
    uint64_t id;
    char nodes[CLI_REDEEM_NODES_MAX]; /* "HOST:PORT,..." */
    char ca[JOIN_CA_MAX];             /* As PEM; empty if it is not known yet. */
};

/** Append the text of member.yaml. `is_on_flash` adds a write budget, unless one is set. */
MUST_CHECK enum err cli_files_format_member(const struct cli_machine_settings *settings,
                                            const struct member_file *member, bool is_on_flash,
                                            struct bytes *out);

/** Put the site's CA first in tls/ca.crt, in place of any that an earlier call has put there. Once
 * there is a member.yaml, drop the package's CA too. All else stays. */
MUST_CHECK enum err cli_files_write_ca(const struct cli_machine *machine,
                                       const struct cli_files_site *site);
/** Write the client file, unless there is one of another origin, which it says if `explains`. */
MUST_CHECK enum err cli_files_write_client(const struct cli_machine *machine, bool explains);

/** What the first line of a gateway's file says, and its token. */
struct cli_files_gateway {
    uint64_t site;   /* 0: there is no such file. */
    char origin[32]; /* "node ID" or "invitation ID". */
    char token[TOKEN_SIZE + 1];
};

/** Read the file `name`. One that these functions have not written counts as missing. */
MUST_CHECK enum err cli_files_read_gateway(const struct cli_machine *machine, const char *name,
                                           struct cli_files_gateway *ret_gateway);
/** Write the file `name`, and the CA. If `site` is NULL, the file only keeps the token. */
MUST_CHECK enum err cli_files_write_gateway(const struct cli_machine *machine, const char *name,
                                            const struct cli_files_gateway *gateway,
                                            const struct cli_files_site *site);

#endif
