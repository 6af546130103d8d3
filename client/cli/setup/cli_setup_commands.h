/*
 * cli_setup_commands.h - the commands that make this machine a part of a site.
 *
 * Each takes its own arguments, with its name as argv[0], and returns an exit code (cli.h).
 */
#ifndef CLIENT_CLI_SETUP_CLI_SETUP_COMMANDS_H
#define CLIENT_CLI_SETUP_CLI_SETUP_COMMANDS_H

int cli_init(int argc, char **argv);
int cli_join(int argc, char **argv);

#endif
