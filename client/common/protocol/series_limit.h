/*
 * series_limit.h - what a sender does with a block that a shard rejected at a series limit.
 *
 * A shard stores a block whole or not at all. Its error says which of the block's keys it has
 * already, and how many of the others were within the limits. The sender removes the rows of the
 * series that did not fit, reports exactly those as rejected, and sends the rest again under the
 * same sequence number. If only one database or one group of series (storage/base/quota.h) is full,
 * the new series of the others stay in the block. Only the shard decides what is new.
 *
 * Thread   Any.
 */
#ifndef CLIENT_COMMON_PROTOCOL_SERIES_LIMIT_H
#define CLIENT_COMMON_PROTOCOL_SERIES_LIMIT_H

#include "storage/block/block_trim.h"

/** The members of a shard's ERR_LIMIT (struct message_error) that describe the block's keys. */
struct series_limit {
    const void *ids; /* Borrowed: a u32 for each key, not aligned. BLOCK_ID_NONE: it is new. */
    uint32_t id_count;
    int64_t fitting; /* This many keys at the start were within the limits. */
    uint32_t reason; /* enum message_reason. With REASON_NONE, the whole shard is full. */
    uint64_t about;  /* The database or the group that is full. */
};

/**
 * Copy an entry's block without the rows of the series that did not fit.
 *
 * ret_rejected  for the caller to free: for each key of the old block, whether its rows are removed
 * ret_rest      the other rows, with space for an entry header
 * Errors        ERR_END: the error does not describe the keys, so it is about another limit;
 *               ERR_NO_MEMORY, ERR_CORRUPT
 */
MUST_CHECK enum err series_limit_trim(const struct series_limit *limit, const struct buf *entry,
                                      bool **ret_rejected, struct block_trimmed *ret_rest);

#endif
