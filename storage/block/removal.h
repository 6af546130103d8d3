/*
 * removal.h - the record of what one delete removed from one shard (docs/adr/marks.md).
 *
 *     pump,id=1    x x x x x x              x            x: a row that was removed
 *                  '--span---'             span
 *
 * A center or a rollup has rows that this site never had, or no longer has. Repeating a delete's
 * condition there would remove those too. From level 7 on, a mark therefore holds this record of
 * the rows that were actually removed, in place of the tombstone. An uplink also sends it to its
 * center.
 *
 * SPANS     A span has removed rows at both ends, and neighboring rows in it are at most `gap_ns`
 *           apart. A small delete has a span for each row, and a large one joins the rows that are
 *           closest. With the count and the digest, a receiver can verify that it has exactly those
 *           values.
 * PASSES    The series of one pass belong to one table, and occur once. Passes may overlap, since
 *           an uplink gets both the versions that it is known to have sent and those that were in
 *           flight.
 * DIGEST    The digest is the sum, modulo 2^64, of removal_hash() over the values in the
 *           tombstone's fields.
 *
 *     u8 flags | u64 index | i64 time | u32 shard | u64 rows, i64 first, i64 last
 *     string tombstone, without a set of rows
 *     for each series: varint pass, string key, string spans
 *     span: varint first minus the previous last | varint rows
 *           | unless that is 1: varint last minus first, varint gap | u64 digest
 *
 * Thread    Any.
 */
#ifndef STORAGE_BLOCK_REMOVAL_H
#define STORAGE_BLOCK_REMOVAL_H

#include "storage/block/mark.h"
#include "storage/block/tombstone.h"

enum { REMOVAL_SIZE_MAX = MARK_REMOVALS_SIZE_MAX };

/* These numbers are stored. */
enum removal_flags {
    REMOVAL_PRUNING = 1,    /* See tombstone_is_pruning(). */
    REMOVAL_LOCAL = 2,      /* The user has excluded the delete from uplinks and rollups. */
    REMOVAL_PENDING = 4,    /* The leader is still finding the rows, so there are no spans yet. */
    REMOVAL_INCOMPLETE = 8, /* Rows that are in no span may have been removed too. */
    REMOVAL_HIDDEN = 16,    /* It is pending only so that unread rows get counted as lost. */
    REMOVAL_CHECK = 32,     /* For a center: only count the rows in the spans. */
    REMOVAL_FLAGS_END = 64
};

/** All slices are borrowed. */
struct removal {
    uint8_t flags;   /* enum removal_flags */
    int64_t time_ns; /* The site's time when the delete was proposed. */
    uint32_t shard;
    struct mark_gap rows;       /* The rows of all passes, including those that are in no span. */
    struct tombstone tombstone; /* The condition, and the log index of the delete. */
    struct reader series;       /* For removal_next_series(). */
};

struct removal_series {
    uint64_t pass;
    struct slice key;
    struct reader spans; /* For removal_next_span(); there is at least one. They ascend. */
    int64_t last_ns;     /* The end of the span that was read last; 0 at first. */
};

struct removal_span {
    int64_t first_ns, last_ns; /* Both ends are inclusive. */
    uint64_t rows;             /* At least 1. */
    uint64_t gap_ns;           /* The widest gap between two rows; 0 if there is one row. */
    uint64_t digest;
};

/** Whether a delete with these flags is to be repeated by the owner of a mark. */
static inline bool removal_reaches(const struct mark *mark, uint8_t flags)
{
    return mark->wants_deletes && (flags & REMOVAL_LOCAL) == 0 &&
           ((flags & REMOVAL_PRUNING) == 0 || mark->wants_pruning);
}

/** Whether the owner of a mark receives a removal. A continuous query receives all of them, since
 * it must not recompute a window that has lost rows to pruning or to a local delete. */
static inline bool removal_is_shown(const struct mark *mark, uint8_t flags)
{
    return removal_reaches(mark, flags) || (mark->wants_deletes && mark->key.kind == MARK_ROLLUP);
}

/** A time range that includes all rows of a removal, even a pending one, as a gap with count 1. */
struct mark_gap removal_times(const struct removal *removal);

/** Whether the rows of a span are exactly first_ns, first_ns + gap_ns, and so on. */
bool removal_is_regular(const struct removal_span *span);

/** The hash of one value. `bits` of a string are its key_hash(). Sites of different releases
 * compare these, so it may never change. It detects accidents, and is not cryptographic. */
uint64_t removal_hash(int64_t time_ns, uint64_t bits);

/* ---- Writing ------------------------------------------------------------------------------- */

/** Append a removal, with the series that remain in its reader. More series may be appended. */
void removal_put(const struct removal *removal, struct bytes *out);
/** Append a series with `count` spans, at least 1, that ascend and do not overlap. */
void removal_put_series(uint64_t pass, struct slice key, const struct removal_span *spans,
                        uint32_t count, struct bytes *out);
/** Append a series, none of whose spans was read yet, under another key. */
void removal_put_renamed(const struct removal_series *series, struct slice key, struct bytes *out);

/* ---- Reading ------------------------------------------------------------------------------- */

/** Decode and validate untrusted bytes, which the result borrows. Each key must be valid, and
 * belong to a table of the tombstone. ERR_INVALID. */
MUST_CHECK enum err removal_get(struct slice bytes, struct removal *ret_removal);
/** The next series of a removal that was checked. False: there is none. */
bool removal_next_series(struct reader *series, struct removal_series *ret_series);
/** The next span of such a series. False: there is none. */
bool removal_next_span(struct removal_series *series, struct removal_span *ret_span);

/* ---- Lists: for each, by ascending index: string removal ----------------------------------- */

/** Read the next removal of a validated list. `ret_bytes` may be NULL. False: there is none. */
bool removals_next_any(struct reader *list, struct removal *ret_removal, struct slice *ret_bytes);
/** The same for the owner of a mark: hidden ones are skipped. */
bool removals_next(struct reader *list, struct removal *ret_removal, struct slice *ret_bytes);
/** Check a list. ERR_INVALID. */
MUST_CHECK enum err removals_check(struct slice list);

#endif
