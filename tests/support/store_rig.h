/*
 * store_rig.h - a store on a disk in memory, with the log that feeds it: one replica without Raft.
 *
 * The log is an array of entries that outlives crashes; opening replays what the manifest lacks,
 * as a node does.
 */
#ifndef TESTS_SUPPORT_STORE_RIG_H
#define TESTS_SUPPORT_STORE_RIG_H

#include "storage/snapshot/snapshot.h"
#include "storage/store.h"
#include "tests/support/contents.h"
#include "tests/support/entries.h"
#include "tests/support/mem_disk.h"

struct store_rig {
    struct mem_disk *disk; /* Owned. */
    struct store_options options;
    struct store *store; /* NULL: closed. */
    struct buf **log;    /* log[i] is the entry of index i + 1; NULL: not a command. */
    size_t log_count;
};

/** With shard 0 of 1 in folder "data", and limits that no test meets by chance. Not open. */
void store_rig_init(struct store_rig *replica);
/** Closes the store. */
void store_rig_fini(struct store_rig *replica);

/** Open the store, apply the log from behind what it holds, and run the seals met in it. */
MUST_CHECK enum err store_rig_open(struct store_rig *replica);
void store_rig_close(struct store_rig *replica);

/** Append to the log and apply. A seal is run at once; its error is returned. */
MUST_CHECK enum err store_rig_apply(struct store_rig *replica, struct buf *entry,
                                    enum store_outcome *ret_outcome);
/** As a leader: admit, then store_rig_apply(). Aborts if it is not admitted and applied. */
void store_rig_write(struct store_rig *replica, const struct entries_from *from,
                     const struct entries_value *values, size_t count);
MUST_CHECK enum err store_rig_seal(struct store_rig *replica);

/** Make all segments that were ordered; the first error ends it. */
MUST_CHECK enum err store_rig_compact(struct store_rig *replica);

/** As a leader: find out which segments have rows that deletes up to a log index hide. */
MUST_CHECK enum err store_rig_prove(struct store_rig *replica, uint64_t erase_index);

/** As a leader: retire all series without rows. Aborts on an error. */
void store_rig_sweep(struct store_rig *replica);
/** As a leader: search for series to forget, and apply the command. False: there was none. The
 * seal that follows is left to the caller. Aborts on an error. */
bool store_rig_forget(struct store_rig *replica);

/** All values, as the store shows them now. */
MUST_CHECK enum err store_rig_read(struct store_rig *replica, struct contents *ret_contents);

#endif
