/*
 * transform.h - functions that move along the points of one series: differences, sums and averages.
 *
 * A series is fed run by run in the order of the response, which may be newest first. Null values
 * are skipped. Derivatives and differences use only the first point of each timestamp.
 *
 * Integer results can overflow (points.h). From an input that has overflowed on, all results do.
 *
 * Thread   One at a time for each struct transform.
 */
#ifndef STORAGE_QUERY_TRANSFORM_H
#define STORAGE_QUERY_TRANSFORM_H

#include "storage/query/points.h"

/* The numbers are part of the protocol: append only. */
enum transform_kind {
    TRANSFORM_DERIVATIVE,     /* Float. */
    TRANSFORM_DIFFERENCE,     /* Keeps the type. */
    TRANSFORM_MOVING_AVERAGE, /* Float. */
    TRANSFORM_CUMULATIVE_SUM, /* Keeps the type. */
    TRANSFORM_ELAPSED,        /* Integer. It is the only one that accepts values of any type. */
};

struct transform_rule {
    enum transform_kind kind;
    bool non_negative; /* Omit negative results. */
    int64_t argument;  /* Positive: the unit of time in ns, or the number of points to average. */
    /* If positive, time spans are rounded to a multiple of this, so that all months count the
     * same. */
    int64_t grain_ns;
};

/** To begin a series, set `rule` and `ring`, and zero the rest. */
struct transform {
    struct transform_rule rule;
    uint64_t *ring;  /* Borrowed: transform_ring_size() bytes. */
    uint64_t seen;   /* The number of points so far. */
    uint64_t bits;   /* The previous value, or the running sum. */
    int64_t carry;   /* A running sum of signed integers is `bits` plus this times 2^64. */
    uint8_t code;    /* The presence code of `bits` (points.h). */
    int64_t time_ns; /* The timestamp of the previous point. */
};

/** The type of the results for values of `type`. */
unsigned transform_type(enum transform_kind kind, unsigned type);
size_t transform_ring_size(const struct transform_rule *rule);

/** Replace `count` values by their results, and set the type. A row without a result becomes
 * null. */
void transform_run(struct transform *transform, const int64_t *times_ns, uint32_t count,
                   struct points *points);

#endif
