/*
 * cli_backup.h - the copy of `millrace backup`, for the schedule.
 *
 * Thread   The main thread, once in a process.
 */
#ifndef CLIENT_CLI_OFFLINE_CLI_BACKUP_H
#define CLIENT_CLI_OFFLINE_CLI_BACKUP_H

#include "client/millrace.h"
#include "storage/base/attrs.h"
#include "storage/base/err.h"

/** Copy the whole site from a running node to the new directory `to`, without verifying the copy.
 * It fails before it uses the reserve of cli_reserve.h, and then leaves nothing. */
MUST_CHECK enum err cli_backup_copy(const char *from, const struct millrace_options *connect,
                                    const char *to);

#endif
