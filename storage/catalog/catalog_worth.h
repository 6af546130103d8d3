/*
 * catalog_worth.h - decides which series are worth forgetting now.
 *
 * To remove a series, a seal rewrites its run and all later ones. That must be paid for by what it
 * removes, or a few dead series would make every seal rewrite a large run. Series are therefore
 * forgotten from the oldest part on of which, with the later ones, they are at least a quarter. So
 * at most three series are copied for each that goes, and the dead ones that stay are less than a
 * quarter of the catalog.
 *
 * Thread   Any.
 */
#ifndef STORAGE_CATALOG_CATALOG_WORTH_H
#define STORAGE_CATALOG_CATALOG_WORTH_H

#include "storage/catalog/catalog.h"

enum {
    CATALOG_WORTH_PART = 4,
    CATALOG_WORTH_TABLE = 16, /* A table takes the memory of so many series, and counts as such. */
    /* Forgetting costs a seal, so it waits for this many series, or for this part of them all. */
    CATALOG_WORTH_SERIES = 1024,
    CATALOG_WORTH_ALL_PART = 16,
};

/** Reduce a set of the view's positions (position_set.h) to those that are worth it, and count
 * them. ERR_NO_MEMORY. */
MUST_CHECK enum err catalog_worth_keep(const struct catalog_view *view, struct buf *positions,
                                       uint32_t *ret_count);

#endif
