/*
 * section_mixed.h - finds the tables of a mixed section (storage/block/block_mixed.h).
 *
 * A query for one table reads a mixed section as it is, and so does a seal. The few readers of all
 * tables that apply deletes, which name tables, have it split into a section for each.
 *
 * Thread   One at a time for each block.
 */
#ifndef STORAGE_SNAPSHOT_SECTION_MIXED_H
#define STORAGE_SNAPSHOT_SECTION_MIXED_H

#include "storage/block/block_reader.h"
#include "storage/catalog/catalog.h"

/** Find the position of a series' table. It is CATALOG_NONE if the series is forgotten, whose rows
 * are all hidden. ERR_CORRUPT: the catalog has never had the series, or cannot be read. */
MUST_CHECK enum err section_mixed_table(const struct catalog_view *series, uint32_t id,
                                        uint32_t *ret_position);

/** Replace each mixed section of a block by sections of its tables, without forgotten series.
 * ERR_CORRUPT, ERR_NO_MEMORY: the block can then only be freed. */
MUST_CHECK enum err section_mixed_split(struct block *block, const struct catalog_view *series);

#endif
