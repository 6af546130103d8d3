/*
 * rejoin_internal.h - what the parts of the rejoin thread share. Each calls only those below it.
 *
 *    rejoin_thread.c   the thread: which group is copied, started or deleted next
 *    rejoin_first.c    finds out whether the node is new
 *    rejoin_stage.c    one round of a copy: finds the leader, and fetches its snapshot
 *    rejoin_files.c    the folder of a shard that does not run
 */
#ifndef NODE_CLUSTER_REPAIR_REJOIN_INTERNAL_H
#define NODE_CLUSTER_REPAIR_REJOIN_INTERNAL_H

#include "node/cluster/repair/fetcher.h"
#include "node/cluster/repair/rejoin_thread.h"
#include "node/cluster/repair/state/rejoin_state.h"
#include "storage/base/thread.h"
#include "storage/store_file_set.h"

struct manifest;

/** The copy of one group. For the thread alone, which zeroes it when the copy ends. */
struct rejoin_work {
    struct rejoin_own own;
    uint64_t committed; /* As in rejoin_behind(); 0: unknown, since the node has restarted. */
    bool touched;       /* The state on the disk may have been replaced. */
    uint64_t leader_ms; /* When a leader last responded; before that, when the copy began. */
    uint32_t tries;     /* Rounds in a row that failed. */
    uint64_t retry_ms;  /* When the next round is due. */
    uint64_t tend_ms;   /* When to retry a deletion or a change to the list; 0: none has failed. */
    struct rejoin_entry staged; /* What the group is to start with; REJOIN_READY: it is complete. */
    struct store_file_set files; /* The files in the folder that were verified. */
    uint32_t fetched;            /* Files fetched in all rounds. */
    bool gained;                 /* The last round has fetched a file. */
    uint64_t missing_bytes;      /* What the last such round had to fetch. */
    uint32_t long_rounds;        /* Rounds that fetched all their files, but took long. */
    uint32_t doubled;            /* How often the rate was doubled. */
};

struct rejoin_thread {
    struct node *node;
    struct rejoin *rejoin; /* Borrowed: the node's. */
    struct thread thread;
    struct fetcher fetcher;
    struct rejoin_work *groups; /* Owned: one for each group. */
    struct site_map map;        /* A copy of the node's. */
    bool has_map;      /* The site has a map, though this node may not have received it yet. */
    uint32_t copying;  /* The group whose round is in progress; UINT32_MAX: none. */
    uint64_t paced_ns; /* When the rate allowed the last piece (clk_now_ns()). */
    uint64_t told_ms;  /* When a line of the log last said what is waited for. */
};

/** The group's state on the list. */
static inline enum rejoin_state rejoin_state_of(const struct rejoin_thread *thread, uint32_t group)
{
    return thread->rejoin->list.entries[group].state;
}

/** The group has forgotten nothing, and its log goes with the state on the disk: it may go on
 * without another node's state. */
static inline bool rejoin_may_go_on(const struct rejoin_thread *thread, uint32_t group)
{
    return rejoin_state_of(thread, group) == REJOIN_BEHIND && !thread->groups[group].touched;
}

/* ---- rejoin_first.c ------------------------------------------------------------------------- */

/** Ask the other nodes until it is known whether this one is new. True: it ran before, so it has
 * lost its disk. */
bool rejoin_first_ask(struct rejoin_thread *thread);

/* ---- rejoin_stage.c ------------------------------------------------------------------------- */

/** Whether the leader's log begins too late for a group whose last entry is `last`: after the entry
 * that follows it. */
bool rejoin_is_behind(struct rejoin_thread *thread, uint32_t group, uint64_t last);

/** One round: fill in groups[group].staged, and put its files and its manifest on the disk. After
 * an error, which says what is missing, it can be tried again. ERR_END: the group has all that it
 * needs; ERR_BUSY: the leader is preparing, or the round was so long that another has to follow. */
MUST_CHECK enum err rejoin_stage(struct rejoin_thread *thread, uint32_t group);

/* ---- rejoin_files.c ------------------------------------------------------------------------- */

/** Make the folder hold all files of a manifest, which gets their local sizes. Files that neither
 * it nor the folder's own manifest names are removed. */
MUST_CHECK enum err rejoin_files_fetch(struct rejoin_thread *thread, struct manifest *manifest,
                                       uint64_t leader);
/** Before the state on the disk is replaced by one that ends at `index`. ERR_IO, ERR_DISK_FULL. */
MUST_CHECK enum err rejoin_files_touch(struct rejoin_thread *thread, uint32_t group,
                                       uint64_t index);
/** Save the manifest, once the folder has its files. */
MUST_CHECK enum err rejoin_files_commit(struct rejoin_thread *thread,
                                        const struct manifest *manifest);
/** Delete the shard's folder, durably. */
MUST_CHECK enum err rejoin_files_delete(const struct node *node, uint32_t shard);

#endif
