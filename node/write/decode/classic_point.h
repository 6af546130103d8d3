/*
 * classic_point.h - one data point, as the float series that Prometheus's text format has for it.
 *
 *     a histogram    x_bucket{le="0.5"} ... x_bucket{le="+Inf"}    x_count    x_sum
 *     a summary      x{quantile="0.5"} ...                         x_count    x_sum
 *
 * A reader of a format sets the name, the labels and the time, and adds the rows. The head of a row
 * (node/query/remote_storage/remote_write.h) is built only when the row is stored, since a point of
 * 50 bytes can have 95 rows. Buckets come first: they have the most labels and the longest name, so
 * a point that exceeds a limit fails at its first row.
 *
 * LADDER   The buckets of an exponential histogram differ from series to series, and `sum by (le)`
 *          would add counts that do not belong together. All series of a metric therefore get the
 *          same bounds (node/settings/histogram_range.h). A point says if those do not fit it.
 * Errors   ERR_INVALID and ERR_LIMIT, which concern only this point.
 * Thread   Any.
 */
#ifndef NODE_WRITE_DECODE_CLASSIC_POINT_H
#define NODE_WRITE_DECODE_CLASSIC_POINT_H

#include "node/query/remote_storage/remote_write.h"
#include "node/settings/histogram_range.h"
#include "storage/text/number_text.h"

enum {
    CLASSIC_BOUNDS_MAX = 512,          /* The buckets or quantiles of a point. */
    CLASSIC_MESSAGE_MAX = 1024 * 1024, /* The bytes of an encoded point, which is read at once. */
};

enum classic_kind { CLASSIC_VALUE, CLASSIC_COUNT, CLASSIC_SUM, CLASSIC_BUCKET, CLASSIC_QUANTILE };

struct classic_row {
    enum classic_kind kind;
    double bound;  /* The label of a bucket or a quantile. */
    uint64_t bits; /* The value. */
};

/** Whether the bounds of a ladder preserve the quantiles of a histogram. */
enum classic_fit {
    CLASSIC_FITS,
    /* Over 1% of the values are beyond the bounds, or over half lie between 0 and the range. The
     * usual quantiles would be wrong by any amount, so the buckets must not be stored. */
    CLASSIC_OUTSIDE,
    CLASSIC_OUTLIERS, /* Any value is beyond the bounds, or over 1% lie between 0 and the range. */
    CLASSIC_NARROW,   /* The middle 80% of the values span at most one default bucket's width. */
};

struct classic_point {
    struct slice name; /* Borrowed. */
    int64_t time_ns;
    bool is_stale;   /* All rows are staleness markers. */
    bool is_rounded; /* Its value is an integer that a float cannot hold. */
    /* Bounds are spelled as after a scrape, "1.0", and not as in Prometheus's OTLP receiver, "1".
     * Otherwise a histogram that is sent in both forms would count such a bucket twice. */
    bool is_native;
    enum classic_fit fit;
    double lowest, highest; /* Unless it fits: these enclose its values other than 0. */
    uint32_t row_count;
    size_t labels_size; /* The bytes of `head` that all rows share. */
    struct classic_row rows[CLASSIC_BOUNDS_MAX + 3];
    char head[REMOTE_WRITE_HEAD_MAX + NAME_SIZE_MAX + NUMBER_TEXT_CAPACITY + 64];
};

/** Begin a point without labels and rows. Its name may be set later. */
void classic_point_init(struct classic_point *point, struct slice name);
/** Fail if an encoded point exceeds CLASSIC_MESSAGE_MAX. */
MUST_CHECK enum err classic_point_check_size(struct slice message);
/** Add a label to all rows. */
MUST_CHECK enum err classic_point_label(struct classic_point *point, struct tag label);

/** Add a bucket with its cumulative count, or a quantile. Bounds must ascend and be finite. */
MUST_CHECK enum err classic_point_bound(struct classic_point *point, enum classic_kind kind,
                                        double bound, uint64_t bits);
/** Add the value, the count, the sum, or the bucket of +Inf. */
void classic_point_add(struct classic_point *point, enum classic_kind kind, uint64_t bits);
/** Fail if the `total` of the buckets exceeds the `count`, which becomes the bucket of +Inf. */
MUST_CHECK enum err classic_point_check_count(const struct classic_point *point, double total,
                                              double count);

/** The head of a row, valid until the next call. The name must not exceed NAME_SIZE_MAX. */
struct slice classic_point_head(struct classic_point *point, uint32_t row);

/* ---- Exponential histograms ---------------------------------------------------------------- */

struct classic_ladder {
    struct histogram_range range;
    int scale;              /* That of the histogram. */
    double steps_per_index; /* The width of its buckets, in those of the range. */
    double count;           /* All its observations. */
    double added;           /* Those that were added so far. */
    double beyond, inner;   /* Those beyond the outermost bounds, and between 0 and the range. */
    double lowest, highest; /* As in struct classic_point. */
    /* The positive buckets with the 10th and the 90th percentile; INT64_MIN: it is in none. */
    int64_t tenth, ninetieth;
    /* The counts up to each bound in ascending order, and beyond the last. Not cumulative. */
    double counts[HISTOGRAM_RANGE_BOUNDS_MAX + 2];
};

/** Begin with empty buckets. The histogram has 2^scale buckets for each power of 2, and `count`
 * observations. `ranges` is the setting prometheus.histogram_ranges. */
MUST_CHECK enum err classic_ladder_init(struct classic_ladder *ladder, const char *ranges,
                                        struct slice name, int64_t scale, double count);
/** Count the zero bucket. */
void classic_ladder_add_zero(struct classic_ladder *ladder, double count);
/** Count the negative bucket whose magnitudes end at 2^(end / 2^scale). */
void classic_ladder_add_negative(struct classic_ladder *ladder, int64_t end, double count);
/** Count the positive bucket that ends there, under the next bound. Positive buckets are added
 * last, in ascending order. */
void classic_ladder_add(struct classic_ladder *ladder, int64_t end, double count);

/** Add the finite buckets of a ladder, and set the point's `fit`. Fails if they hold more than the
 * histogram's count. */
MUST_CHECK enum err classic_point_ladder(struct classic_point *point,
                                         const struct classic_ladder *ladder);
/** Remove the buckets of a histogram, and leave its count and its sum. */
void classic_point_drop_buckets(struct classic_point *point);
/** Say why a point does not fit its ladder, and which setting corrects that. */
void classic_point_describe_fit(const struct classic_point *point, char text[ERR_DETAIL_MAX]);

#endif
