/*
 * series_unknown.h - the windows that a fill must leave null, because a staleness marker has ended
 * the value (storage/query/marker.h).
 *
 *     rows                    5     .     M     .     7        M is a marker.
 *     fill(previous)          5     5     -     -     7        The value holds up to the marker.
 *     fill(linear)            5     -     -     -     7        No line crosses a marker.
 *
 * The shards report only the times of the first and last marker and reading of each window. That is
 * enough, because a fill concerns only windows without readings. All series of a group count as one
 * line, as they do for the fill itself, and a reading wins over a marker of the same time.
 *
 * To search for markers, a shard must decode all floats that are not decimal. So a search begins
 * only at the first empty window. Before the time range it could take years of rows, and a *probe*
 * usually replaces it: the last value including NaNs, which the index knows. Only if that is later
 * than the start value, and is no marker itself, may it hide one.
 *
 * Memory   16 bytes for each of those markers, in the set's arena.
 * Thread   The job's.
 */
#ifndef NODE_QUERY_CORE_SERIES_UNKNOWN_H
#define NODE_QUERY_CORE_SERIES_UNKNOWN_H

#include "node/query/core/series_set.h"
#include "storage/text/windows.h"

/** Columns of a set, of which only the timestamps count. 0 stands for an empty one. */
struct series_unknown {
    uint32_t filled; /* The column that is filled. */
    bool is_plain;   /* It has a value in exactly the windows with readings, and no transform. */
    uint32_t markers, readings; /* The last of each window. */
    /* The first of each window, for a fill that also uses later values. */
    uint32_t first_markers, first_readings;
    uint32_t start_marker, start; /* The last marker and reading before the time range. */
    uint32_t probe;               /* This one's values count too. */
};

/** The time in [from_ns, to_ns) from which markers can change the fill, or to_ns if they cannot. */
int64_t series_unknown_search_within(const struct series_set *set,
                                     const struct series_unknown *from,
                                     const struct windows *windows, int64_t from_ns, int64_t to_ns);

/** The same for the time before a range that begins at `range_ns`. */
int64_t series_unknown_search_before(const struct series_set *set,
                                     const struct series_unknown *from, bool is_probed,
                                     int64_t range_ns);

/** In each series, replace the column `markers` with the unknown periods, or with NULL if there are
 * none. ERR_LIMIT, ERR_BUSY, ERR_NO_MEMORY. */
MUST_CHECK enum err series_unknown_find(struct series_set *set, const struct series_unknown *from,
                                        const struct windows *windows);

/** Whether the window that starts at a time is unknown. `periods` is such a column, or NULL. */
bool series_unknown_has(const struct series_run *periods, int64_t start_ns);

#endif
