/*
 * block_reader.h - read a block that came from a socket, a peer or a disk.
 *
 * TRUST    block_view() checks header, sizes and checksums. block_load() decompresses the body and
 *          parses the heads of its sections. The bytes may be anything: no function reads outside
 *          of them or allocates more than BLOCK_BODY_RAW_MAX allows, and damage is ERR_CORRUPT.
 * Thread   One at a time for each struct block. The bytes may be shared.
 */
#ifndef STORAGE_BLOCK_BLOCK_READER_H
#define STORAGE_BLOCK_BLOCK_READER_H

#include <stdbool.h>
#include <stddef.h>

#include "storage/base/attrs.h"
#include "storage/base/bytes.h"
#include "storage/base/err.h"
#include "storage/block/block.h"
#include "storage/codec/column.h"

/** A block whose header, sizes and checksums have been verified. Borrows the bytes. */
struct block_view {
    struct block_header header;
    unsigned id_width;    /* Bits of a known id's distance from the first of its group: 0 to 32. */
    const uint8_t *bases; /* The first id of each group: u32, not aligned. */
    const uint8_t *offsets; /* The distances of known ids, packed. */
    const uint8_t *slots;   /* The ids of fresh series: u32, not aligned. They follow `offsets`. */
    const uint8_t *keys;    /* The keys of fresh series: varint size, bytes. */
    const uint8_t *body;    /* As stored. */
    size_t size;            /* Bytes of the whole block. */
};

/** The id at a place. */
static inline uint32_t block_view_id(const struct block_view *view, uint32_t place)
{
    uint32_t known = view->header.known, id;
    uint64_t bit, word;
    const uint8_t *at;

    if (place >= known) {
        __builtin_memcpy(&id, view->slots + (size_t)(place - known) * sizeof id, sizeof id);
        return id;
    }
    bit = (uint64_t)place * view->id_width;
    at = view->offsets + bit / 8;
    bit %= 8;
    if (at > view->slots - sizeof word) { /* Read from further left: the header is there. */
        bit += 8 * (uint64_t)(at - (view->slots - sizeof word));
        at = view->slots - sizeof word;
    }
    __builtin_memcpy(&word, at, sizeof word);
    __builtin_memcpy(&id, view->bases + place / BLOCK_ID_GROUP * sizeof id, sizeof id);
    /* With width 0 the shift does not matter, but it must be below 64. */
    return id + (uint32_t)(word >> bit % 64 & ((1ull << view->id_width) - 1));
}

/** The ids at places `first` to `end` - 1. */
void block_view_ids(const struct block_view *view, uint32_t first, uint32_t end, uint32_t *ret_ids);
/** The first known place whose id is `id` or above; `known` if there is none. */
uint32_t block_view_from(const struct block_view *view, uint32_t id);

/** The smallest id in the directory. The block has at least one series. */
uint32_t block_view_id_min(const struct block_view *view);
/** The largest id in the directory. The block has at least one series. */
uint32_t block_view_id_max(const struct block_view *view);

/** The first place of a series, at or after place `from`; known + fresh if there is none. */
uint32_t block_view_find(const struct block_view *view, uint32_t id, uint32_t from);

/** False: none of these ids, which ascend, is in the block. True: one may be. */
bool block_view_may_have(const struct block_view *view, const uint32_t *ids, uint32_t count);

/** Check a block and find its parts. If `verify_body` is false, body_crc is not checked: the bytes
 * have been checked before and stayed in memory. ERR_CORRUPT. */
MUST_CHECK enum err block_view(const void *bytes, size_t size, bool verify_body,
                               struct block_view *ret_view);

/** As block_view(), but without any check, for bytes that passed block_view() and stayed in
 * memory. */
struct block_view block_view_again(const void *bytes, size_t size);

/** As block_view(), for bytes that have passed it before: the checksums show that they are the
 * same, so ids and keys are not read. */
MUST_CHECK enum err block_view_intact(const void *bytes, size_t size, bool verify_body,
                                      struct block_view *ret_view);

/** The next key of a fresh series, borrowed. Start with *at = 0. False: there are no more. */
bool block_view_next_key(const struct block_view *view, size_t *at, const char **ret_key,
                         size_t *ret_size);

/** Write the ids of the fresh series, view->header.fresh of them, into their slots and update the
 * checksums. For the leader, before the bytes are shared. `view` was made of `bytes`. */
