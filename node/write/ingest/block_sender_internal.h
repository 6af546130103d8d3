/*
 * block_sender_internal.h - what the files of the block sender share.
 */
#ifndef NODE_WRITE_INGEST_BLOCK_SENDER_INTERNAL_H
#define NODE_WRITE_INGEST_BLOCK_SENDER_INTERNAL_H

#include "node/worker/worker.h"
#include "node/write/ingest/block_sender.h"

/* A row that the shard may reject, since its series may be new. */
struct fresh_row {
    uint32_t handle; /* Of its series. */
    uint32_t share;  /* Index in the block's shares. */
    uint32_t line;
};

struct sent_block {
    struct sender_item item; /* First, so that the item has the address of the block. */
    struct block_sender *sender;
    struct buf *entry;            /* Counted. */
    uint64_t read_ms;             /* When the node read the block's oldest row. */
    struct block_share *shares;   /* Owned. */
    uint32_t share_count;         /* 0: all requests were told what became of their rows. */
    struct block_batch *gathered; /* The batches of other workers that have rows in it. */
    bool has_converted;           /* Its values may have been converted. */
    uint32_t points;              /* When it was cut. */
    uint32_t fresh_count;
    /* Owned: the cache's tags of the series whose keys are in the block, in the order of the
     * keys. */
    uint64_t *fresh;
    uint32_t *handles; /* Owned: the handles that these series had in the builder. */
    /* Owned: all series of the builder, by handle. Their count is the handle of every key that has
     * replaced a forgotten ID. */
    struct block_series *series;
    uint32_t series_count;
    uint64_t round;          /* That in which it was built. */
    struct bytes fresh_rows; /* struct fresh_row, in the order in which the rows came. */
};

static inline bool block_sender_has_rows(const struct block_sender *sender)
{
    return sender->share_count > 0 || sender->gathered != NULL;
}

/* ---- block_sender.c: blocks from their cut to their response ---- */

void block_sender_free_block(struct sent_block *block);
/** Free the blocks that are stored or have timed out. */
void block_sender_free_left(struct block_sender *sender);
void block_sender_settle(struct block_sender *sender, const struct block_share *shares,
                         uint32_t count, const struct answer *response);
/** The leader's disk is full: end all requests whose rows cannot be stored any more. */
void block_sender_report_full(struct block_sender *sender, const struct answer *response);
void block_sender_replace_entry(struct sent_block *block, struct buf *entry);
/** Settle a block that will not be stored. After an error, the sender pauses. */
void block_sender_withdraw(struct sent_block *block, const struct answer *response);

/* ---- block_sender_rows.c ---- */

MUST_CHECK enum err block_sender_reserve_series(struct block_sender *sender);
/** Whether values in the builder may have been converted. */
bool block_sender_has_converted(const struct block_sender *sender);
/** Choose the size of the next block. */
void block_sender_resize(struct block_sender *sender, uint64_t now_ms);
/** Drop the rows in the builder; block_sender_fail() settles them first. */
void block_sender_reset(struct block_sender *sender);
void block_sender_fail(struct block_sender *sender, const struct answer *response);

/* ---- block_sender_batch.c ---- */

/** Send the rows in the builder as a batch. False: they need a block of their own. */
bool block_sender_pass(struct block_sender *sender, bool is_prompt);
void block_sender_settle_batches(struct block_sender *sender, struct block_batch *batch,
                                 const struct answer *response);
/** Settle the batches of `list`, and move them to `finished`. */
void block_sender_finish_batches(struct block_sender *sender, struct block_batch **list,
                                 const struct answer *response);

/* ---- block_sender_series.c ---- */

/** Take the series above a limit out of the block. False: the block is unchanged. */
bool block_sender_trim(struct sent_block *block, const struct write_request *request);
/** Begin to replace the forgotten IDs of the block with their keys. */
void block_sender_find_keys(struct sent_block *block, const struct write_request *request);

#endif
