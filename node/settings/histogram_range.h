/*
 * histogram_range.h - the setting prometheus.histogram_ranges: the bucket bounds that the
 * exponential histograms of a metric are stored with.
 *
 *     mains_volts=360..440, batch_seconds=3600..86400/3, freezer_celsius=-30..5
 *
 * An entry is METRIC=LOW..HIGH, and optionally /SCALE. The bounds are 0 and as many of
 * +-2^(step / 2^SCALE) as it takes to enclose the range. Without a scale, it is the finest that
 * gives at most HISTOGRAM_RANGE_BOUNDS of them. Powers never reach 0, so in a range that includes
 * 0 they begin at 1/256 of its largest magnitude.
 *
 * Thread   Any.
 */
#ifndef NODE_SETTINGS_HISTOGRAM_RANGE_H
#define NODE_SETTINGS_HISTOGRAM_RANGE_H

#include "storage/base/err.h"
#include "storage/base/types.h"

enum {
    HISTOGRAM_RANGE_BOUNDS = 64,
    HISTOGRAM_RANGE_BOUNDS_MAX = 256, /* With a given scale. Neither number includes 0. */
    HISTOGRAM_RANGE_SCALE_MAX = 10,
};

/** The bounds on one side of 0 have the magnitudes of `count` steps, from `first` upward. */
struct histogram_side {
    int first, count;
};

struct histogram_range {
    int scale; /* Each power of 2 has 2^scale steps. */
    struct histogram_side negative, positive;
    bool has_zero;   /* The values between 0 and the first bounds are within the range. */
    bool is_default; /* The setting does not name the metric. */
};

/** Check the text of the setting. Fails with ERR_INVALID. */
MUST_CHECK enum err histogram_range_check(const char *setting);
/** The range of a metric, by a setting that was checked. */
struct histogram_range histogram_range_of(const char *setting, struct slice metric);

#endif
