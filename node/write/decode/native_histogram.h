/*
 * native_histogram.h - reads a native histogram of remote write as a classic one.
 *
 * Versions 1.0 and 2.0 have the same message. Its buckets are listed in *spans* of consecutive
 * indexes. Their counts are either floats, or integers as differences to the previous count.
 * Custom buckets keep their bounds, and exponential ones are counted on the ladder of
 * classic_point.h.
 *
 * Thread   Any.
 */
#ifndef NODE_WRITE_DECODE_NATIVE_HISTOGRAM_H
#define NODE_WRITE_DECODE_NATIVE_HISTOGRAM_H

#include "node/write/decode/classic_point.h"

/** Make a point of a Histogram message and the head of its series, from which the point borrows its
 * name. `ranges` is the setting prometheus.histogram_ranges. After ERR_INVALID or ERR_LIMIT, only
 * the name is set, and it may be empty. */
MUST_CHECK enum err native_histogram_read(struct slice head, struct slice message,
                                          const char *ranges, struct classic_point *point);

#endif
