/*
 * store_mixed.h - lets the leader check the field types of a mixed section
 * (storage/block/block_mixed.h), whose tables only the catalog knows.
 *
 * A lookup in the schema for each table of each block would cost as much as the sections that a
 * mixed one replaces. So the store remembers which tables have passed with which fields.
 *
 * Memory   About 128 KiB and the names of the fields, from the first mixed section on.
 * Thread   The worker's.
 */
#ifndef STORAGE_STORE_MIXED_H
#define STORAGE_STORE_MIXED_H

#include "storage/block/block_reader.h"

struct store;
struct store_mixed;

/** Check the section's fields against one of its tables. Any result but ERR_OK ends the search. */
typedef enum err (*store_mixed_cb)(void *arg, struct slice table_key);

/**
 * Call `check` for each table of a mixed section, unless it has passed with the same fields before.
 * Series that the catalog lacks are left to admission, which rejects them.
 *
 * schema_version   changes whenever a result of `check` may have become wrong
 * Errors           that of `check`; ERR_INVALID: the section is corrupt, or has a series of another
 *                  database, for which `check` is not called; ERR_NO_MEMORY
 */
MUST_CHECK enum err store_mixed_check(struct store *store, struct block *block, uint32_t section,
                                      uint64_t schema_version, store_mixed_cb check, void *arg);

void store_mixed_free(struct store_mixed *mixed); /* NULL is allowed. */

#endif
