/*
 * scan_top_n.h - collects the top-N rows of a slice from rows that arrive in any order.
 *
 * A slice (scan_slice.h) is the next page of a shard's rows, sorted by group, time and series. This
 * module keeps the first rows in that order, as many as the slice's size and the limit of each
 * group allow. The .c file explains how.
 *
 * Everything is numbered in the direction of the query, so that the numbers always ascend:
 *
 *     tick    a timestamp, which is inverted if the query descends
 *     rank    the position of a series in the order of the keys (catalog_sort.h)
 *     group   the position of a group in that order
 *
 * Memory   Up to SCAN_TOP_N_GROWS times the slice's bytes, and 4 bytes for each rank. One row is
 *          kept whatever its size.
 * Thread   The scan's.
 */
#ifndef STORAGE_SCAN_SCAN_TOP_N_H
#define STORAGE_SCAN_SCAN_TOP_N_H

#include "storage/catalog/catalog_sort.h"
#include "storage/scan/scan_store.h"

enum { SCAN_TOP_N_GROWS = 6 };
#define SCAN_TOP_N_NO_GROUP UINT32_MAX

/** A range of ticks. Both ends are inclusive, and it is empty if `first` is above `last`. */
struct scan_ticks {
    int64_t first, last;
};

/** A position in the order of a slice. */
struct scan_place {
    uint32_t group;
    int64_t tick;
    uint32_t rank;
};

struct scan_top_n {
    const struct scan_decode *decode;    /* Borrowed. */
    const struct catalog_sorted *series; /* Borrowed. */
    bool descending;
    uint64_t bytes_max;
    uint64_t key_size;  /* The mean size of a key. */
    uint64_t key_share; /* An estimate of the bytes of keys for each settled row. */

    uint32_t first_rank; /* The series before this one have ended in earlier slices. */
    uint32_t resumed;    /* The group in which the previous slice ended, or SCAN_TOP_N_NO_GROUP. */
    /* Rows of this group that precede it are rejected. The caller may move it on, and into a later
     * group, once it has offered all those rows. */
    struct scan_place floor;

    struct scan_store store; /* The rows. Those from `settled_end` on are not settled. */
    uint32_t settled_end;
    uint32_t *order; /* Owned: the settled rows of the store, sorted. */
    uint32_t settled, order_capacity;
    uint64_t bytes; /* An estimate of the size of the settled rows as columns. */
    bool full; /* The slice ends at or before the last settled row, and more rows may follow. */
};

/** Start a slice after the row that the query names. `series` has at least one series, and all
 * whose rows will be offered. Call scan_top_n_fini() even after an error. ERR_CORRUPT,
 * ERR_NO_MEMORY. */
MUST_CHECK enum err scan_top_n_init(struct scan_top_n *top, const struct scan_decode *decode,
                                    const struct catalog_sorted *series, uint64_t bytes_max);
void scan_top_n_fini(struct scan_top_n *top); /* A zeroed struct is valid. */

static inline uint32_t scan_top_n_id(const struct scan_top_n *top, uint32_t rank)
{
    return top->series->ids[top->descending ? top->series->count - 1 - rank : rank];
}

static inline uint32_t scan_top_n_group(const struct scan_top_n *top, uint32_t rank)
{
    const uint32_t *groups = top->series->groups, last = top->series->count - 1;

    /* Rows arrive in no order of ranks, so with many series each lookup is a cache miss. */
    if (groups[last] == 0)
        return 0;
    return top->descending ? groups[last] - groups[last - rank] : groups[rank];
}

/** The first rank of a group, or the number of series if there is no such group. */
uint32_t scan_top_n_group_start(const struct scan_top_n *top, uint32_t group);

/** The ticks at which rows of a series may still be taken. */
struct scan_ticks scan_top_n_wanted(const struct scan_top_n *top, uint32_t rank);
/** The ticks at which rows of any series of a group may still be taken. */
struct scan_ticks scan_top_n_group_wanted(const struct scan_top_n *top, uint32_t group);
/** How many more rows the limit of a group allows, beyond the settled ones. */
uint64_t scan_top_n_group_left(const struct scan_top_n *top, uint32_t group);
/** An estimate of how many more rows fit, if a series has this many; at least 1. */
uint64_t scan_top_n_rows_left(const struct scan_top_n *top, double series_rows);

/** Reserve memory for about this many rows, which saves copying them later. ERR_NO_MEMORY. */
MUST_CHECK enum err scan_top_n_expect(struct scan_top_n *top, double rows);
/** Offer rows of one series, whose times ascend. No row may be offered twice. ERR_NO_MEMORY. */
MUST_CHECK enum err scan_top_n_add(struct scan_top_n *top, uint32_t rank,
                                   const struct scan_chunk *chunk, uint32_t start, uint32_t rows);
/** Sort all rows, and drop those that cannot be in the slice. This tightens what is wanted.
 * ERR_NO_MEMORY. */
MUST_CHECK enum err scan_top_n_settle(struct scan_top_n *top);

/** Put the settled rows into empty columns (enum order_column). If their keys are longer than
 * estimated, this leaves out the last rows and sets `full`. ERR_CORRUPT, ERR_NO_MEMORY, ERR_LIMIT,
 * ERR_CANCELED, ERR_TIMEOUT. */
MUST_CHECK enum err scan_top_n_columns(struct scan_top_n *top, struct columns *columns);

#endif
