/*
 * segment_info.h - what the manifest says about a segment.
 *
 * All of it but the size depends only on the log, so it is the same on all replicas.
 */
#ifndef STORAGE_SEGMENT_SEGMENT_INFO_H
#define STORAGE_SEGMENT_SEGMENT_INFO_H

#include <stdint.h>

struct segment_info {
    uint64_t number;
    uint64_t first_index, last_index; /* Log indexes that its rows are from, both inclusive. */
    /* No row in it is hidden by a delete or drop up to this log index. For an open segment this may
     * have grown since: segment_proof.h. */
    uint64_t clean_index;
    uint32_t database; /* Number of the database that all its rows are of. */
    /** The segment's window of time, both ends inclusive. */
    int64_t window_first_ns, window_last_ns;
    uint64_t size; /* Bytes of the file. */
    uint64_t rows, points;
    int64_t time_min_ns, time_max_ns; /* The earliest and the latest time of its rows. */
    /* The latest time of the rows that it was made of: time_max_ns, or later if rows were erased. A
     * database's cutoff above it drops the segment. */
    int64_t bound_ns;
    uint64_t hash; /* The hash of the contents: segment.h. */
    uint32_t groups;
};

#endif
