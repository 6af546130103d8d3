/*
 * cli_data.h - the commands that write, query and delete rows.
 *
 * Each takes its own arguments, with its name as argv[0], and returns an exit code (cli.h).
 */
#ifndef CLIENT_CLI_DATA_CLI_DATA_H
#define CLIENT_CLI_DATA_CLI_DATA_H

int cli_write(int argc, char **argv);
int cli_import(int argc, char **argv);
int cli_collect(int argc, char **argv);
int cli_query(int argc, char **argv);
int cli_tail(int argc, char **argv);
int cli_delete(int argc, char **argv);

#endif
