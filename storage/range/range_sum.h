/*
 * range_sum.h - a compensated sum of floats, which keeps what each addition rounds away.
 *
 * Thread   Any.
 */
#ifndef STORAGE_RANGE_RANGE_SUM_H
#define STORAGE_RANGE_RANGE_SUM_H

#include <math.h>

/** Zeroed, it is 0. */
struct range_sum {
    double sum;
    double error; /* Meaningless once `sum` is not finite. */
};

/** Knuth's two-sum, which needs no branch. */
static inline void range_sum_add(struct range_sum *into, double value)
{
    double sum = into->sum + value, taken = sum - into->sum;

    into->error += (into->sum - (sum - taken)) + (value - taken);
    into->sum = sum;
}

static inline double range_sum_value(struct range_sum sum)
{
    return isfinite(sum.sum) && isfinite(sum.error) ? sum.sum + sum.error : sum.sum;
}

#endif
