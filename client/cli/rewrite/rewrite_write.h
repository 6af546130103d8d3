/*
 * rewrite_write.h - writes the new values of a page, but never over one that it has not seen.
 *
 * Each block is guarded (storage/store_guard.h): its shard stores it only if none of its rows has
 * been written since rewrite_write_begin(). Otherwise the targets are looked up again, the values
 * whose targets have changed are left out, and the rest is sent in smaller blocks.
 *
 * INVARIANTS  The rows of one shard are stored in the order of the page.
 * Thread      The job's.
 */
#ifndef CLIENT_CLI_REWRITE_REWRITE_WRITE_H
#define CLIENT_CLI_REWRITE_REWRITE_WRITE_H

#include "client/cli/rewrite/rewrite_page.h"

/** Note the log index of a shard, before the reads that decide what is written there. */
MUST_CHECK enum err rewrite_write_begin(struct rewrite_job *job, uint32_t shard);
/** The same for all shards in which a page has targets. */
MUST_CHECK enum err rewrite_write_begin_page(struct rewrite_job *job,
                                             const struct rewrite_page *page);

/** Write the cells with REWRITE_WRITE, and wait until they are stored. Rows that retention has
 * reached are skipped. Errors: ERR_BUSY if a row is overwritten again and again; the shard's. */
MUST_CHECK enum err rewrite_write(struct rewrite_page *page, struct rewrite_job *job);

/** Send an entry to its shard, and wait for the result. `ret_is_stored` is false for one that the
 * shard has skipped. */
MUST_CHECK enum err rewrite_write_entry(struct rewrite_job *job, uint32_t shard, struct buf *entry,
                                        bool *ret_is_stored);

#endif
