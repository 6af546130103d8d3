/*
 * cli_offline.h - the commands that read a node's files directly.
 *
 * Each takes its own arguments, with its name as argv[0], and returns an exit code (cli.h).
 */
#ifndef CLIENT_CLI_OFFLINE_CLI_OFFLINE_H
#define CLIENT_CLI_OFFLINE_CLI_OFFLINE_H

int cli_segment(int argc, char **argv);
int cli_fsck(int argc, char **argv);
int cli_backup(int argc, char **argv);
int cli_restore(int argc, char **argv);
/** `millrace export`, which reads a site, or a backup. */
int cli_reader_export(int argc, char **argv);

#endif
