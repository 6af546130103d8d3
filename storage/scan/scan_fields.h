/*
 * scan_fields.h - tells a scan for first or last rows which segments have a field that it needs.
 *
 * Such a scan goes on while a value is missing. That may be forever: the field may belong to the
 * series of another shard, and a query without a list of fields cannot know that it has seen all.
 * A segment's directory lists its fields, however, and one directory stands for all segments with
 * the same layout (segment_layout.h).
 *
 * At first, the scan needs all fields that the query selects or filters by. It then *settles* each
 * column whose remaining values cannot change the result.
 *
 * Errors   None. A segment counts as needed unless the opposite is proven, so one that cannot be
 *          read fails the scan when it is loaded.
 * Memory   A byte for each column.
 * Thread   The scan's.
 */
#ifndef STORAGE_SCAN_SCAN_FIELDS_H
#define STORAGE_SCAN_SCAN_FIELDS_H

#include "storage/scan/scan_decode.h"

enum { SCAN_FIELDS_LAYOUTS = 32 };

struct scan_fields {
    const struct scan_decode *decode; /* Borrowed. The caller sets it in a zeroed struct. */
    bool *is_settled;                 /* Owned: by column. NULL while none is. */
    uint32_t capacity;
    /* Earlier results of scan_fields_needs(). A layout's hash selects its element. */
    struct scan_fields_layout {
        uint64_t hash;
        bool is_needed;
    } layouts[SCAN_FIELDS_LAYOUTS];
};

/** Free the memory. The struct stays valid, and no column is settled any more. */
void scan_fields_fini(struct scan_fields *fields);

/** Settle a column. The query must have no condition on fields, since that needs all values of a
 * row. Without memory, the column stays as it is. */
void scan_fields_settle(struct scan_fields *fields, uint32_t column);
bool scan_fields_is_settled(const struct scan_fields *fields, uint32_t column);

/** Whether the segment may have a needed field in the query's table. May block on the disk. */
bool scan_fields_needs(struct scan_fields *fields, const struct segment *segment);

#endif
