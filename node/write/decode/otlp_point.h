/*
 * otlp_point.h - reads one data point of OTLP as a classic point.
 *
 * Exemplars, minimums and maximums are ignored. The timestamp is cut to milliseconds.
 *
 * Thread   Any.
 */
#ifndef NODE_WRITE_DECODE_OTLP_POINT_H
#define NODE_WRITE_DECODE_OTLP_POINT_H

#include "node/write/decode/classic_point.h"

/** The types of metrics, by the numbers of their fields in the message Metric. */
enum otlp_type {
    OTLP_GAUGE = 5,
    OTLP_SUM = 7,
    OTLP_HISTOGRAM = 9,
    OTLP_EXPONENTIAL = 10,
    OTLP_SUMMARY = 11,
};

/** The key of the attributes in a data point. */
unsigned otlp_point_attributes_key(enum otlp_type type);

/** Set the time and the rows of a point that has its name, and get its start time, which is 0 if it
 * has none. `ranges` is the setting prometheus.histogram_ranges. ERR_INVALID, ERR_LIMIT. */
MUST_CHECK enum err otlp_point_read(enum otlp_type type, struct slice message, const char *ranges,
                                    struct classic_point *point, uint64_t *ret_start_ns);

#endif
