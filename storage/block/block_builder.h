/*
 * block_builder.h - collect rows, then encode them as one block.
 *
 * The client library and the node's text ingest use it. Rows may come in any order. The builder
 * keeps track of series and fields, sorts the rows at the end, and is then used for the next block,
 * with the same memory.
 *
 *     block_builder_series(b, key, ..., &series)        cheap if it repeats
 *     block_builder_row(b, series, time_ns)
 *     block_builder_value(b, "usage_user", 10, FIELD_FLOAT, bits)      for the row just begun
 *     ...
 *     block_builder_finish(b, headroom, &buf, NULL)
 *
 * Thread   One at a time.
 */
#ifndef STORAGE_BLOCK_BLOCK_BUILDER_H
#define STORAGE_BLOCK_BLOCK_BUILDER_H

#include "storage/base/attrs.h"
#include "storage/base/buf.h"
#include "storage/base/err.h"
#include "storage/block/block.h"

struct block_builder;

MUST_CHECK enum err block_builder_new(struct block_builder **ret_builder);
void block_builder_free(struct block_builder *builder); /* NULL is allowed. */

/** Remove all rows and series; keep the memory. */
void block_builder_reset(struct block_builder *builder);

uint32_t block_builder_rows(const struct block_builder *builder);
uint32_t block_builder_points(const struct block_builder *builder);
uint32_t block_builder_series_count(const struct block_builder *builder);
/** Bytes of memory that rows and keys take, for callers with a limit on them. */
size_t block_builder_bytes(const struct block_builder *builder);

/**
 * Find a series for the following rows, or add it.
 *
 * key    a valid series key (types.h); copied if there is no id
 * hash   key_hash() of the key. Series with an id are distinguished only by their hash and id
 * id     the series' id in its shard, or BLOCK_ID_NONE
 * Errors ERR_NO_MEMORY; ERR_LIMIT: no more tables, series or bytes fit: finish this block first
 */
MUST_CHECK enum err block_builder_series(struct block_builder *builder, const void *key,
                                         size_t key_size, size_t table_key_size, uint64_t hash,
                                         uint32_t id, uint32_t *ret_series);

/** The same for a series of a mixed section. `section` is that section's key (block_mixed.h). */
MUST_CHECK enum err block_builder_mixed_series(struct block_builder *builder, struct slice section,
                                               struct slice key, uint64_t hash, uint32_t id,
                                               uint32_t *ret_series);

/** block_builder_series() without the search, for a caller that knows which series it has added.
 * Of a series with an id only the table key is read, which may also be the key of a mixed section.
 * Not in one block with block_builder_series(). */
MUST_CHECK enum err block_builder_add_series(struct block_builder *builder, const void *key,
                                             size_t key_size, size_t table_key_size, uint32_t id,
                                             uint32_t *ret_series);

/** The same, for a table or a mixed section with the key `section`. */
MUST_CHECK enum err block_builder_add_series_to(struct block_builder *builder, struct slice section,
                                                struct slice key, uint32_t id,
                                                uint32_t *ret_series);

/** Begin a row. ERR_LIMIT: the block has BLOCK_ROWS_MAX rows, or it may take more than half of
 * ENTRY_SIZE_MAX: finish it first. ERR_NO_MEMORY. */
MUST_CHECK enum err block_builder_row(struct block_builder *builder, uint32_t series,
                                      int64_t time_ns);

/**
 * Add a field to the row just begun. If a row has the same name twice, the last value counts.
 *
 * bits   float: its bit pattern; int, uint: the number; bool: 0 or 1
 * Errors ERR_TYPE_CONFLICT: the field has another type in an earlier row of this block; ERR_LIMIT:
 *        the table has more than FIELD_COUNT_MAX fields, or the name is empty or too long;
 *        ERR_TOO_LARGE: the row takes more than half of ENTRY_SIZE_MAX; ERR_NO_MEMORY. After an
 *        error the row is still there, without this field.
 */
MUST_CHECK enum err block_builder_value(struct block_builder *builder, const char *name,
                                        size_t name_size, enum field_type type, uint64_t bits);
MUST_CHECK enum err block_builder_string(struct block_builder *builder, const char *name,
                                         size_t name_size, const void *data, size_t size);

/**
 * Add a field to each of the last `count` rows, which belong to one table. Unless `count` is 1,
 * none of them may have it yet. The errors are those of block_builder_value().
 *
 * present  0 for each row that does not get the field
 * bits     the value of each row. For strings, these are ranges of `text` (column_string.h)
 */
MUST_CHECK enum err block_builder_column(struct block_builder *builder, struct slice name,
                                         enum field_type type, uint32_t count,
                                         const uint8_t *present, const uint64_t *bits,
                                         const char *text);

struct block_number {
    struct slice name; /* Stays where it is, unchanged, until the builder is empty again. */
    enum field_type type;
    uint64_t bits;
};

/** block_builder_value() for each, in a row that has no field yet. Fields in the order of the
 * table's first row are known by the addresses of their names. */
MUST_CHECK enum err block_builder_numbers(struct block_builder *builder,
                                          const struct block_number *numbers, uint32_t count);

/** How far a run of similar rows can go without more memory. */
struct block_run {
    uint32_t rows;       /* So many may be added. */
    uint32_t series_end; /* The numbers of their series must be below this. */
};

/**
 * Check whether a row, and later rows of its table with the same names, can each be added in one
 * step. They must have all fields of the table, which block_builder_numbers() knows by their
 * addresses. This adds nothing, and never allocates memory.
 *
 * series   the number of a series. The next unused number stands for a new series `id` in the table
 *          of the previous row, as block_builder_add_series() would add it
 * Returns  the run, which ends with any other change of the builder. If it has no rows, the row has
 *          to be added with the functions above
 */
struct block_run block_builder_begin_run(struct block_builder *builder, uint32_t series,
                                         uint32_t id, const struct block_number *numbers,
                                         uint32_t count);
/** Add a row of that run. A new series needs an id. */
void block_builder_run_row(struct block_builder *builder, uint32_t series, uint32_t id,
                           int64_t time_ns, const struct block_number *numbers, uint32_t count);

/**
 * Copy the rows of `other`, whose series all have ids, after those of the builder. Its series get
 * the next numbers, as from block_builder_add_series(). An id may be in both: the block lists it
 * once.
 *
 * Errors  ERR_LIMIT: the rows do not fit, or a field has another type; nothing was added.
 *         ERR_NO_MEMORY: the builder must be reset.
 */
MUST_CHECK enum err block_builder_append(struct block_builder *builder,
                                         const struct block_builder *other);

/** Remove the row just begun, because another field of its line is bad. Its series stays. */
void block_builder_undo_row(struct block_builder *builder);

/**
 * Encode everything into a new buf, with `headroom` zeros before the block for an entry's header.
 * buf->size includes both. Afterwards the builder is empty, and keeps its memory. A block without
 * rows is allowed: it only registers its series.
 *
 * fresh_series   may be NULL. Gets the number that block_builder_series() gave to each fresh
 *                series, in the order of the directory. Has room for all series of the builder
 * Errors  ERR_NO_MEMORY: the rows are still there, so try again or reset. ERR_TOO_LARGE: only if
 *         `headroom` is larger than an entry's header, because rows that would not fit have been
 *         refused before.
 */
MUST_CHECK enum err block_builder_finish(struct block_builder *builder, size_t headroom,
                                         struct buf **ret_buf, uint32_t *ret_fresh_series);

/** A block without rows: it only takes a producer's number. As block_builder_finish(). */
MUST_CHECK enum err block_builder_empty(size_t headroom, struct buf **ret_buf);

#endif
