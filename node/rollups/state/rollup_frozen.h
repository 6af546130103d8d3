/*
 * rollup_frozen.h - the rows that pruning and local deletes have removed from a source.
 *
 * Such a delete is meant to leave the rollups as they are. If one of its windows were computed
 * again, for example because of a late row, a complete result would be replaced with one from the
 * few rows that remain. Those windows are therefore *frozen*: a round neither writes nor clears
 * them. The list of frozen rows is part of the state in the marks (rollup_state.h):
 *
 *     for each item: string table | u8 is of one series | string tags | i64 first | i64 last
 *     tags: for each: string name, string value
 *
 * A list has at most ROLLUP_FROZEN_SIZE_MAX bytes. Disjoint ranges stay apart until it grows beyond
 * that. Then the items of each series are merged, then those of each table, and finally all of
 * them. A list may thus come to cover more of the past than was added, but never less.
 *
 * A frozen window gets no result for the rows that are still to come, so merging has two limits:
 *
 * 1. It never covers a future window, nor an open one that has lost no row.
 * 2. It spreads an open window to other series or tables only if the items in open windows take
 *    more than ROLLUP_FROZEN_OPEN_SIZE_MAX bytes, although each series has only one.
 *
 * Memory   A failed allocation sets `list->failed`.
 * Thread   Any.
 */
#ifndef NODE_ROLLUPS_STATE_ROLLUP_FROZEN_H
#define NODE_ROLLUPS_STATE_ROLLUP_FROZEN_H

#include "storage/base/bytes.h"
#include "storage/base/types.h"

enum { ROLLUP_FROZEN_SIZE_MAX = 8 * 1024, ROLLUP_FROZEN_OPEN_SIZE_MAX = 6 * 1024 };

/** The present, which a full list has to spare. */
struct rollup_present {
    int64_t open_ns; /* The start of the earliest window that is still open. */
    int64_t now_ns;  /* No delete in the list is later than this. */
};

/** One item of a list. Its slices are borrowed. */
struct rollup_frozen {
    struct slice table; /* If empty, the item covers all tables. */
    /* If true, the item covers only the series with exactly `tags`. If false, it also covers series
     * with further tags. */
    bool is_series;
    struct slice tags;
    int64_t first_ns, last_ns; /* Both inclusive. */
};

/** Read the next tag from the `tags` of an item. Returns false at their end. */
bool rollup_frozen_next_tag(struct reader *tags, struct tag *ret_tag);
/** Whether the `tags` of an item include `tag`, with the same value. */
bool rollup_frozen_has_tag(struct slice tags, struct tag tag);

/** Add an item, which must not borrow from the list. If the list already covers it, nothing
 * changes. */
void rollup_frozen_add(struct bytes *list, const struct rollup_frozen *item,
                       struct rollup_present present);
/** Add the items of a stored list. One that reaches into the future stays whole: the clock may have
 * been set back, and its windows may hold the only copy of their results. */
void rollup_frozen_load(struct bytes *list, struct slice stored, struct rollup_present present);
/** Append a stored list without the times of `released`. If that has a table, only the items of
 * this table change. Returns whether any did. The result may exceed ROLLUP_FROZEN_SIZE_MAX. */
bool rollup_frozen_release(struct slice stored, const struct rollup_frozen *released,
                           struct bytes *out);
/** Remove the items that end before the retention cutoff, which protects their windows from now
 * on. */
void rollup_frozen_expire(struct bytes *list, int64_t cutoff_ns);
/** Read the next item. Returns false at the end of the list, and also for invalid bytes, in which
 * case `list->bad` is set. */
bool rollup_frozen_next(struct reader *list, struct rollup_frozen *ret_item);

#endif
