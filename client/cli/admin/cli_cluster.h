/*
 * cli_cluster.h - what the verbs of `millrace cluster` share.
 *
 *    cli_cluster.c          the help text, the choice of the verb, finalize and confirm-clock
 *    cli_ca.c               revoke
 *    cli_cluster_change.c   add, remove and set
 *    cli_cluster_check.c    check
 *    cli_cluster_nodes.c    nodes
 *    cli_cluster_wait.c     wait
 *    cli_invite_command.c   invite
 *
 * Each verb parses its own options, so that one like --dry-run is never silently ignored. It takes
 * all arguments of the command, and returns an exit code. A `site` is the member "site" of a node's
 * status (docs/operate/monitoring.md).
 */
#ifndef CLIENT_CLI_ADMIN_CLI_CLUSTER_H
#define CLIENT_CLI_ADMIN_CLI_CLUSTER_H

#include "client/cli/admin/cli_json.h"
#include "client/cli/common/cli.h"
#include "client/common/protocol/site_change.h"

/** The options that all verbs have. */
struct cli_cluster_common {
    struct millrace_options connect;
    bool json;
};

/* clang-format off */
#define CLI_CLUSTER_OPTIONS(common) \
    CLI_SITE_OPTIONS(&(common)->connect, "this command applies to the whole site"), \
    {"json", .flag = &(common)->json}
/* clang-format on */

enum { CLI_CLUSTER_TIMEOUT_MS = 5000 };

/** Parse the options, and leave the operands after the verb: at most `operands_max`. Returns an
 * exit code. */
int cli_cluster_parse(const struct cli_option *options, int operands_max, int *argc, char ***argv);

int cli_cluster_change_add(int argc, char **argv);
int cli_cluster_change_remove(int argc, char **argv);
int cli_cluster_change_set(int argc, char **argv);
/** Send a change, or print why that failed. Returns an exit code. */
int cli_cluster_change_send(const char *command, const struct millrace_options *connect,
                            const struct site_change *change, struct site_outcome *ret_outcome);

/** Check with all nodes whether one may go down now, and print the result. Returns an exit code. */
int cli_cluster_check(struct millrace *m, bool json);
/** Evaluate the result of millrace_status() for all nodes: {"ok": ..., "reasons": [text, ...],
 * "nodes": [...]}. The caller owns it. */
json_t *cli_cluster_check_site(const json_t *site);

/** Print the members, shards and moves. Returns an exit code. */
int cli_cluster_nodes(struct millrace *m, bool json);
/** Get the `site` from any node, or print why there is none. The caller owns it. Returns an exit
 * code. */
int cli_cluster_nodes_fetch(const char *command, struct millrace *m, json_t **ret_site);
/** Warn if the last of `added` more data nodes would not relieve the fullest one. `site` may be
 * NULL. */
void cli_cluster_nodes_warn_of_capacity(const char *command, const json_t *site, uint32_t added);
/** Print a table of moves. Returns false if memory was short. */
MUST_CHECK bool cli_cluster_nodes_print_moves(const json_t *moves);

int cli_invite_command(int argc, char **argv);

int cli_ca_revoke(int argc, char **argv);

int cli_cluster_wait(int argc, char **argv);
/** Wait until the site is settled and its nodes are ready. If the node of `connect` `may_leave`,
 * the other members are tried too. The caller owns the final `site`. Returns an exit code. */
int cli_cluster_wait_settled(const char *command, const struct millrace_options *connect,
                             int64_t timeout_ns, bool may_leave, json_t **ret_site);

#endif
