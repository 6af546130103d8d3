/*
 * query_pace.h - how much processor time queries get while writers need it.
 *
 * Each worker has a credit, which pays for the time of its jobs. Without credit it begins no scan.
 * While writes keep the node busy, credit grows by a small part of what they take, and by what the
 * machine leaves idle. A full credit lets a dashboard open at once; no debt lasts over half a
 * second. ADR 49 has the reasons.
 *
 * Thread   Any.
 */
#ifndef NODE_WORKER_QUERY_PACE_H
#define NODE_WORKER_QUERY_PACE_H

#include <stdbool.h>
#include <stdint.h>

#define QUERY_PACE_FULL_NS INT64_C(100000000)

/** What happened between two ticks. */
struct query_pace_span {
    int64_t wall_ns;
    int64_t others_ns; /* Time of all threads of the node but those for queries. */
    int64_t idle_ns;   /* Of all processors together. */
    uint64_t points_per_s;
};

/** Zeroed, it is valid. */
struct query_pace {
    int64_t credit_ns;
    uint32_t busy_ticks; /* How much longer the node counts as busy. */
};

/** A span has passed for one of so many workers. */
void query_pace_pass(struct query_pace *pace, const struct query_pace_span *span, uint32_t workers);

static inline bool query_pace_pauses(const struct query_pace *pace)
{
    return pace->busy_ticks > 0 && pace->credit_ns <= 0;
}

#endif
