/*
 * scan_pick.h - of the series of a scan, the next ones in the order of a slice.
 *
 * Each call reads the keys of all series once, and holds only the first ones.
 *
 * Errors   ERR_NO_MEMORY, ERR_CORRUPT, ERR_CANCELED, ERR_TIMEOUT
 * Thread   The scan's.
 */
#ifndef STORAGE_SCAN_SCAN_PICK_H
#define STORAGE_SCAN_SCAN_PICK_H

#include "storage/scan/scan_kept.h"

struct scan_picked {
    uint32_t id;
    struct order_key key; /* It borrows from `text`. */
    char text[];
};

/** Zeroed, but for the first four members, it is ready. */
struct scan_pick {
    struct scan_kept *kept;       /* Borrowed. */
    const struct scan_match *all; /* Borrowed. */
    /* Of the picked series, both above 0. Picking takes twice as much for a moment. */
    uint64_t count_max, bytes_max;

    struct scan_picked **series; /* Owned, with what they point to: in order. */
    uint32_t count, capacity;
    uint64_t bytes;
    bool more;    /* Series may follow. */
    bool partial; /* All are of one group, which may have more. Else their groups are whole. */
};

void scan_pick_fini(struct scan_pick *pick);

/** Pick from the groups behind those that were picked before; at first, from the slice's start. */
MUST_CHECK enum err scan_pick_next(struct scan_pick *pick);
/** Put the rest of a partial group into `rest`, which has room for all series. */
MUST_CHECK enum err scan_pick_rest(struct scan_pick *pick, struct scan_match *rest);

#endif
