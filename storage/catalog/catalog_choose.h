/*
 * catalog_choose.h - the series that a tombstone is about.
 *
 *     run      sets of values --> sorted ranks --> held against the columns of 64 series at once
 *     young    key by key
 *
 * Both ways give what tombstone_has_table() and tombstone_matches() say of the keys. They have to:
 * at one log index a series may be in a run on one replica, and young on another.
 *
 * Thread   Any.
 */
#ifndef STORAGE_CATALOG_CATALOG_CHOOSE_H
#define STORAGE_CATALOG_CATALOG_CHOOSE_H

#include "storage/block/tombstone.h"
#include "storage/catalog/catalog.h"

/** Series `first` + n is chosen if bit n of `mask` is set. Some bit is. Ids ascend. */
typedef void (*catalog_choose_cb)(void *ctx, uint32_t first, uint64_t mask);

/**
 * Take one step. It looks at some series in any case, and ends with a part, or after `time_ns`.
 *
 * next     the first id to look at, below view->count; it is moved on
 * Errors   ERR_CORRUPT, ERR_NO_MEMORY
 */
MUST_CHECK enum err catalog_choose(const struct catalog_view *view,
                                   const struct tombstone *tombstone, uint64_t time_ns,
                                   catalog_choose_cb chosen, void *ctx, uint32_t *next);

#endif
