/*
 * store_marks.h - a store's marks: what their owners have not read yet, and the cuts for them.
 *
 *     log index ->   # # # # | # # | # #          blocks of the head, or segments of a window
 *                          since   upto
 *
 * CUTS      A reader of changes gets each segment whole that has rows after its `since`. So that it
 *           rarely gets a row twice, seals and compactions keep the rows on either side of a *cut*
 *           apart. The cuts of a database are the indexes in its marks, and those of its recent
 *           readers. Only the leader knows the readers, so it lists the cuts in each seal order.
 *           Cuts only save bytes: ignoring any of them is always safe.
 * BOUNDS    A seal has at most SEAL_CUTS_PER_DATABASE cuts in a database. A compaction plan heeds
 *           STORE_CUTS_MAX, and a cut that has moved on leaves no trace.
 * LOSSES    Retention does not wait for marks. Replicas merge segments at different times, so the
 *           leader finds out which unread rows a cutoff removes, and lists that in the order too.
 *
 * Thread    The worker that owns the shard.
 */
#ifndef STORAGE_STORE_MARKS_H
#define STORAGE_STORE_MARKS_H

#include "storage/block/seal_order.h"
#include "storage/snapshot/marks.h"
#include "storage/store.h"

enum {
    STORE_READERS_MAX = 64,      /* Of all databases; one gateway runs as many uplinks. */
    STORE_READER_MS = 60 * 1000, /* How long a reader counts after its last query. */
    STORE_CUTS_MAX = 64,
};

/** The marks as of the applied index. Only their members that are not replicated may be changed. */
const struct marks *store_marks(const struct store *store);
/** The verdict on the last ENTRY_MARK that was applied. */
enum marks_verdict store_marks_verdict(const struct store *store);

/** Estimate `rows`, `bytes` and `oldest_ns`; the rest is 0. *ret_live: the last range has some. */
struct mark_backlog store_marks_backlog(const struct store *store, const struct mark *mark,
                                        bool *ret_live);

/* ---- The leader ---------------------------------------------------------------------------- */

/** A query for changes takes its snapshot now. `upto` 0 means the applied index. */
void store_marks_note_reader(struct store *store, struct slice database, uint64_t since,
                             uint64_t upto, uint64_t now_ms);
/** Forget the readers that have been silent for STORE_READER_MS. */
void store_marks_expire_readers(struct store *store, uint64_t now_ms);

/** Append the cuts for a seal that is ordered now, as seal_content.cuts. */
void store_marks_list_cuts(const struct store *store, struct bytes *out);
/** Append what the cutoffs of an order take from marks, as seal_content.losses. */
void store_marks_list_losses(const struct store *store, const struct seal_database *databases,
                             uint32_t count, struct bytes *out);

#endif
