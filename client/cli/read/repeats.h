/*
 * repeats.h - detects that a value of an import replaces an earlier one.
 *
 * Two values meet if they have the same table, tags, timestamp and field. That happens when tags
 * are mistaken for fields, when timestamps are too coarse, or when files overlap.
 *
 * Values are remembered by hashes of at least 16 bits, in entries of up to 8 fields of a row. All
 * are compared until there are REPEATS_EXACT entries. From then on, the last 65,000 entries and an
 * even sample of the older ones are kept. Neighboring repeats are then still found, and so is a
 * second series with the timestamps of the first, however long that is.
 *
 * The range of each series' timestamps is never forgotten, so a row outside of it is known to be
 * new. Series share the places for these ranges, which can only make one seem wider.
 *
 * Most files are sorted by time, so all their rows are new. Entries are therefore only appended to
 * a log, until the first row within its range needs them in a hash table.
 *
 * Memory    Up to 40 MiB, and 20 MiB more while it grows.
 * Thread    The caller's.
 */
#ifndef CLIENT_CLI_READ_REPEATS_H
#define CLIENT_CLI_READ_REPEATS_H

#include "client/common/formats/line_protocol.h"

enum { REPEATS_EXACT = 5 << 17 };

/** A zeroed struct is empty. */
struct repeats {
    struct repeats_entry *log;     /* Owned: up to REPEATS_EXACT. NULL if there is a table. */
    struct repeats_entry *entries; /* Owned: the table, or NULL. There are 2^bits. */
    unsigned bits;
    uint32_t used;
    uint64_t added;               /* Entries so far, including the forgotten ones. */
    struct repeats_range *ranges; /* Owned. */
    uint64_t series_hash;         /* Of the row that has begun. */
    uint64_t row_hash;            /* Of the series and the timestamp of the row that has begun. */
    bool has_forgotten;
};

struct repeats_value {
    uint64_t column; /* Equal for equal fields. The fields of a table should have close numbers. */
    uint64_t hash;
};

/** What the values of a row have met. */
struct repeats_result {
    uint32_t changed, same; /* Values that met another value, and an equal one. */
    uint64_t line;          /* The line of a changed one's predecessor. */
    bool is_within; /* The row may lie within the range of its series' earlier timestamps. */
};

/** Forget all rows, and free the memory. */
void repeats_clear(struct repeats *repeats);

/** A hash of the table, the tags in any order, and `extra`. */
uint64_t repeats_series_hash(const struct line *row, struct slice extra);

/** Begin a row, whose first field has this column. The table is too large for the cache, so the
 * caller should convert the values before it adds them. */
void repeats_begin(struct repeats *repeats, const struct line *row, uint64_t column);
/** The same for a row of the series that has begun last. */
void repeats_continue(struct repeats *repeats, const struct line *row, uint64_t column);

/** Remember that row, with one of `values` for each of its fields. `line` never decreases.
 * Errors: ERR_NO_MEMORY. */
MUST_CHECK enum err repeats_add(struct repeats *repeats, const struct line *row,
                                const struct repeats_value *values, uint64_t line,
                                struct repeats_result *ret_result);

#endif
