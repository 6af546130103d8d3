/*
 * section_mask.h - the values and rows that partial tombstones (tombstone.h) hide in one section.
 *
 *     a tombstone with fields      hides their values, and the rows that have no other value
 *     one with only a row set      hides those rows
 *
 * Once a section is masked, its reader (section.h) reports hidden values as absent, and offers no
 * index for their fields. The caller skips the hidden rows. Each version of a row can be masked
 * separately, because a tombstone hides all older versions alike, so that none of them can
 * reappear.
 *
 * Memory   About 30 bytes for each row of the largest masked section. The reader owns it.
 * Thread   The reader's.
 */
#ifndef STORAGE_SNAPSHOT_SECTION_MASK_H
#define STORAGE_SNAPSHOT_SECTION_MASK_H

#include "storage/catalog/catalog_deleted.h"
#include "storage/snapshot/section.h"

/**
 * Mask the current section, until the reader opens another source or masks another section.
 *
 * tombstones, deleted   borrowed for that long; `deleted` was created for these tombstones
 * Errors                ERR_CORRUPT, ERR_IO, ERR_NO_MEMORY
 */
MUST_CHECK enum err section_mask_apply(struct section_reader *reader,
                                       const struct tombstone *tombstones, uint32_t count,
                                       struct catalog_deleted *deleted);

/** For each row of the current section, 1 if it is hidden. NULL: the section is not masked. */
const uint8_t *section_mask_rows(const struct section_reader *reader);

/* ---- For section.c ------------------------------------------------------------------------- */

/** How many values of a field the mask hides in the current section. */
uint32_t section_mask_count(const struct section_reader *reader, uint32_t field);
/** Clear the hidden values in rows `first` to `end` - 1 of a decoded field. Errors as above. */
MUST_CHECK enum err section_mask_clear(struct section_reader *reader, uint32_t field,
                                       uint32_t first, uint32_t end, uint8_t *present,
                                       uint64_t *values);
/** The same for a field that was decoded without the rows that lack it. */
MUST_CHECK enum err section_mask_remove(struct section_reader *reader, uint32_t field,
                                        struct column_present *present);
void section_mask_free(struct section_mask *mask); /* NULL is allowed. */

#endif
