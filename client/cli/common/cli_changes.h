/*
 * cli_changes.h - whether `millrace init` or `millrace join` has changed anything.
 *
 * Provisioning tools repeat these commands, and need to know which run had an effect. So whatever
 * changes a file, a service or the site notes that here, also in a child process.
 *
 * Thread   The main thread. The count is shared with the children, of which one runs at a time.
 */
#ifndef CLIENT_CLI_COMMON_CLI_CHANGES_H
#define CLIENT_CLI_COMMON_CLI_CHANGES_H

#include <stdint.h>

/** Begin to count, before the first child is started. Returns an exit code. */
int cli_changes_begin(const char *command);
/** Count a change. Before cli_changes_begin(), it does nothing. */
void cli_changes_note(void);
uint32_t cli_changes_count(void);
/** If a command has succeeded without a change, say so in its last line. Returns `code`. */
int cli_changes_end(int code);

#endif
