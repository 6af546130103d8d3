/*
 * timeline.h - an index of the segments of one database, by time.
 *
 * A shard of ten years has tens of thousands of segments, and most queries need a few. The store
 * therefore builds a timeline when a database is first queried, and drops it when its segments
 * change. A timeline is immutable and holds a reference to each segment, so a scan can keep all of
 * them with one reference, and pick those that it needs as it goes.
 *
 * Segments may overlap in time, and their log order need not follow time.
 *
 * Memory   40 bytes for each segment.
 * Thread   Any.
 */
#ifndef STORAGE_SNAPSHOT_TIMELINE_H
#define STORAGE_SNAPSHOT_TIMELINE_H

#include <stdbool.h>
#include <stdint.h>

struct segment;
struct timeline;

/** Both ends are inclusive. */
struct timeline_range {
    int64_t from_ns, last_ns;
};

/** Index those of `segments`, which are in log order, that belong to a database. The caller gets
 * one reference. NULL: there is no memory. */
struct timeline *timeline_new(struct segment *const *segments, uint32_t count, uint32_t database);
/** Take one more reference. Returns `timeline`. */
struct timeline *timeline_ref(struct timeline *timeline);
void timeline_unref(struct timeline *timeline); /* NULL is allowed. */

/** How many segments have a time range that overlaps this one. */
uint32_t timeline_count(const struct timeline *timeline, struct timeline_range range);

/**
 * The next of those segments in log order, borrowed from the timeline.
 *
 * at       0 at first, then as the last call left it
 * Returns  NULL after the last one
 */
struct segment *timeline_next(const struct timeline *timeline, struct timeline_range range,
                              uint32_t *at);

/** The oldest part of a range in which `count` segments end, or with `newest` its newest part in
 * which so many begin. That is all of it if it has no more segments than these. The range must not
 * be empty, and `count` is at least 1. */
struct timeline_range timeline_edge(const struct timeline *timeline, struct timeline_range range,
                                    bool newest, uint32_t count);

#endif
