/*
 * cli_export.h - `millrace export`, and what it needs of a backup.
 *
 * This folder must not depend on the storage engine, so the caller passes in the functions that
 * read a backup. They return the same results as the client library does for a site.
 *
 * Thread   The main thread, once in a process.
 */
#ifndef CLIENT_CLI_DATA_CLI_EXPORT_H
#define CLIENT_CLI_DATA_CLI_EXPORT_H

#include "client/millrace.h"
#include "storage/base/err.h"

struct cli_policies;
struct cli_reader;

struct cli_export_backups {
    /* Open one database or retention policy of a backup. Both texts are borrowed until close(). */
    enum err (*open)(const char *dir, const char *database, struct cli_reader **ret_reader);
    void (*close)(struct cli_reader *reader);
    /* Like cli_policies_fetch(). */
    void (*policies)(struct cli_reader *reader, struct cli_policies *policies);
    /* Like millrace_query(), for a list or an aggregate. */
    enum err (*query)(struct cli_reader *reader, const struct millrace_query *query,
                      struct millrace_result **ret_result);
    /* Like millrace_scan(). */
    enum err (*scan)(struct cli_reader *reader, const struct millrace_query *query,
                     millrace_part_cb on_part, void *ctx);
};

/** Run the command, whose name is argv[0]. Returns an exit code. */
int cli_export_run(int argc, char **argv, const struct cli_export_backups *backups);

#endif
