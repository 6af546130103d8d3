/*
 * forgotten_ids.h - what a sender does with a block that names forgotten series.
 *
 * A shard forgets series that have no rows, and never uses their IDs again. It rejects a block with
 * such IDs as a whole, and lists them in its error. The sender looks up their keys, replaces the
 * IDs with them, and sends the block again under the same sequence number. The rows are the same,
 * so it does not matter which of the two versions is stored.
 *
 * Limits   Keys make a block larger. Senders end a block once the keys behind its IDs have
 *          FORGOTTEN_IDS_KEY_BYTES, so that it still fits into an entry with all of them.
 * Thread   One at a time.
 */
#ifndef CLIENT_COMMON_PROTOCOL_FORGOTTEN_IDS_H
#define CLIENT_COMMON_PROTOCOL_FORGOTTEN_IDS_H

#include "storage/block/block_trim.h"

enum { FORGOTTEN_IDS_KEY_BYTES = 4 * 1024 * 1024 };

struct forgotten_ids {
    /* Owned, by ascending ID. The keys are owned too, and are NULL until they are found. */
    struct block_trim_key *keys;
    uint32_t count;
};

/** Whether an error with this code and enum message_reason lists forgotten IDs. */
bool forgotten_ids_are_listed(enum err code, uint32_t reason);

/** Copy the list of an error: a u32 for each ID, not aligned. ERR_INVALID: it is empty or does not
 * ascend; ERR_NO_MEMORY. */
MUST_CHECK enum err forgotten_ids_init(struct forgotten_ids *list, const void *ids, uint32_t count);
void forgotten_ids_fini(struct forgotten_ids *list); /* A zeroed list is allowed. */

/** The position of an ID in the list, or `count` if it is not listed. */
uint32_t forgotten_ids_find(const struct forgotten_ids *list, uint32_t id);
/** Copy the key of the ID at a position. Without memory, it stays missing. */
void forgotten_ids_set_key(struct forgotten_ids *list, uint32_t at, struct slice key);

/**
 * Copy an entry's block, with keys instead of the listed IDs.
 *
 * ret_block  has rows, and space for an entry header; see block_trim_ids() for its `fresh`
 * Errors     ERR_UNAVAILABLE: a key is missing, the keys do not fit, or there is no memory. The
 *            rows can be written again, in new blocks.
 */
MUST_CHECK enum err forgotten_ids_replace(const struct forgotten_ids *list, const struct buf *entry,
                                          struct block_trimmed *ret_block);

#endif
