/*
 * timeline.h - the rate, latency and errors of a run, as totals and step by step.
 *
 * Limits   When the timeline is full, neighboring steps are merged, and steps become twice as long.
 *          A merged step has the worse of both latencies, so no peak is lost.
 * Thread   One at a time.
 */
#ifndef LOADGEN_TIMELINE_H
#define LOADGEN_TIMELINE_H

#include <stdbool.h>

#include "loadgen/histogram.h"

struct tally_counts {
    uint64_t rows, points, requests; /* Only acknowledged ones count. */
    uint64_t errors;
};

/** What all writers together have counted in a period. */
struct tally {
    double seconds;
    struct tally_counts counts;
    struct histogram latency; /* In nanoseconds. */
};

/** Subtract `before`, an earlier tally of the same run, to get the counts since then. */
void timeline_subtract(struct tally *tally, const struct tally *before);

static inline double tally_ms(const struct tally *tally, double percent)
{
    return (double)histogram_percentile(&tally->latency, percent) / 1e6;
}

static inline double tally_per_s(const struct tally *tally, uint64_t count)
{
    return (double)count / tally->seconds;
}

/** The slowest whole second of a measurement. It is zeroed at the start. */
struct timeline_seconds {
    uint32_t marks; /* The calls of timeline_mark_second(). Two of them enclose a second. */
    double marked_s;
    uint64_t marked_rows;
    double slowest_rows_per_s;
};

/** Begin the first second, or end one and begin the next. `rows` are those of the whole run. */
void timeline_mark_second(struct timeline_seconds *timed, double seconds, uint64_t rows);

static inline bool timeline_has_second(const struct timeline_seconds *timed)
{
    return timed->marks >= 2;
}

enum { TIMELINE_STEPS_MAX = 300 };

struct timeline_step {
    double end_s, seconds; /* Its end, measured from the start of the run, and its length. */
    uint64_t rows, errors;
    double p50_ms, p99_ms, max_ms; /* NAN if nothing was acknowledged. */
};

struct timeline {
    double every_s;
    uint32_t count;
    struct timeline_step steps[TIMELINE_STEPS_MAX];
    struct tally last; /* The tally of the run up to the end of the last step. */
};

/** Choose the initial step length of a zeroed timeline, for a run of this many seconds. */
void timeline_init(struct timeline *timeline, double seconds);
bool timeline_is_due(const struct timeline *timeline, double seconds);
/** End a step. `tally` covers the whole run so far. */
void timeline_add(struct timeline *timeline, const struct tally *tally);

#endif
