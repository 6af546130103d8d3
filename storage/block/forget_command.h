/*
 * forget_command.h - the body of an ENTRY_FORGET_SERIES, a command to forget retired series.
 *
 *     u64 as_of | for each range of IDs, ascending: varint gap, varint count
 *
 * The gap counts the IDs between the end of the previous range, or 0, and this one. A range may
 * include IDs that were forgotten earlier, so series that went together need a single range.
 *
 * As of log index `as_of`, no segment or block of the leader named these series. A replica forgets
 * those that are still retired and appear in no block after `as_of`. If a seal lies between `as_of`
 * and the command, those blocks may have left memory, so all replicas skip the command.
 */
#ifndef STORAGE_BLOCK_FORGET_COMMAND_H
#define STORAGE_BLOCK_FORGET_COMMAND_H

#include "storage/base/buf.h"
#include "storage/base/bytes.h"
#include "storage/base/err.h"

enum { FORGET_COMMAND_SIZE_MAX = 1 << 20 }; /* Bytes after which a leader adds no more ranges. */

/** A command that is being written. A zeroed struct has no ranges. */
struct forget_command_writer {
    struct bytes ranges; /* Owned. */
    uint32_t end;        /* That of the last range. */
};

/** Append the IDs from `first` up to `end`, which follow all earlier ones. */
void forget_command_add(struct forget_command_writer *writer, uint32_t first, uint32_t end);
/** Build the whole entry for `shard`, which the caller owns, and empty the writer. NULL: there is
 * no memory. */
struct buf *forget_command_entry(struct forget_command_writer *writer, uint32_t shard,
                                 uint64_t as_of);

/** A command that is being read. It borrows from the entry. */
struct forget_command {
    uint64_t as_of;
    uint32_t first, end; /* The current range, without `end`. */
    struct reader ranges;
};

/** Validate an entry's body, which has at least one range. ERR_INVALID. */
MUST_CHECK enum err forget_command_read(const struct buf *entry,
                                        struct forget_command *ret_command);
/** Go to the first or next range; false after the last. */
bool forget_command_next(struct forget_command *command);

#endif
