/*
 * cli_site_commands.h - the commands that change what a site stores for all nodes.
 *
 * Each takes its own arguments, with its name as argv[0], and returns an exit code (cli.h).
 */
#ifndef CLIENT_CLI_SITE_CLI_SITE_COMMANDS_H
#define CLIENT_CLI_SITE_CLI_SITE_COMMANDS_H

int cli_acknowledge(int argc, char **argv);
int cli_config(int argc, char **argv);
int cli_monitor(int argc, char **argv);
int cli_webhook(int argc, char **argv);

#endif
