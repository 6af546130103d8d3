/*
 * scrub_internal.h - what the parts of the scrub share: scrub.c has the thread and the pass,
 * scrub_mend.c gets a good file for a damaged one, scrub_log.c looks after the log's files, and
 * scrub_removed.c finds the files that are missing.
 */
#ifndef NODE_CLUSTER_REPAIR_SCRUB_INTERNAL_H
#define NODE_CLUSTER_REPAIR_SCRUB_INTERNAL_H

#include <pthread.h>
#include <stdatomic.h>
#include <unistd.h>

#include "node/cluster/repair/fetcher.h"
#include "node/cluster/repair/scrub.h"
#include "node/cluster/repair/state/scrub_list.h"
#include "node/worker/node.h"
#include "storage/base/thread.h"
#include "storage/disk/paced_disk.h"

enum { SCRUB_PATH_SIZE = 4096 };

/** A shard's store and state, copied from the list. Valid while the thread holds the shard. */
struct scrub_source {
    struct store *store; /* Borrowed, for those calls of a store that any thread may make. */
    bool waits;          /* The shard cannot be opened before its catalog is mended. */
};

struct scrub {
    struct node *node;
    struct thread thread;
    atomic_bool stopping;
    struct fetcher fetcher;
    struct scrub_list list;

    /* ---- The thread's alone ---- */
    struct paced_disk paced;
    const struct disk *disk; /* Reads at the scrub's own pace. */
    uint64_t due_ns;         /* When the next window of a file may be read (clk_now_ns()). */
    /* Somebody waits for what is read, so there is no pace to keep. */
    bool hurry;
    struct scrub_source *sources;      /* Owned: one for each shard. */
    const struct scrub_shard *reading; /* The shard whose files are read; NULL: none. */
    uint64_t listed_ms;                /* When it last checked for removed files; 0: never. */
    uint32_t log_restored;             /* The last result of log_restore_count(). */
    uint32_t own_files; /* A bit for each of the node's own files that was there then. */

    /* ---- Under the lock of the list ---- */
    bool asked; /* A pass is to begin now. */
    bool fast;  /* Somebody waits for the pass that runs. */
    uint64_t next_pass_ms;
    /* Its members found, mended and damaged are not used: the list has those numbers. */
    struct scrub_status status;
};

/** Try once to mend a file. Afterwards the item is mended, has a later retry_ms, or is gone. The
 * scrub's thread. */
void scrub_mend(struct scrub *scrub, struct scrub_item *item);

/** Verify the manifest of a shard that is held. Returns true if it had to be rewritten. The
 * scrub's thread. */
bool scrub_check_manifest(struct scrub *scrub, uint32_t shard);

/** Report and repair what is missing of the log and the node's own files, or of a shard that is
 * held. The scrub's thread. */
void scrub_removed_check_node(struct scrub *scrub);
void scrub_removed_check_shard(struct scrub *scrub, uint32_t shard);

/** List a log file as corrupt. Returns false if it is listed already, or memory is short. The
 * scrub's thread. */
bool scrub_add_log_file(struct scrub *scrub, uint32_t number, const char *what);
/** Read all files of the log. ERR_CANCELED: the node stops. The scrub's thread. */
MUST_CHECK enum err scrub_check_log(struct scrub *scrub);
/** Take damaged files of the log off the list, if they were removed meanwhile. The scrub's
 * thread. */
void scrub_look_at_log(struct scrub *scrub);

/** After ERR_NO_FILES: wait a moment and return true, so that a pass leaves out no file. */
static inline bool scrub_tries_again(struct scrub *scrub, enum err err)
{
    if (err != ERR_NO_FILES)
        return false;
    (void)usleep(50 * 1000);
    return !atomic_load(&scrub->stopping);
}

#endif
