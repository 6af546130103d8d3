/*
 * head.h - the committed blocks of a shard that no segment holds yet, in log order.
 *
 * Thread    The worker's.
 */
#ifndef STORAGE_SNAPSHOT_HEAD_H
#define STORAGE_SNAPSHOT_HEAD_H

#include "storage/base/attrs.h"
#include "storage/base/buf.h"
#include "storage/base/err.h"
#include "storage/block/block.h"

/** An entry with its block, and what scans and seals ask of it. */
struct head_block {
    struct buf *entry; /* Counted. */
    uint64_t index;    /* The entry's index in the log. */
    uint32_t size;     /* Bytes of the block, which follows the entry's header. */
    uint32_t rows;
    uint32_t points;
    int64_t time_min_ns, time_max_ns;
    int64_t older_max_ns;            /* No row of an earlier block is newer. Set by head_add(). */
    uint32_t series_min, series_max; /* The smallest and largest id of its series. */
};

/* Every block has a fixed cost in memory and in scans, which a limit on the head's bytes does not
 * bound if the blocks are small. The weight of a block measures that cost. */
enum {
    HEAD_SMALL_ROWS = 64,    /* A small block has at most this many rows, */
    HEAD_SMALL_BYTES = 4096, /* and at most this many bytes. */
    HEAD_SMALL_WEIGHT = 8,   /* The weight of a small block. */
    HEAD_DENSE_BYTES = 1024, /* Any other block weighs 1 up to this size, and nothing above it. */
};

struct head {
    struct head_block *blocks; /* Owned: blocks[first] to blocks[first + count - 1]. */
    uint32_t first, count, capacity;
    uint64_t bytes;  /* Bytes of all entries in `blocks`. */
    uint64_t rows;   /* Rows of all blocks in `blocks`. */
    uint64_t weight; /* Sum of their weights. */
};

void head_fini(struct head *head); /* A zeroed struct is empty and valid. */

/** Append a block, whose index is above all others. Counts its entry. ERR_NO_MEMORY. */
MUST_CHECK enum err head_add(struct head *head, const struct head_block *block);

/** Drop the blocks with an index of at most `upto`. */
void head_drop(struct head *head, uint64_t upto);

/** How many blocks have an index above `after`, and the first of them. */
uint32_t head_after(const struct head *head, uint64_t after, const struct head_block **ret_first);

#endif
