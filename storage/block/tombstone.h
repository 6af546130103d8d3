/*
 * tombstone.h - which rows a delete removes: those of one table, of some series, in a span of time.
 *
 *     string table key | i64 first | i64 last | u32 conditions
 *     for each: string tag, string value, u8 negate
 *
 * From level 4 on it may be WIDE. Then the key ends after the name of the database, there are no
 * conditions, and this follows (series_selector.h). A wide one of all times retires its series
 * (retired.h).
 *
 *     string set of tables | string choice of series; empty: all
 *
 * From level 5 on a wide one may be PARTIAL (ADR 62). It then removes only the values of some
 * fields, only the rows of a set (row_set.h), or both. It retires no series, and this follows:
 *
 *     string set of fields; empty: all | string set of rows; empty: all | u32 shard of those rows
 *
 * The same bytes are in the DELETE frame, in the order that the leader makes of it (seal_order.h),
 * and in the manifest until no segment has such rows. Only there may the key of a database stand
 * without tables. It then means all of them, and keeps rows gone whose cutoff was taken back.
 */
#ifndef STORAGE_BLOCK_TOMBSTONE_H
#define STORAGE_BLOCK_TOMBSTONE_H

#include <stdbool.h>

#include "storage/base/attrs.h"
#include "storage/base/bytes.h"
#include "storage/base/err.h"
#include "storage/base/types.h"
#include "storage/text/epoch.h"

enum {
    TOMBSTONE_CONDITIONS_MAX = 32,
    TOMBSTONE_SIZE_MAX = 128 * 1024, /* Bytes: enough for the conditions on any one series. */
    /* A shard lets further deletes wait at this number or these bytes. */
    TOMBSTONES_WAIT_COUNT = 1024,
    TOMBSTONES_WAIT_SIZE = 1024 * 1024,
};

struct tombstone {
    struct slice table_key;
    int64_t first_ns, last_ns; /* Both inclusive. */
    uint32_t condition_count;  /* A series has to meet all conditions; 0: all series do. */
    struct {
        struct slice tag, value; /* The tag has this value. A missing tag has the value "". */
        bool negate;             /* The tag has any other value. */
    } conditions[TOMBSTONE_CONDITIONS_MAX];
    struct slice tables, choice; /* Empty unless it is wide. */
    struct slice fields, rows;   /* Empty unless it is partial. With `rows` there is no choice. */
    uint32_t shard;              /* The shard whose series ids are in `rows`. Otherwise 0. */
    uint64_t index; /* The log index of the order: only rows before it are deleted. Not encoded. */
};

void tombstone_put(const struct tombstone *tombstone, struct bytes *out);
/** Decode untrusted bytes, which the result borrows. `index` is 0. ERR_INVALID. */
MUST_CHECK enum err tombstone_get(const void *bytes, size_t size, struct tombstone *ret);

/** The table of a tombstone that is not wide. Empty: it is about all tables of its database. */
struct slice tombstone_only_table(const struct tombstone *tombstone);
/** Whether the tombstone is about rows of that table. */
bool tombstone_has_table(const struct tombstone *tombstone, struct slice table_key);

static inline bool tombstone_is_wide(const struct tombstone *tombstone)
{
    return tombstone->tables.size > 0;
}

static inline bool tombstone_is_partial(const struct tombstone *tombstone)
{
    return tombstone->fields.size > 0 || tombstone->rows.size > 0;
}

static inline bool tombstone_has_all_times(const struct tombstone *tombstone)
{
    return tombstone->first_ns == INT64_MIN && tombstone->last_ns == INT64_MAX;
}

/** Whether it removes all values of its fields, or of its tables, so that their types are freed. */
static inline bool tombstone_frees_types(const struct tombstone *tombstone)
{
    return tombstone->condition_count == 0 && tombstone->choice.size == 0 &&
           tombstone->rows.size == 0 && tombstone_has_all_times(tombstone);
}

/** Whether it removes all rows of its tables. */
static inline bool tombstone_is_whole(const struct tombstone *tombstone)
{
    return tombstone_frees_types(tombstone) && tombstone->fields.size == 0;
}

/** Whether the inclusive times of a delete only have an upper bound. Programs write 0 for no lower
 * bound, so one at or before 1970 counts as none, unless the upper one is before 1990 too. */
static inline bool tombstone_has_only_end(int64_t first_ns, int64_t last_ns)
{
    return last_ns != INT64_MAX &&
           (first_ns == INT64_MIN || (first_ns <= 1 && last_ns / 1000000000 >= EPOCH_1990_S));
}

/** Whether it only has an upper bound on time. Such a delete frees space, as retention does, so it
 * changes neither rollups nor, by default, a center. */
static inline bool tombstone_is_pruning(const struct tombstone *tombstone)
{
    return tombstone_has_only_end(tombstone->first_ns, tombstone->last_ns) &&
           tombstone->condition_count == 0 && tombstone->choice.size == 0 &&
           !tombstone_is_partial(tombstone);
}

/* The generations of the encoding. Each one can express everything that the earlier ones can. */
enum tombstone_form {
    TOMBSTONE_OF_TABLE,
    TOMBSTONE_OF_DATABASE,
    TOMBSTONE_WIDE,
    TOMBSTONE_EXTENDED, /* Partial, or with a tag value over NAME_SIZE_MAX bytes. */
    TOMBSTONE_RANGES,   /* Its set of rows has a range. */
};
/** The oldest form that can express a tombstone. */
enum tombstone_form tombstone_form(const struct tombstone *tombstone);

/** Whether a series of the table meets the conditions. */
bool tombstone_matches(const struct tombstone *tombstone, struct slice series_key);

/* ---- Lists: for each, ascending: u64 index, string tombstone ------------------------------- */

void tombstones_add(struct bytes *list, uint64_t index, struct slice tombstone);
/** The next tombstone of a list that has been checked. False: there is none. *ret_bytes is the
 * encoded tombstone. Both results may be NULL. */
bool tombstones_next(struct reader *list, struct tombstone *ret_tombstone, struct slice *ret_bytes);
/** The oldest form that can express every tombstone of a list. */
enum tombstone_form tombstones_form(const struct bytes *list);
uint32_t tombstones_count(const struct bytes *list);
/** Decode the tombstones up to log index `upto` into an array, which the caller frees. They borrow
 * from the list. ERR_NO_MEMORY. */
MUST_CHECK enum err tombstones_parse(const struct bytes *list, uint64_t upto,
                                     struct tombstone **ret_tombstones, uint32_t *ret_count);
/** Check a list that comes from a disk. ERR_CORRUPT. */
MUST_CHECK enum err tombstones_check(const void *bytes, size_t size);

#endif
