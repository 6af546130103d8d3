/*
 * scan_regions.h - a scan, cut into regions of series and time that fit its memory.
 *
 *     series |  .-------.---.---.      A region that does not fit is halved: by time first (so each
 *            |  |       |   |   |      block is decoded about once), or by series first (so rows
 *            |  '-------'---'---'      come by series, then by time).
 *            '------------------- time
 *
 * Thread   The scan's.
 */
#ifndef STORAGE_SCAN_SCAN_REGIONS_H
#define STORAGE_SCAN_SCAN_REGIONS_H

#include "storage/scan/scan_merge.h"
#include "storage/scan/scan_period.h"

struct scan_regions {
    const struct query *query; /* NULL: a digest. */
    const struct scan_limits *limits;
    struct scan_match match;
    /* It has the sources that `decode` reads, if the snapshot has a view of the head or a
     * timeline. */
    struct scan_period period;
    struct scan_decode decode;
    struct scan_collect collect;
    /* Bytes of a collected row: a guess at first, then measured. 0: do not estimate, only try. */
    double row_size;
    /* Series are also halved while a region is estimated at more than this; 0: they are not. */
    uint64_t preferred_bytes;
};

enum scan_order {
    SCAN_BY_TIME,      /* Halve the time; once it is too short, the series. */
    SCAN_BY_SERIES,    /* Halve the series; if there is one left, the time. */
    SCAN_WHOLE_SERIES, /* Halve the series only. */
};

enum scan_fit {
    SCAN_FITS,            /* The region is done. */
    SCAN_TOO_MANY_ROWS,   /* Nothing was handed out: halve it. */
    SCAN_TOO_MANY_SERIES, /* Nothing was handed out: halve its series, not its time. */
};

/** Works on one region. An error ends the scan. */
typedef enum err (*scan_regions_cb)(void *arg, const struct scan_region *region,
                                    enum scan_fit *ret_fit);

/** Find the series of a query; NULL for a digest. All pointers are borrowed. ERR_NO_MEMORY,
 * ERR_CANCELED, ERR_TIMEOUT; ERR_TOO_LARGE: `limits->values_left` does not cover the scan. */
MUST_CHECK enum err scan_regions_init(struct scan_regions *regions, const struct snapshot *snapshot,
                                      const struct query *query, const struct scan_limits *limits);
/** As scan_regions_init(), with a match that the caller has found. Only on success does it become
 * regions->match, which scan_regions_fini() frees. */
MUST_CHECK enum err scan_regions_init_matched(struct scan_regions *regions,
                                              const struct snapshot *snapshot,
                                              const struct query *query,
                                              const struct scan_limits *limits,
                                              const struct scan_match *match);
void scan_regions_fini(struct scan_regions *regions);

/** Call `work` for regions that together are all that the query asks for. Its errors; ERR_LIMIT:
 * even the smallest region does not fit. */
MUST_CHECK enum err scan_regions_run(struct scan_regions *regions, enum scan_order order,
                                     scan_regions_cb work, void *arg);

/** As scan_regions_run() with SCAN_WHOLE_SERIES, for `work` that enters the periods itself. */
MUST_CHECK enum err scan_regions_run_series(struct scan_regions *regions, scan_regions_cb work,
                                            void *arg);

/** The time range of the query, from its database's cutoff on. False: it is empty. */
bool scan_regions_times(const struct scan_regions *regions, struct timeline_range *ret_times);

/** As scan_regions_run(), for a part of the query: one region within the current period. */
MUST_CHECK enum err scan_regions_run_part(struct scan_regions *regions,
                                          const struct scan_region *part, enum scan_order order,
                                          scan_regions_cb work, void *arg);

/** An estimate of the rows of a region, from the summaries of its sources. */
double scan_regions_rows(const struct scan_regions *regions, const struct scan_region *region);

/** Collect the rows of one region and hand them out by series, through scan_filter.h. Unless
 * `row_size` is 0, a large region is collected in parts that fit the CPU's cache. */
MUST_CHECK enum err scan_regions_collect(struct scan_regions *regions,
                                         const struct scan_region *region, scan_merge_cb take,
                                         void *arg, enum scan_fit *ret_fit);

/** Set twice[slot] for each series of the region that has a row in two places. */
MUST_CHECK enum err scan_regions_find_twice(struct scan_regions *regions,
                                            const struct scan_region *region, bool *twice,
                                            enum scan_fit *ret_fit);

#endif
