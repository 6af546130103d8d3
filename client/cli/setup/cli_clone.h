/*
 * cli_clone.h - keeps `millrace init` and `millrace join` from taking a copy of a member's disk for
 * that member.
 *
 *    the original responds           it is a copy: only --set-aside is accepted
 *    the hardware is another         it is a copy, or it has moved: `join` without a token says so
 *    a token that it has not used    the token's addresses must lead to this node or to its peers
 *
 * Errors   A function that returns an exit code has printed the reason.
 * Thread   The main thread of root (cli_machine.h).
 */
#ifndef CLIENT_CLI_SETUP_CLI_CLONE_H
#define CLIENT_CLI_SETUP_CLI_CLONE_H

#include "client/cli/setup/cli_directory.h"
#include "client/common/net/hardware.h"
#include "client/common/protocol/invitation_token.h"

struct cli_clone {
    enum hardware_match hardware;
    bool finds_original; /* Another process has the node's key, at the member's address. */
};

/** Examine a directory that has a member. It changes nothing. */
int cli_clone_survey(const struct cli_machine *machine, const struct cli_directory *directory,
                     struct cli_clone *ret_clone);

static inline bool cli_clone_is_suspected(const struct cli_clone *clone)
{
    return clone->finds_original || clone->hardware == HARDWARE_DIFFERENT;
}

/** Refuse to continue as the member, unless this can only be that member, or `may_have_moved`. */
int cli_clone_check(const struct cli_machine *machine, const struct cli_directory *directory,
                    const struct cli_clone *clone, bool may_have_moved);
/** Refuse a member's token unless its site responds, and has no other node with the same key. */
int cli_clone_check_token(const struct cli_machine *machine, const struct cli_directory *directory,
                          const struct invitation_token *token);
/** Record that the directory belongs to this machine, unless it says so. */
int cli_clone_record(const struct cli_machine *machine);

#endif
