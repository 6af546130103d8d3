/*
 * segment_layout.h - which tables and fields a segment has.
 *
 * A segment's *layout* is the list of its tables, with the fields of each. Most segments of a
 * database have the same one. A segment remembers a hash of it after its directory has left the
 * cache, so a reader that looks for a field has to examine only one segment of each layout.
 *
 * Thread   Any.
 */
#ifndef STORAGE_SEGMENT_SEGMENT_LAYOUT_H
#define STORAGE_SEGMENT_SEGMENT_LAYOUT_H

#include "storage/segment/segment.h"

/** The hash of the layout, or 0 until the segment has been held once. It need not be held now. */
uint64_t segment_layout_hash(const struct segment *segment);

/** The table with this number, borrowed while the segment is held. NULL: it has no such rows. */
const struct segment_table *segment_layout_table(const struct segment *segment, uint32_t number);

#endif
