/*
 * search.h - which rate to try next, to find the highest that keeps a P99.
 *
 * A run at full speed says where to begin. Rates double until one fails, or fall until one is kept;
 * then the gap between the two is halved until it is within 5 %.
 *
 * A rate is kept if its P99 is within the limit, no request failed, and 95 % of the rows that were
 * due were acknowledged: rows that were never sent have no latency.
 *
 * Thread   One.
 */
#ifndef LOADGEN_SEARCH_H
#define LOADGEN_SEARCH_H

#include "loadgen/result.h"

enum { SEARCH_TRIALS_MAX = 40 };

enum search_outcome { SEARCH_FULL_SPEED, SEARCH_KEPT, SEARCH_SLOW, SEARCH_BEHIND, SEARCH_ERRORS };

struct search_trial {
    uint64_t rate; /* Rows/s that were asked for; 0: full speed. */
    double rows_per_s, p99_ms;
    enum search_outcome outcome;
};

/** A zeroed one has tried nothing. */
struct search {
    uint64_t best;   /* The highest rate that was kept; 0: none. */
    uint64_t failed; /* The lowest that was not; 0: none. */
    uint32_t count;
    struct search_trial trials[SEARCH_TRIALS_MAX];
};

/** Judge a run: the first, or one at the rate of search_next(). The trial is borrowed. */
const struct search_trial *search_add(struct search *search, const struct result *result);
/** The rate to try after at least one run; 0: the search is over. */
uint64_t search_next(const struct search *search);
/** Static. */
const char *search_outcome_name(enum search_outcome outcome);

#endif
