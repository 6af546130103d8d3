/*
 * batch.h - one encoded block of rows of one shard, from when it is full until the caller knows
 * what became of it.
 *
 * Made by rows.c on the thread that filled it, then owned by the I/O thread.
 */
#ifndef CLIENT_LIB_BATCH_H
#define CLIENT_LIB_BATCH_H

#include <stdbool.h>
#include <stdint.h>

#include "client/common/protocol/sender.h"
#include "client/common/protocol/series_limit.h"
#include "client/lib/batch_window.h"
#include "client/lib/names.h"
#include "storage/base/buf.h"
#include "storage/base/err.h"
#include "storage/block/block_trim.h"
#include "storage/block/entry.h"

/** How the caller recognizes a row in its result. */
struct batch_tag {
    void *pointer;   /* That of millrace_tag_rows(). */
    uint64_t number; /* That of a message, which may not fit into a pointer. */
};

/** What decides whether a shard rejects a row, and the number in its tag. */
struct batch_row {
    int64_t time_ns;
    const struct series *series;
    uint64_t number;
};

/** A series of a block. */
struct batch_member {
    struct series *series;
    uint32_t id; /* By which the block names it; BLOCK_ID_NONE: the block has its key. */
};

/** What a shard's responses say about its next batches. The I/O thread writes it, and all accesses
 * are relaxed: a stale value costs only time. */
struct batch_hints {
    /* That of the valid series IDs. A batch of another one is encoded again before it is sent. */
    _Atomic uint32_t generation;
    _Atomic bool is_full;      /* The shard has rejected new series for a limit. */
    _Atomic int64_t cutoff_ns; /* It has rejected rows before this time; INT64_MIN: none. */
};

struct batch {
    /* First, so that a pointer to the item is one to the batch. The I/O thread's. */
    struct sender_item item;
    struct batch *next;
    /* Counted: an entry header that is not stamped yet, then the block. NULL: the block could not
     * be encoded, and `failed` says why. */
    struct buf *entry;
    struct err_note failed;
    uint32_t shard;
    uint32_t rows, points;
    uint64_t first_ns;        /* When the batch's first row was written. */
    size_t bytes;             /* Memory that the batch takes, as counted against bytes_max. */
    void **tags;              /* Owned: the caller's tag for each row; NULL: there are none. */
    struct batch_row *tagged; /* Owned: the row of each tag; NULL without tags. */
    /* Owned: the series whose keys are in the block, in the order of the keys. */
    struct series **fresh;
    uint32_t fresh_count;
    struct batch_member *members; /* Owned: at least the series that the block names by ID. */
    uint32_t member_count;
    uint32_t generation; /* That of their IDs (names_id()). */
    bool is_suspect;     /* By its shard's hints, its rows will be rejected. */

    /* For the I/O thread alone (batch_sender.c). */
    uint64_t deadline_ns;          /* When the caller stops waiting. */
    struct batch_window_mark mark; /* Of its last sending. */
    uint64_t needs_ns;   /* What its last sending took, if that was too long; otherwise 0. */
    uint64_t request;    /* Number of the request whose answer is awaited; 0: none. */
    uint32_t sendings;   /* How often these rows were sent as one batch. */
    bool is_convertible; /* It had a type conflict, and now has the program's own types. */
};

void batch_free(struct batch *batch); /* NULL is allowed. */

/**
 * Move the rows before `cutoff_ns` into a batch of their own, *ret_old. It has no entry, and is
 * only for reporting what became of them. The other rows stay, in an entry that is not stamped yet.
 *
 * Errors  ERR_END: one of the two would be empty; ERR_NO_MEMORY, ERR_CORRUPT. The batch is
 * untouched.
 */
MUST_CHECK enum err batch_split(struct batch *batch, int64_t cutoff_ns, struct batch **ret_old);
/** As batch_split(), for the rows of series that are above a limit. *ret_rejected has no rows if
 * the shard has got all of these series since. */
MUST_CHECK enum err batch_split_at_limit(struct batch *batch, const struct series_limit *limit,
                                         struct batch **ret_rejected);

/** Replace the block with a copy that has the same rows. Takes over what the copy owns. */
void batch_take_copy(struct batch *batch, struct block_trimmed *copy);

/** Name the series by their keys whose IDs an error lists as forgotten (forgotten_ids.h), here and
 * in later batches. The entry is not stamped yet. After an error it is unchanged. ERR_UNAVAILABLE,
 * ERR_INVALID, ERR_NO_MEMORY. */
MUST_CHECK enum err batch_replace_ids(struct batch *batch, const void *ids, uint32_t id_count);

/** Make the batch one of another generation, by naming all its series by their keys. As
 * batch_replace_ids() otherwise. */
MUST_CHECK enum err batch_drop_ids(struct batch *batch, uint32_t generation);

/** A queue of batches, first in first out. A zeroed struct is empty. */
struct batch_list {
    struct batch *first, *last;
    uint32_t count;
};

void batch_list_add(struct batch_list *list, struct batch *batch);
/* Takes the first batch off the list; NULL: it is empty. */
struct batch *batch_list_take(struct batch_list *list);

#endif
