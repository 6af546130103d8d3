/*
 * rows.h - rows in, batches out: one block builder for each shard.
 *
 *     rows_add() --row--> builder of its shard --batch_rows, linger, bytes_max, flush--> on_batch
 *
 * Among a million series each one misses the cache. So rows_queue() does not read the series: its
 * rows wait in a short queue, whose series are then fetched all at once. Every other function
 * empties the queue first, and it is never longer than a batch has room. So rows keep their order,
 * and a batch leaves with its row number `batch_rows`.
 *
 * The caller's thread empties a builder that is full, so blocks are encoded where the rows come
 * from. The I/O thread does so when the oldest row has waited for `linger_ns`, but not while the
 * batch would only join a queue. So batches grow with the time that an acknowledgment takes.
 *
 * A block is rejected as a whole, so one bad row would have thousands encoded and sent again. Once
 * a shard has rejected rows as too old or above a limit, similar rows are therefore *suspect*, and
 * go to a second builder. The shard still decides on them. Its batch follows that of the first
 * builder, and no later row of the same series and time goes to the first one meanwhile.
 *
 * One lock guards the builders. A busy caller holds it most of the time, so the I/O thread never
 * waits for it: it gives up, or leaves its work to the holder.
 */
#ifndef CLIENT_LIB_ROWS_H
#define CLIENT_LIB_ROWS_H

#include "client/common/formats/line_protocol.h"
#include "client/lib/batch.h"
#include "client/lib/names.h"

struct rows;

struct rows_options {
    uint32_t shards;
    uint32_t batch_rows; /* 1 to BLOCK_ROWS_MAX. */
    uint64_t linger_ns;
    /* When the rows that are not encoded yet exceed this, all builders are emptied. */
    size_t bytes_max;
    const struct batch_hints *hints; /* Borrowed: one for each shard, or NULL. */
    uint64_t hold_ns; /* How much longer than `linger_ns` rows wait for a busy shard. */
    bool keep_tags;   /* Whether to fill in batch.tags. */
    /* Takes over a batch. For each shard, batches come in the order in which they were cut. Called
     * on either thread, under the lock. */
    void (*on_batch)(void *ctx, struct batch *batch);
    /* The first row was added to empty builders, so rows_linger() has to be called again. */
    void (*on_rows)(void *ctx);
    /* On the I/O thread: whether a batch of this shard would be sent at once. Needs `hold_ns`. */
    bool (*has_room)(void *ctx, uint32_t shard);
    void *ctx;
};

MUST_CHECK enum err rows_new(const struct rows_options *options, struct rows **ret_rows);
void rows_free(struct rows *rows); /* Drops rows that are not in a batch yet. NULL is allowed. */

/** Take or release the lock, for callers on several threads, who would otherwise need another. */
void rows_lock(struct rows *rows);
void rows_unlock(struct rows *rows);
/** Whether the functions for the caller's thread are called under that lock from now on. */
void rows_set_locked(struct rows *rows, bool is_locked);

/**
 * Add one row. Fields have their decided types (names.h). Caller's thread.
 *
 * Errors  ERR_LIMIT, ERR_NO_MEMORY: the row was not taken
 */
MUST_CHECK enum err rows_add(struct rows *rows, struct series *series, const struct table *table,
                             int64_t time_ns, const struct line_field *fields, size_t count,
                             struct batch_tag tag);

/**
 * The same, faster, for a row without strings whose fields borrow their names from `table`.
 *
 * layout   0, or a number that only rows share whose table, names and types are the same. Those are
 *          then copied and checked once
 */
MUST_CHECK enum err rows_queue(struct rows *rows, struct series *series, const struct table *table,
                               int64_t time_ns, const struct line_field *fields, size_t count,
                               uint64_t layout, struct batch_tag tag);

/** Make batches of all rows. ERR_NO_MEMORY: some rows stay until the next time. Caller's thread. */
MUST_CHECK enum err rows_cut_all(struct rows *rows);

/** From now on, rows leave as early as wave.h says. Call it before the first row, and report every
 * row to rows_completed(). */
void rows_send_in_waves(struct rows *rows);

/** `count` rows of a shard are no longer in flight. Make batches of the rows that have waited for
 * that; without memory, those wait for rows_linger(). Any thread. */
void rows_completed(struct rows *rows, uint32_t shard, uint32_t count);

/** Make batches of the rows that have waited long enough. False: no rows are left. If the lock is
 * taken, returns true at once. I/O thread. */
bool rows_linger(struct rows *rows, uint64_t now_ns);

#endif