void block_stamp(void *bytes, struct block_view *view, const uint32_t *ids);

/* ---- Columns ------------------------------------------------------------------------------- */

struct block_field {
    struct slice name;
    enum field_type type;
    uint32_t values; /* Rows that have the field. */
};

/** The rows of one table, or those of a mixed section, whose key has only the database. */
struct block_section {
    const char *table_key; /* Borrowed from the block. */
    size_t table_key_size;
    uint32_t runs; /* A run is all rows of one place. */
    uint32_t rows;
    uint32_t fields;
};

/** A block whose body is decompressed and whose sections are found. Borrows the view's bytes. */
struct block;

MUST_CHECK enum err block_load(const struct block_view *view, struct block **ret_block);
/** As block_load(), with only the sections that may have rows of this table: its own, and the mixed
 * ones of its database. The others are not checked. */
MUST_CHECK enum err block_load_table(const struct block_view *view, struct slice table_key,
                                     struct block **ret_block);
void block_free(struct block *block); /* NULL is allowed. */

/** The view that the block was loaded from. Borrowed. */
const struct block_view *block_viewed(const struct block *block);
uint32_t block_sections(const struct block *block);
/** How many of the sections are mixed (block_mixed.h). They are the first. */
uint32_t block_mixed_sections(const struct block *block);
/** Replace the mixed sections by `count` others, which are encoded as in a body but in any order.
 * It takes over their bytes. ERR_CORRUPT, ERR_NO_MEMORY: the block can then only be freed. */
MUST_CHECK enum err block_replace_mixed(struct block *block, struct bytes *sections,
                                        uint32_t count);
const struct block_section *block_section(const struct block *block, uint32_t at);
const struct block_field *block_field(const struct block *block, uint32_t section, uint32_t field);

/** Decode the place and the row count of each run. Both arrays take section->runs numbers. */
MUST_CHECK enum err block_read_runs(struct block *block, uint32_t section, uint32_t *places,
                                    uint32_t *counts);

/** Runs of a section that follow each other, and their rows. The ends are excluded. */
struct block_part {
    uint32_t first_run, end_run, first_row, end_row;
};

/** As block_read_runs(), with ids for places, and only for a part that has all runs of the series
 * `id_min` to `id_max`. The numbers of other runs are undefined. Like the readers of times, it
 * skips places that it does not need: only block_read_runs(), which admission calls, checks all. */
MUST_CHECK enum err block_read_series(struct block *block, uint32_t section, uint32_t id_min,
                                      uint32_t id_max, uint32_t *ids, uint32_t *counts,
                                      struct block_part *ret_part);

/** Decode the times of a section: section->rows of them. */
MUST_CHECK enum err block_read_times(struct block *block, uint32_t section, int64_t *times_ns);

/** Decode only the times of runs `first` to `end` - 1, each to its own place. The others are
 * undefined. */
MUST_CHECK enum err block_read_some_times(struct block *block, uint32_t section, uint32_t first,
                                          uint32_t end, int64_t *times_ns);

/**
 * Decode one field.
 *
 * present   one byte for each row: 1 if it has the field, else 0
 * values    one u64 for each row: bits as in block_builder_value(), 0 if it has no value. Strings
 *           are places in *ret_strings (column_string.h), which is borrowed from the block and NULL
 *           for other types
 */
MUST_CHECK enum err block_read_field(struct block *block, uint32_t section, uint32_t field,
                                     uint8_t *present, uint64_t *values, const char **ret_strings);

/** As block_read_field(), but only for rows `first` to `end` - 1, each in its own place. The others
 * are undefined. */
MUST_CHECK enum err block_read_some_values(struct block *block, uint32_t section, uint32_t field,
                                           uint32_t first, uint32_t end, uint8_t *present,
                                           uint64_t *values, const char **ret_strings);

/** Decode only the values that a field has, each with its row. */
MUST_CHECK enum err block_read_present(struct block *block, uint32_t section, uint32_t field,
                                       struct column_present *present);

/** The packed times of a section, as column_time_put() wrote them. Borrowed from the block. */
struct reader block_packed_times(const struct block *block, uint32_t section);

/** The packed values of a field, as column_put_values() wrote them. Borrowed from the block. */
struct reader block_packed_field(const struct block *block, uint32_t section, uint32_t field);

#endif
