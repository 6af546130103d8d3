/*
 * shard.h - one shard's rows on this node: the state machine of every Raft group but the meta
 * group. It owns a store, and the requests that wait for entries to be applied to it.
 *
 *    write_request -> parked (until its fields' types are known) -> admitted, proposed -> waiting
 *                                                                                          |
 *    done() <------------------------- applied, outcome <---- group commits <--------------'
 *
 * ORDER    Writes are admitted in the order of their arrival. One that waits for a type delays
 *          those after it, so a producer's sequences never overtake each other.
 * LOST     When leadership is lost, all proposed writes end with ERR_UNAVAILABLE. They may be
 *          applied later or never; a retry with the same sequence finds out which.
 * Memory   The replica (node/cluster/replica/replica.h) owns the shard.
 * Thread   The replica's worker. Seals, scans and reads of files run in thread pools.
 */
#ifndef NODE_CLUSTER_SHARD_SHARD_H
#define NODE_CLUSTER_SHARD_SHARD_H

#include <stdio.h>

#include "node/cluster/replica/replica.h"
#include "storage/store.h"
#include "storage/store_history.h"

/** A log index that advances with a delay, so that the entries up to it are at least that old. */
struct shard_aged {
    uint64_t index;    /* Everything up to this entry is old enough; 0: not known yet. */
    uint64_t next;     /* What `index` becomes when the delay is over. */
    uint64_t since_ms; /* When `next` was taken. */
};

/** The leader's progress in retiring series without rows (shard_sweep.c). */
struct shard_sweep {
    uint64_t order_index; /* Log index of the last order that this leader has proposed. */
    uint64_t retry_ms;    /* After a failure nothing is tried before this time. */
    uint64_t held_index;  /* Log index of the oldest delete that is held back. */
    uint64_t held_ms;     /* Since when that is the oldest. */
};

/** The leader's progress in forgetting retired series (shard_forget.c). */
struct shard_forget {
    uint64_t search_ms; /* No search begins before this time. */
    uint64_t since_ms;  /* When the last search began, or no series was retired. */
};

/** The deletes whose removed rows are not logged yet (shard_removal.c). */
struct shard_removals {
    struct removal_task *tasks; /* Owned, by ascending log index. */
    uint32_t count;
    uint64_t entry_index; /* Log index of the last result that this leader has proposed. */
};

/** The inputs for which the leader knows the result of its periodic checks (shard_idle.c). */
struct shard_idle {
    uint64_t plan_digest;  /* The plan was empty with these inputs. 0: it was not. */
    uint64_t needed_bytes; /* An allowance of this size would change that plan. 0: none would. */
    /* The values of store_changes() at which there was no clean segment, and no empty one. */
    uint64_t cleans_changes, empties_changes;
    uint64_t limits_digest; /* The inputs of the last check of the size limits. */
    /* At `limits_digest`, some size limit needs a cutoff, or the removal of dead rows. */
    bool evicts, reclaims;
};

/** The first change to the manifest is a seal that waits for those of other replicas. */
struct shard_seal_delay {
    bool is_set;
    uint64_t until_ms;    /* It waits until this time, */
    uint64_t until_bytes; /* or until store_memory() has grown to this. */
};

struct shard {
    struct replica *replica; /* Borrowed. */
    struct worker *worker;   /* Borrowed: that of the replica. */
    uint32_t id;             /* The shard's number, as users see it; see group_of_shard(). */
    /* Owned. NULL while the replica is stopped, and replaced when its catalog is repaired. */
    struct store *store;

    /* ---- Opening and closing (shard_replica.c) ---- */

    struct store *loaded; /* Owned. Opened by the rejoin thread, and not taken yet. */
    uint32_t tasks;       /* Scans, searches, merges and reads of files that use the store. */
    atomic_bool cancel;   /* The store's work in other threads is to end. */

    /* ---- Writes (shard.c) ---- */

    /* Writes that are not proposed yet, in the order of their arrival. The first one waits until
     * the types of its fields are known, and the others wait for the first. */
    struct write_request *parked, **parked_end;
    /* Writes that are proposed, by ascending wait_index: each ends when that entry is applied. */
    struct write_request *waiting, **waiting_end;
    uint64_t proposed_bytes;      /* The entries of those writes. */
    struct throughput throughput; /* How quickly they are committed. */
    bool is_throttled;            /* The first parked write waits until fewer are proposed. */
    /* Writes that were proposed before this node lost leadership, so only the next leader knows
     * their outcome. They end as soon as that leader is known. */
    struct write_request *moved;
    uint64_t moving_ms; /* Since when writes wait for a leader; 0: they do not. */
    bool declaring;     /* The first parked write has requested its types. */
    bool resuming;      /* The loop over `parked` is on the stack, and must not be reentered. */

    /* ---- Queries (shard_query.c) ---- */

    uint64_t awaited_index; /* The lowest log index that a queued scan waits for; 0: none does. */

    /* ---- Seals (shard_seal.c, shard_manifest.c) ---- */

