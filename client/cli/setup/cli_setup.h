/*
 * cli_setup.h - the sequence that `millrace init` and `millrace join` share on a node's machine.
 *
 *    survey --> checks --> keys --> member.yaml --> start --> CA and gateway --> wait
 *               '-- the command's own --'  '--------- cli_setup_activate() ---------'
 *
 * Until the keys are in place, the node is what it was. From then on, any repeat of the command
 * finds them, and completes the rest. Neither command deletes rows, or gives back what an admin has
 * revoked. A repeat that finds nothing to do writes no file, and restarts no service.
 *
 * Errors   A function that returns an exit code has printed the reason.
 * Thread   The main thread of root (cli_machine.h).
 */
#ifndef CLIENT_CLI_SETUP_CLI_SETUP_H
#define CLIENT_CLI_SETUP_CLI_SETUP_H

#include "client/cli/setup/cli_clone.h"
#include "client/cli/setup/cli_files.h"

struct cli_setup {
    struct cli_machine machine;
    struct cli_directory directory; /* As the command has found it. */
    struct cli_clone clone;         /* Likewise; zeroed unless it has a member. */
    struct member_file member;      /* What the node is to be. */
    struct cli_files_site site;     /* Its CA may be known before the node runs. */
    const char *peers;              /* Borrowed: the value of --peer, or NULL. */
    bool has_new_keys;              /* keys/ has changed, so a running node must restart. */
    bool may_have_moved;            /* It is a member, for which `join` got no token. */
    bool is_serving;                /* cli_setup_activate() has seen the node serve. */
};

/** Open the machine, and survey its data directory. */
int cli_setup_open(struct cli_setup *setup, const char *command,
                   const struct cli_machine_options *options);
/** The last checks before a node gets new keys. */
int cli_setup_check(const struct cli_setup *setup, bool sets_aside);
/** Stop the node, and keep it from starting until cli_setup_activate(). */
int cli_setup_disable(const struct cli_setup *setup);
/** Take the member from the directory, with the address of --host. Refuse a disk from another
 * machine, unless it `may_have_moved`. */
int cli_setup_resume(struct cli_setup *setup, bool may_have_moved);
/** Write the files, start the services, and wait until the node serves. With --no-start, do that
 * as far as possible, and say what is left. */
int cli_setup_activate(struct cli_setup *setup);

/* ---- The kinds of `millrace join` that set up a machine -------------------------------------- */

/** For a node, an arbiter or a replacement. Without a token, write a member's files again. */
int cli_join_node(const struct invitation_token *token, const struct cli_machine_options *options,
                  const char *peers);
/** Whether this machine has a member's file or its keys. It needs no privileges. */
bool cli_join_node_is_member(const struct cli_machine_options *options);
int cli_join_gateway(const struct invitation_token *token,
                     const struct cli_machine_options *options);

#endif
