/*
 * segment_check.h - check everything that a segment file says, for tools.
 *
 *     every checksum      of frames and indexes; opening has checked header, footer and directory
 *     every byte          frames follow each other without a gap, and so do groups
 *     the index           is worked out again from the columns: counts, ranges, smallest, largest,
 *                         sum, first, last
 *     the order of rows   by series and time, across chunks and groups, none twice
 *     the hash            of all contents is the one in the footer
 *
 * After a fault the check goes on with what does not depend on it. So one run finds all faults, and
 * reports a damaged frame once, not once a chunk. At most one group's frames are in memory.
 *
 * Thread    Any; it blocks on the disk.
 */
#ifndef STORAGE_VERIFY_SEGMENT_CHECK_H
#define STORAGE_VERIFY_SEGMENT_CHECK_H

#include "storage/catalog/catalog.h"
#include "storage/segment/segment.h"
#include "storage/verify/damage.h"

/**
 * Check an open segment; `series`, if not NULL, must know every series of it in the right table.
 * If the segment `is_replaced` by a compaction that this replica has yet to build, it may also have
 * series that were forgotten.
 *
 * Errors  ERR_NO_MEMORY. Everything that is wrong with the file is a report, not an error.
 */
MUST_CHECK enum err segment_check(const struct segment *segment, const struct catalog_view *series,
                                  bool is_replaced, struct damage_sink *sink);

#endif