    uint64_t seal_index; /* Index of the seal that this leader has proposed; 0: it is applied. */
    struct seal_task *seals, **seals_end; /* Changes to the manifest. Only the first one runs. */
    struct shard_seal_delay seal_delay;
    uint64_t pressed_ms; /* When the shard was last sealed to free files of the log. */
    bool seals_next;     /* It is this shard's turn to seal, even if its head is not full. */
    uint64_t period_ms;  /* When the leader last checked whether the shard is quiet. */
    struct store_memory period_memory; /* What the store held at that time. */

    /* ---- Retention and deletes (shard_retention.c) ---- */

    /* Deletes that are proposed, by ascending wait_index. */
    struct order_request *deletes, **deletes_end;
    uint64_t looked_ms;   /* When the leader last looked for rows to drop. */
    uint64_t drops_done;  /* Drops of databases up to this number are carried out in this shard. */
    uint64_t alters_done; /* The same for changes of a retention. */
    /* A bit for each database, by a hash of its name, that was sent expired rows. Its cutoff
     * advances although there is nothing to drop, so that readers and other nodes learn it. */
    uint64_t sent_expired;
    struct shard_sweep sweep;
    struct shard_forget forget;
    struct shard_removals removals;
    struct forwarded_task *forwarded; /* Deletes of other sites that are being compared. */

    /* ---- Marks (shard_marks.c) ---- */

    struct order_request *marks; /* Changes that are proposed, by ascending wait_index. */

    /* ---- Compaction (shard_compact.c) ---- */

    struct shard_aged quiet;    /* Segments up to this entry are not written to any more. */
    struct shard_aged erase;    /* Rows that were deleted up to this entry are to be erased. */
    uint64_t proved_ms;         /* When the shard was last searched for segments with such rows. */
    enum err compact_err;       /* Why the pending compaction last failed, or ERR_OK. */
    uint64_t compact_wanted_ms; /* Since when there is a compaction to order; 0: there is none. */
    uint64_t converted_ms;      /* When this replica last began to convert an old segment. */

    struct shard_idle idle;

    /* ---- Size limits (shard_size_limit.c) ---- */

    uint64_t reclaim_ms;  /* Since when dead rows keep a database over its limit; 0: they do not. */
    bool reclaim_overdue; /* That has lasted too long. */

    /* ---- Corrupt files (shard_damage.c) ---- */

    uint64_t damaged_ms; /* Since when files of the shard are corrupt; 0: none is. */

    /* ---- Memory (shard_memory.c) ---- */

    uint64_t order_bytes; /* What its cache of sorted series has charged to the budget. */
};

/** For replica_new(). */
extern const struct replica_ops shard_replica_ops;

/** The shard with this id. The rules of replica_of() apply. */
static inline struct shard *shard_of(const struct node *node, uint32_t id)
{
    return replica_of(node, group_of_shard(id))->machine;
}

/* Each of these five ends its request with route.done(), whatever happens. */

/** Store a block, as the leader. */
void shard_write(struct shard *shard, struct write_request *request);
/** Run one shard's part of a query. */
void shard_query(struct shard *shard, struct query_request *request);
/** Delete rows, as the leader. */
void shard_delete(struct shard *shard, struct order_request *request);
/** Read or change marks, as the leader. */
void shard_mark(struct shard *shard, struct order_request *order);
/** Read a piece of a file, or the manifest's record of a segment, for another node. */
void shard_piece(struct shard *shard, struct piece_request *request);

/** Before a write is forwarded, on any worker: check its client's permissions and limits, which the
 * leader cannot. With ERR_BUSY, the request's response has the reason, and when to retry.
 * ERR_DENIED, ERR_INVALID, ERR_TOO_LARGE, ERR_NO_MEMORY. */
MUST_CHECK enum err shard_check_forwarded(const struct worker *worker,
                                          struct write_request *request);
/** Charge the client for a forwarded write that the leader has stored. */
void shard_charge_forwarded(const struct worker *worker, struct write_request *request);

/** Extend the lease on the shard's state at a log index, by STORE_HISTORY_RENEW_MS. */
void shard_renew(struct shard *shard, uint64_t index);

/** Every 100 ms: start the scans that can run now, and end those that were canceled. */
void shard_scan_tick(struct worker *worker);
/** Every 100 ms, before the worker's replicas tick: decide whose turn it is to seal. */
void shard_seal_schedule(struct worker *worker);

/** The path of a shard's folder. Any thread. */
static inline void shard_dir(const struct node *node, uint32_t id, char *ret_dir, size_t size)
{
    (void)snprintf(ret_dir, size, "%s/shard-%u", node->options.node.data_dir, id);
}
/** Whether that folder exists, or cannot be examined. It blocks. Any thread. */
bool shard_has_dir(const struct node *node, uint32_t id);

/** The options of a shard's store. The name of its directory is written into `dir`. Any thread. */
struct store_options shard_store_options(struct shard *shard, char *dir, size_t size);

#endif
