/*
 * cli_rewrite.h - `millrace rewrite`: change the tags, names or units of stored rows (README.md).
 *
 * Thread   The main thread.
 */
#ifndef CLIENT_CLI_REWRITE_CLI_REWRITE_H
#define CLIENT_CLI_REWRITE_CLI_REWRITE_H

/** Run the command, and return its exit code. */
int cli_rewrite(int argc, char **argv);

#endif
