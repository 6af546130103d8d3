/*
 * remote_internal.h - the parts of the target for a Millrace site. Each calls only those below it.
 *
 *     target_site.c        connecting, claims, deletes and queries
 *     remote_removal.c     deletes of exact rows
 *     remote_rows.c        pages become blocks: series, types and renamed fields
 *     remote_shards.c      blocks in flight, in order for each shard of the center
 *     remote_connection.c  the connection
 *
 * Fence    A claim opens one epoch of the uplink's producer on every shard of the center
 *          (sender.h). A shard that reports a gap in the sequence has seen a later claim, or has
 *          forgotten the producer. Either ends the claim, because a page must never be moved into
 *          another epoch.
 * IDs      Series IDs are forgotten with each claim, because a center that was rolled back may have
 *          given them to other series. Field types are kept, since they cost a round trip for each
 *          table.
 * Losses   A shard stores the sequence number of a producer's last block together with its rows.
 *          Each claim first checks that the shards still have the numbers that they have
 *          acknowledged. That reveals a rollback to a time after the previous claim began, of
 *          which the center's registry may have no trace.
 * Memory   The cached names are dropped once they exceed REMOTE_NAMES_BYTES, and a write waits
 *          while more than REMOTE_FLIGHT_BYTES are in flight.
 * Thread   The target's.
 */
#ifndef CLIENT_UPLINK_TARGET_REMOTE_INTERNAL_H
#define CLIENT_UPLINK_TARGET_REMOTE_INTERNAL_H

#include "client/common/protocol/policy.h"
#include "client/common/protocol/sender.h"
#include "client/lib/batch.h"
#include "client/uplink/target/remote_connection.h"

enum {
    REMOTE_NAMES_BYTES = 16 * 1024 * 1024,
    REMOTE_FLIGHT_BYTES = 2 * PACE_WINDOW_MAX,
    REMOTE_BLOCK_BYTES = 1024 * 1024, /* Before compression. Only a single value may be larger. */
};

struct remote_shard {
    struct sender sender;
    uint32_t failures;   /* The number of consecutive retries. */
    uint64_t failing_ns; /* When the first of those failures occurred. */
    /* The cutoff at which the shard last rejected rows as too old. Older rows are not sent at
     * all. */
    int64_t cutoff_ns;
    uint64_t cutoff_ends_ns; /* Until when that cutoff is trusted; 0 if there was none. */
};

/** What the center has acknowledged in the last claim that was opened. */
struct remote_receipt {
    uint64_t producer;
    uint32_t epoch, shard_count;
    uint64_t sequences[]; /* For each shard, the number of the last entry that it has stored. */
};

struct remote {
    struct target target; /* Must be first, so that a pointer to it can be cast to this struct. */
    struct target_tag configured;
    struct pace pace;
    struct remote_connection *conn; /* Owned. */
    uint32_t shard_count;
    uint32_t node_level; /* The feature level that the connected node supports. */
    uint64_t token;      /* From the center's registry; 0 if it has given none. */
    uint64_t producer;
    uint32_t epoch;

    /* The next members belong to remote_shards.c. */
    struct remote_shard *shards;    /* Owned; NULL without a claim. */
    struct remote_receipt *receipt; /* Owned; NULL before the first claim. */
    uint64_t flight_bytes;          /* The size of the blocks that are not acknowledged yet. */
    uint32_t flights_sent;          /* The number of blocks that await a response. */
    uint64_t requests;
    uint64_t newest_ns;      /* When the newest acknowledged block was sent. */
    struct err_note failure; /* Set if a block could not be built. */
    bool types_changed;      /* The center has reported a type conflict. */

    /* The remaining members belong to remote_rows.c. */
    struct rows *rows; /* Owned; NULL without a claim. */
    /* Owned, or NULL. It caches series and fields under the storage name of the center's policy. */
    struct names *names;
    /* When that storage name was last confirmed; 0 if not during this claim. */
    uint64_t resolved_ns;
    uint64_t names_bytes;
    /* The first page that may have rows which are in no block yet; 0 if there is none. */
    uint64_t collected_page;
    uint64_t collected_values, collected_bytes;
};

/* ---- remote_removal.c ---------------------------------------------------------------------- */

/** Implements target_remove(). `storage` is the center's storage name of the database. */
MUST_CHECK enum err remote_removal_send(struct remote *remote, struct slice storage,
                                        const struct removal *removal, uint64_t *ret_kept);

/* ---- remote_rows.c ------------------------------------------------------------------------- */

/** Prepare for the pages of a new claim. Errors: ERR_NO_MEMORY. */
MUST_CHECK enum err remote_rows_open(struct remote *remote);
/** Drop the rows that are not in a block yet. */
void remote_rows_close(struct remote *remote);
/** Forget all cached names. No block may be in flight, and no row may be collected. */
void remote_rows_forget(struct remote *remote);

/** Request the storage name that options.into has at the center. */
MUST_CHECK enum err remote_rows_resolve(struct remote *remote, struct policy_storage *ret_storage);

/** Implements target_write(). */
MUST_CHECK enum err remote_rows_write(struct remote *remote, const struct target_page *page);
/** Build blocks from all rows that were collected. */
MUST_CHECK enum err remote_rows_flush(struct remote *remote);

/* ---- remote_shards.c ----------------------------------------------------------------------- */

/** Set state.has_lost_pages if a shard lacks entries that it has acknowledged in the last claim.
 * Call this before a new epoch is opened, with remote->producer set. */
MUST_CHECK enum err remote_shards_check_receipt(struct remote *remote);
/** Open remote->epoch on all shards. Returns ERR_SEQUENCE if a later epoch is open. */
MUST_CHECK enum err remote_shards_open(struct remote *remote);
/** Drop all blocks. */
void remote_shards_close(struct remote *remote);

/** The on_batch callback of struct rows_options. An error is reported by the next turn. */
void remote_shards_add(void *remote, struct batch *batch);
/** Bring state.settled up to date. */
void remote_shards_settle(struct remote *remote);
/** Return the sequence number of the last entry that a shard has stored. */
uint64_t remote_shards_sequence(const struct remote *remote, uint32_t shard);

/** These two are the callbacks of struct remote_connection_events. */
MUST_CHECK enum err remote_shards_take(void *remote, const struct frame_header *header,
                                       const uint8_t *payload);
MUST_CHECK enum err remote_shards_turn(void *remote, uint64_t *wake_ns, bool *awaits);

#endif
