/*
 * block_trim.h - a copy of a block without some of its rows or series IDs, or with other types.
 *
 * If a shard rejects a block because some rows are older than it keeps, or belong to series above
 * a limit, the sender can send the other rows this way. Rows, series and fields keep their order,
 * so the same rows give the same bytes.
 *
 * Thread   Any.
 */
#ifndef STORAGE_BLOCK_BLOCK_TRIM_H
#define STORAGE_BLOCK_BLOCK_TRIM_H

#include <stdbool.h>

#include "storage/base/attrs.h"
#include "storage/base/buf.h"
#include "storage/base/err.h"
#include "storage/base/slice.h"
#include "storage/base/types.h"

struct block_trimmed {
    struct buf *buf;       /* Owned: headroom, then the block. NULL: no row is left. */
    uint32_t rows, points; /* Rows and points of the new block. */
    uint32_t fresh_count;  /* Fresh series of the new block. */
    uint32_t *fresh;       /* Owned: the number that each of them had in the old block. */
};

/**
 * Copy the rows whose time is from_ns or later.
 *
 * without    for each fresh series, whether to leave out all its rows; NULL: none
 * headroom   zeros before the new block, for an entry's header
 * Errors     ERR_CORRUPT, ERR_NO_MEMORY; ERR_LIMIT: only for a block that no builder made
 */
MUST_CHECK enum err block_trim(const void *block, size_t size, int64_t from_ns, const bool *without,
                               size_t headroom, struct block_trimmed *ret);

#define BLOCK_TRIM_FRESH (UINT64_C(1) << 32)

/** Says whether to keep a row. `series` is an ID, or BLOCK_TRIM_FRESH plus the number of a fresh
 * series. It is called once for each row, in the order of the block. */
typedef bool (*block_trim_keep_cb)(void *ctx, uint64_t series, int64_t time_ns);

/** As block_trim(), for the rows that `keep` chooses. */
MUST_CHECK enum err block_trim_rows(const void *block, size_t size, block_trim_keep_cb keep,
                                    void *ctx, size_t headroom, struct block_trimmed *ret);

/** The key behind a series ID. */
struct block_trim_key {
    uint32_t id;
    struct slice key;
};

/** The position of an ID among keys that are sorted by ID, or `count` if it is not there. */
uint32_t block_trim_find_key(const struct block_trim_key *keys, uint32_t count, uint32_t id);

/**
 * Copy all rows, and name some of the known series by their keys instead.
 *
 * keys    sorted by ID. In ret->fresh, they are numbered after the fresh series of the old block
 * Errors  ERR_CORRUPT, ERR_NO_MEMORY; ERR_LIMIT: the keys do not fit into a block
 */
MUST_CHECK enum err block_trim_ids(const void *block, size_t size,
                                   const struct block_trim_key *keys, uint32_t count,
                                   size_t headroom, struct block_trimmed *ret);

/** The values that a section has of one numeric field. */
struct block_trim_column {
    struct slice name;
    enum field_type type;
    uint64_t *bits;
    uint32_t count;
};

/** May change a column's values in place, and its type to another numeric one. */
typedef void (*block_trim_column_cb)(void *ctx, struct slice table_key,
                                     struct block_trim_column *column);

/** Copy all rows, and pass each numeric column through `change`, except in mixed sections. Errors
 * are as for block_trim(). */
MUST_CHECK enum err block_trim_columns(const void *block, size_t size, block_trim_column_cb change,
                                       void *ctx, size_t headroom, struct block_trimmed *ret);

#endif
