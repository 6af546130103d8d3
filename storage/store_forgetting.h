/*
 * store_forgetting.h - removes retired series from the catalog, once nothing names them.
 *
 *     store_forgetting_begin():   the retired series, segments and head      (the leader's worker)
 *     store_forgetting_run():     which of them are absent, and worth it     (pool, in steps)
 *     store_forgetting_done()
 *          |
 *     store_forgetting_command(): an entry for those (forget_command.h)      (the leader's worker)
 *          |
 *     store_forgetting_prepare(): counts them by table                       (every replica, steps)
 *     store_apply():              the catalog forgets them
 *     the next seal:              rewrites their runs without them
 *
 * storage/catalog/README.md explains why this is safe.
 *
 * STATE      The search is neither replicated nor stored, and may be interrupted at any point.
 * WRITES     Writes continue during the search, and a series that appears in a block is spared.
 *            Until the command is applied, the leader admits no new keys and no retired series.
 * MEMORY     Two bits for each series of the catalog, and 4 bytes for each table.
 * Thread     The worker's, except for store_forgetting_run().
 */
#ifndef STORAGE_STORE_FORGETTING_H
#define STORAGE_STORE_FORGETTING_H

#include "storage/store.h"

struct forgetting_job;

/** How many retired series the catalog has not forgotten. */
uint32_t store_forgetting_backlog(const struct store *store);
/** How many of them the last search would have chosen, if no segment still had their rows. */
uint32_t store_forgetting_unerased(const struct store *store);
/** Whether series are forgotten, but still in the files that the manifest lists. */
bool store_forgetting_is_pending(const struct store *store);
/** How many series all stores of this process have forgotten since it started. Any thread. */
uint64_t store_forgetting_total(void);

/** Create a job. *ret_job is NULL if nothing has changed since the last one, or if its result is
 * not sealed yet. ERR_NO_MEMORY. */
MUST_CHECK enum err store_forgetting_begin(struct store *store, struct forgetting_job **ret_job);
/** Work for about `time_ns`, on any thread. ERR_TIMEOUT: call it again; ERR_CANCELED, ERR_CORRUPT,
 * ERR_IO, ERR_NO_MEMORY, ERR_NO_FILES. */
MUST_CHECK enum err store_forgetting_run(struct forgetting_job *job, uint64_t time_ns);
/** Keep what the job has found, unless it `failed`, and free it. */
void store_forgetting_done(struct store *store, struct forgetting_job *job, bool failed);

/** Build the entry to propose, which the caller owns, or NULL if there is none. If it is not
 * proposed, call store_forgetting_cancel(). ERR_NO_MEMORY. */
MUST_CHECK enum err store_forgetting_command(struct store *store, struct buf **ret_entry);
/** Discard the search and its command, so that the next one starts anew. */
void store_forgetting_cancel(struct store *store);

/**
 * Prepare for the entry that is applied next, which may be of any kind, or NULL. This has no
 * visible effect, and store_apply() performs any steps that remain.
 *
 * left_ns  about how long this may take; the time that it took is subtracted
 * Errors   ERR_TIMEOUT: there is more to do; ERR_CORRUPT: the catalog needs a repair; ERR_NO_MEMORY
 */
MUST_CHECK enum err store_forgetting_prepare(struct store *store, const struct buf *entry,
                                             uint64_t *left_ns);

/* ---- For store_apply() ----------------------------------------------------------------------- */

/** The series of this block must not be forgotten. */
void store_forgetting_spare(struct store *store, const struct block_view *view);
/** Apply an ENTRY_FORGET_SERIES. ERR_NO_MEMORY, ERR_CORRUPT. */
MUST_CHECK enum err store_forgetting_apply(struct store *store, uint64_t index,
                                           const struct buf *entry,
                                           enum store_outcome *ret_outcome);

#endif
