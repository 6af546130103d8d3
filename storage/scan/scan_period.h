/*
 * scan_period.h - loads the segments of a scan for first or last rows, a period at a time.
 *
 *     segments   ---- ---- ---- ---- ---- ---- ---- ---- ---- ---- ---- ---- ---- ---- ----
 *     late rows                                  ------------------------------------
 *     periods    |   third      |                second                 |      first      |
 *
 * A *period* is a range of time at the wanted end of what a scan has not read yet. Its sources are
 * those of the head, and the groups of every segment that overlaps it. So each row of the period is
 * seen with all its overwrites, and the scan treats it like any other region. The first period has
 * a few segments, and each later one twice as many. The scan stops as soon as no other row can win.
 * Segments are left out if they are known to lack the series or the fields that it still needs.
 *
 * A snapshot without a timeline (snapshot.h) has all its sources already, and is one period.
 *
 * Memory   The sources of one period.
 * Thread   The scan's.
 */
#ifndef STORAGE_SCAN_SCAN_PERIOD_H
#define STORAGE_SCAN_SCAN_PERIOD_H

#include "storage/scan/scan_fields.h"
#include "storage/snapshot/timeline.h"

/** The series that a scan still needs have IDs in this range. Both ends are inclusive. */
struct scan_period_ids {
    uint32_t min, max;
};

struct scan_period {
    /* What the scan reads: a shallow copy of its snapshot, with the sources below. */
    struct snapshot snapshot;
    struct bytes sources; /* Owned. They borrow from the scan's snapshot. */
    size_t head_size;     /* The size of those at their end, which belong to every period. */

    struct cutoff cutoff;
    struct scan_fields fields; /* The caller settles columns here. */

    /* Unless `segments` is 0, the sources have all needed values of these times and series. */
    struct timeline_range times;
    struct scan_period_ids ids;
    uint32_t segments; /* The number of segments for which the times were chosen. */
};

/** Take over `sources`, which are all that the scan needs apart from the snapshot's timeline. All
 * pointers are borrowed. `decode` has to be initialized before the first period is entered. */
void scan_period_init(struct scan_period *period, const struct snapshot *snapshot,
                      const struct query *query, const struct scan_decode *decode,
                      struct bytes *sources);
void scan_period_fini(struct scan_period *period); /* A zeroed struct is valid. */

/** Begin another search, which needs all columns again. A zeroed struct is valid. */
void scan_period_restart(struct scan_period *period);

/**
 * Load the period at one end of a range, unless it is loaded. Earlier sources become invalid.
 *
 * times    the range, which is not empty; afterward its part that the period covers
 * Errors   those of scan_load(), after which the period can only be freed
 */
MUST_CHECK enum err scan_period_enter(struct scan_period *period, bool newest,
                                      struct scan_period_ids ids, struct timeline_range *times);

/** Load all of a range as one period. The errors are those of scan_period_enter(). */
MUST_CHECK enum err scan_period_load(struct scan_period *period, struct timeline_range times);

/** Remove the part that scan_period_enter() has returned from its range. False: nothing is left,
 * and the range is unchanged. */
bool scan_period_leave(struct timeline_range part, struct timeline_range *times);

#endif
