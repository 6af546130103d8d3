/*
 * cli_running.h - what `millrace init` and `millrace join` do at the admin socket of the machine's
 * running node.
 *
 * WAITS    A wait ends with an error once nothing has advanced for --timeout. It then names the
 *          node's own reason, failures of TLS, and the ports that cannot be reached. A wrong
 *          site.key or a lack of disk space ends it at once.
 * Errors   A function that returns an exit code has printed the reason.
 * Thread   The main thread of a step (cli_machine.h).
 */
#ifndef CLIENT_CLI_SETUP_CLI_RUNNING_H
#define CLIENT_CLI_SETUP_CLI_RUNNING_H

#include <jansson.h>

#include "client/cli/setup/cli_directory.h"

/** The node's status, which the caller owns. NULL: it does not respond. */
json_t *cli_running_status(const struct cli_machine *machine);
int cli_running_connect(const struct cli_machine *machine, struct millrace **ret_m);
/** The name of the site that people see. It is borrowed from the status. */
const char *cli_running_site_name(const json_t *status);

/** Whether the node is ready, or lacks only the shards of restored nodes that have yet to join. */
bool cli_running_serves(const json_t *status);
/** The number of restored nodes that have yet to join. */
size_t cli_running_count_awaited(const json_t *status);
/** Print a line that names them. There must be one. */
void cli_running_print_awaited(const json_t *status);

/** Wait until the node serves. The caller owns its status. */
int cli_running_wait_ready(const struct cli_machine *machine, json_t **ret_status);
/** Wait until the node has its replicas, and print which failures the site tolerates. While other
 * restored nodes have yet to join, only wait until it serves, and name them. */
int cli_running_wait_replicas(const struct cli_machine *machine, const struct member_file *member);

/** Give the node this address in the site map, unless it has it. */
int cli_running_move(const struct cli_machine *machine, const struct site_node *node);
/** Store site.name, unless one is stored. */
int cli_running_store_name(const struct cli_machine *machine, struct millrace *m, const char *name);

#endif
