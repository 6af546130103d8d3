/*
 * store_marks.h - a store's marks: what their owners have not read yet, and the cuts for them.
 *
 *     log index ->   # # # # | # # | # #          blocks of the head, or segments of a window
 *                          since   upto
 *
 * CUTS      A reader of changes receives all rows of each segment that has any row after its
 *           `since`. To keep it from receiving rows twice, seals and compactions keep the rows on
 *           either side of a *cut* in separate segments. The cuts of a database are the log indexes
 *           in its marks, and those of its recent readers. Only the leader knows the readers, so it
 *           lists the cuts in each seal command. Cuts only save traffic, and ignoring one is always
 *           safe.
 * BOUNDS    A seal has at most SEAL_CUTS_PER_DATABASE cuts in a database. A compaction plan
 *           respects up to STORE_CUTS_MAX. Once a cut has moved, its old position no longer
 *           matters.
 * LOSSES    Retention does not wait for marks. Replicas merge segments at different times, so only
 *           the leader determines which unread rows a cutoff removes. It lists them in the command
 *           too.
 *
 * Thread    The worker that owns the shard.
 */
#ifndef STORAGE_STORE_MARKS_H
#define STORAGE_STORE_MARKS_H

#include "storage/block/seal_order.h"
#include "storage/snapshot/marks.h"
#include "storage/store.h"

enum {
    /* For all databases together; one gateway runs up to this many uplinks. */
    STORE_READERS_MAX = 64,
    STORE_READER_MS = 60 * 1000, /* How long a reader counts after its last query. */
    STORE_CUTS_MAX = 64,
};

/** The marks as of the applied index. Only their members that are not replicated may be changed. */
const struct marks *store_marks(const struct store *store);
/** The verdict on the last ENTRY_MARK that was applied. */
enum marks_verdict store_marks_verdict(const struct store *store);

/** Estimate the backlog's `rows`, `bytes` and `oldest_ns`; its other members are 0. *ret_live is
 * set if the mark's last range has unread rows. */
struct mark_backlog store_marks_backlog(const struct store *store, const struct mark *mark,
                                        bool *ret_live);

/* ---- The leader ---------------------------------------------------------------------------- */

/** Record that a query for changes takes its snapshot now. An `upto` of 0 means the applied
 * index. */
void store_marks_note_reader(struct store *store, struct slice database, uint64_t since,
                             uint64_t upto, uint64_t now_ms);
/** Forget the readers that have been silent for STORE_READER_MS. */
void store_marks_expire_readers(struct store *store, uint64_t now_ms);

/** A hash that changes when a cut moves among the segments, which may allow other merges. */
uint64_t store_marks_cuts_digest(const struct store *store);
/** Append the cuts for a seal that is proposed now, as seal_content.cuts. */
void store_marks_list_cuts(const struct store *store, struct bytes *out);
/** Append the unread rows that the cutoffs of a seal command remove, as seal_content.losses. */
void store_marks_list_losses(const struct store *store, const struct seal_database *databases,
                             uint32_t count, struct bytes *out);

#endif
