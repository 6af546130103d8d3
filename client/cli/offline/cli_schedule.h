/*
 * cli_schedule.h - `millrace backup --scheduled`: takes this node's backup if the site says that
 * one is due. A timer or cron runs it every minute.
 *
 *    poll --> check backup.to --> copy --> verify --> name it --> prune --> report
 *
 * PRIVILEGES  A remote admin chooses backup.to, and the node's user controls the data directory and
 *             the socket. So root becomes the owner of the data directory before it uses either.
 * LOCK        A run holds a lock on the data directory itself, which the node does not lock. A
 *             second run ends at once, or waits if it is forced.
 * Thread      The main thread, once in a process.
 */
#ifndef CLIENT_CLI_OFFLINE_CLI_SCHEDULE_H
#define CLIENT_CLI_OFFLINE_CLI_SCHEDULE_H

#include <stdbool.h>

/** Run once. `socket` may be NULL for the node's usual admin socket. Prints nothing if no backup is
 * due. Returns an exit code. */
int cli_schedule_run(const char *data_dir, const char *socket, bool is_forced);

#endif
