/*
 * store_sweep.h - finds the series that deletes and retention have left without rows.
 *
 *     a delete or a cutoff is applied: its series are suspects            (every replica)
 *          |
 *     store_sweep_begin(): a snapshot, for the next range of series       (the leader's worker)
 *     store_sweep_run():   which suspects have no row (scan_alive.h)      (pool, in steps)
 *     store_sweep_done()
 *          |
 *     store_sweep_command(): an ENTRY_RETIRE for those (retire_command.h)     (the leader's worker)
 *          |
 *     store_apply() retires them                                          (every replica)
 *
 * STATE      Nothing here is replicated or stored, since only the retire commands change a shard. A
 *            sweep may thus be interrupted at any point, and after store_open() all series are
 *            suspects.
 * WRITES     Writes continue meanwhile. A series that appears in a block after the snapshot is not
 *            retired.
 * RANGES     A range has up to 262,144 series, however large the shard is and however far apart
 *            their IDs are, so it may take several commands. It refers to series by their positions
 *            in the catalog, and starts over if a seal shifts those.
 * Thread     The worker's, except for store_sweep_run().
 */
#ifndef STORAGE_STORE_SWEEP_H
#define STORAGE_STORE_SWEEP_H

#include "storage/store.h"

struct sweep_job;

/** The log index up to which all series that lost their last row are retired. */
uint64_t store_sweep_index(const struct store *store);

/** Create a job for the next range. *ret_job is NULL if there are no suspects, if a job is running,
 * or if the command for the last range has not been applied yet. ERR_NO_MEMORY. */
MUST_CHECK enum err store_sweep_begin(struct store *store, struct sweep_job **ret_job);
/** Work for about `time_ns`, on any thread. ERR_TIMEOUT: call it again; ERR_CANCELED, ERR_CORRUPT,
 * ERR_IO, ERR_NO_MEMORY, ERR_NO_FILES. */
MUST_CHECK enum err store_sweep_run(struct sweep_job *job, uint64_t time_ns);
/** Keep what the job has found, and free it. If it `failed`, the next job has the same range. */
void store_sweep_done(struct store *store, struct sweep_job *job, bool failed);

/** Build the entry to propose next, which the caller owns, or NULL if there is none. It is offered
 * again until a retire command has taken effect. ERR_NO_MEMORY. */
MUST_CHECK enum err store_sweep_command(struct store *store, struct buf **ret_entry);

#endif
