/*
 * catalog_choose.h - finds the series that a tombstone selects.
 *
 * Parsing every key of a large catalog would take too long, so the two kinds of parts are searched
 * differently:
 *
 *     a run             sets of values --> sorted ranks --> compared with 64 series at a time
 *     unsealed series   key by key
 *
 * Both methods must agree with tombstone_has_table() and tombstone_matches(), because at one log
 * index a series may be in a run on one replica, and still unsealed on another.
 *
 * Thread   Any.
 */
#ifndef STORAGE_CATALOG_CATALOG_CHOOSE_H
#define STORAGE_CATALOG_CATALOG_CHOOSE_H

#include "storage/block/tombstone.h"
#include "storage/catalog/catalog.h"

/** The series at position `first` + n is selected if bit n of `mask` is set. At least one bit is,
 * and positions ascend from call to call. */
typedef void (*catalog_choose_cb)(void *ctx, uint32_t first, uint64_t mask);

/**
 * Perform one step of the search. It always examines some series, and stops at the end of a part of
 * the catalog, or after `time_ns`.
 *
 * next     the first position to examine, below view->series; it is advanced
 * Errors   ERR_CORRUPT, ERR_NO_MEMORY
 */
MUST_CHECK enum err catalog_choose(const struct catalog_view *view,
                                   const struct tombstone *tombstone, uint64_t time_ns,
                                   catalog_choose_cb chosen, void *ctx, uint32_t *next);

#endif
