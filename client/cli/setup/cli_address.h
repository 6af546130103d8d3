/*
 * cli_address.h - `millrace join --host` and `--peer` on a machine that is already a member.
 *
 * The nodes find each other and update the site map by themselves, so these commands need no
 * quorum. If all addresses have changed, the first machines of a site cannot have one yet.
 *
 * Errors   A function that returns an exit code has printed the reason.
 * Thread   The main thread of root (cli_machine.h).
 */
#ifndef CLIENT_CLI_SETUP_CLI_ADDRESS_H
#define CLIENT_CLI_SETUP_CLI_ADDRESS_H

#include "client/cli/setup/cli_machine.h"

/** Check the value of --peer. Here and below, it is NULL if the option was not given. */
int cli_address_check_peers(const char *peers);
/** Leave those addresses in the data directory, unless the node runs and reaches all its peers. */
int cli_address_save_peers(const struct cli_machine *machine, const char *peers);

/** After either option, wait for the node to find its site. If it lacks too many peers, say what to
 * run on those. That fails without --peer, and otherwise sets `*ret_is_waiting`. */
int cli_address_wait(const struct cli_machine *machine, const char *peers, bool *ret_is_waiting);

#endif
