/*
 * scrub.h - the thread that reads this node's files for damage, and mends them from other nodes.
 *
 *     pass:  meta.mrc -> log -> each replica here: manifest, catalog, segments
 *                 |                                      every 24 h, or when it is asked for
 *                 v
 *     list of damaged files (scrub_list.h)  <--- a scan or a merge met one
 *                 |
 *                 '-> still damaged? -> FETCH piece by piece -> NAME.mend.tmp, synced, verified
 *                                                                     |
 *            the shard's worker takes it in  <-- opened, put in place of the damaged one
 *
 * REQUESTS  Before another replica of a shard is deleted, scrub_want() has the log and that shard
 *           read at full speed. This interrupts a pass between two files.
 * REMOVED   Every 5 s, or between two files of a pass, it checks that no file is missing.
 * QUIET     The thread is nice 10, reads past the page cache at storage.scrub_rate, and asks for
 *           one piece of at most 256 KiB at a time, so the others' own work comes first. It does
 *           not wait for its rate while there is something to mend.
 * Thread    Any, unless a function says otherwise.
 */
#ifndef NODE_CLUSTER_REPAIR_SCRUB_H
#define NODE_CLUSTER_REPAIR_SCRUB_H

#include <stdbool.h>
#include <stdint.h>

#include "storage/base/attrs.h"
#include "storage/base/err.h"

struct node;
struct scrub;

/** Start the thread, and make node->scrub_list. After the stores were opened, and before the
 * workers run. ERR_NO_MEMORY, ERR_UNAVAILABLE. */
MUST_CHECK enum err scrub_start(struct node *node, struct scrub **ret_scrub);
/** End the thread, before the workers end. The list stays. */
void scrub_stop(struct scrub *scrub);
/** Free the scrub and its list, after the workers have ended. NULL is allowed. */
void scrub_free(struct scrub *scrub);

/** Begin a pass now, and read fast. The pass is complete when scrub_status.passes has reached the
 * returned number. */
uint64_t scrub_ask(struct scrub *scrub);

struct scrub_status {
    bool running;             /* A pass is running. */
    uint64_t passes;          /* Complete passes since the start. */
    uint64_t files;           /* Files read in this pass, or in the last one. */
    uint64_t bytes;           /* Bytes read in this pass, or in the last one. */
    uint64_t complete_unix_s; /* When the last complete pass ended; 0: there was none. */
    uint64_t found;           /* Damaged files since the start. */
    uint64_t mended;          /* Mended files since the start. */
    uint64_t damaged;         /* Files that are damaged now. */
    uint64_t removed;         /* Files that another program has taken away since the start. */
    uint64_t removed_ms;      /* When the last of them was noticed, by worker_now_ms(). */
    char removed_file[64];    /* Its path in the data directory. */
};
void scrub_status(struct scrub *scrub, struct scrub_status *ret_status);

#endif
