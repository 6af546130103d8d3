/*
 * cli_uses.h - what becomes of each option of `millrace init` and `millrace join`.
 *
 * These commands do different things, depending on the token and on what they find on the machine.
 * An option that one path does not read would be ignored, and the command would report a success
 * that it has not had. So each command has a second table, with a row for every option.
 *
 * INVARIANT  An option without a row stops every run of its command, whether or not it is given.
 * Thread     The main thread, after cli_option_parse().
 */
#ifndef CLIENT_CLI_SETUP_CLI_USES_H
#define CLIENT_CLI_SETUP_CLI_USES_H

#include "client/cli/common/cli_option.h"

struct cli_use {
    const char *option; /* NULL ends the table. */
    unsigned paths;     /* A bit for each of the command's paths that applies the option. */
    /* For the other paths: returns CLI_OK if what the option requests is already the case, and
     * otherwise an exit code, after a message. NULL: the option is a usage error there. */
    int (*verify)(const void *ctx);
};

struct cli_uses {
    const char *command;
    const struct cli_option *options; /* Borrowed, like the rows. */
    const struct cli_use *rows;
};

/** Check each given option that `path` does not apply. `what` names the path in a message. Returns
 * an exit code. */
int cli_uses_check(const struct cli_uses *uses, unsigned path, const char *what, const void *ctx);

#endif
