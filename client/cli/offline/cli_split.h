/*
 * cli_split.h - `millrace restore --split`: fills a data directory with more shards than its backup
 * has (docs/adr/backup.md).
 *
 *     backup --links--> parents/shard-S --its log--> sealed --storage/split--> shard-N, ...
 *     backup --> the meta group, with the new number of shards (cli_split_meta.h)
 *
 * INVARIANTS  The backup is only read. The directory has one number of shards throughout, in its
 *             folders, its log, its fixed settings and each of its site maps. A new shard's log
 *             begins after the last index of its parent, in no lower term.
 * Memory      The unsealed entries of the backup's log, one seal, and what split_run() takes on
 *             each thread.
 * Thread      The main thread. It seals the old shards, and then splits one on each core.
 */
#ifndef CLIENT_CLI_OFFLINE_CLI_SPLIT_H
#define CLIENT_CLI_OFFLINE_CLI_SPLIT_H

#include "client/cli/offline/cli_copy.h"

/** As cli_copy_run(), but into `shards` shards, a multiple of the present number. Afterward, `copy`
 * has the new number of groups, and no source for any shard. The errors of cli_copy_run() and
 * split_run(). */
MUST_CHECK enum err cli_split_run(struct cli_copy *copy, uint32_t shards, const char *like,
                                  const char *to);

#endif
