/*
 * promql_load.h - loads the series of one selector from the shards.
 *
 * The shards compute as much as they can: the selector, a range function over it, and an
 * aggregation over that. A query has one source (promql_source.h), and runs its loads one after the
 * other. The source looks up the schema at most twice, because each JOB_LOOKUP restarts the clock
 * of limits.query_time.
 *
 * For more than QUERY_STEPS_MAX steps, the shards send their samples instead, and the load computes
 * the function series by series. The results are the same. It also turns to the samples if two
 * fields have the same series.
 *
 * Memory   The job's account.
 * Thread   The job's.
 */
#ifndef NODE_QUERY_PROMQL_LOAD_PROMQL_LOAD_H
#define NODE_QUERY_PROMQL_LOAD_PROMQL_LOAD_H

#include "node/query/promql/load/promql_source.h"
#include "node/query/promql/series/promql_set.h"
#include "storage/range/range_function.h"

struct promql_load;

/** What to load. Everything that it points to is borrowed until the load is freed. */
struct promql_load_spec {
    const struct selector *selector;
    /* The window of a step t is (t - range_ms, t]. Offsets and @ have been applied. The times may
     * lie far outside the range of nanosecond timestamps. There is at least one step. */
    struct promql_grid grid;
    int64_t range_ms;
    /* If set, the load returns the samples of the window as a raw set, without staleness markers.
     * The grid must then have one step, and there must be no function or aggregation. */
    bool raw;
    /* PROMQL_FN_NONE selects the newest sample of each window, unless that is a staleness marker,
     * and PROMQL_FN_TIMESTAMP its timestamp in seconds. Any other value is a function of a range
     * vector, except absent_over_time. predict_linear extrapolates from the end of the window. */
    enum promql_function function;
    double argument; /* The scalar argument of quantile_over_time or predict_linear. */
    /* The aggregation is an offer, which the load may decline. `grouping` never contains
     * __name__. */
    enum promql_aggregation aggregation; /* Never PROMQL_AGG_COUNT_VALUES. */
    double parameter;                    /* The parameter of topk, bottomk or quantile. */
    struct promql_names grouping;
    bool without;
    /* The caller will load about as much again while it holds the set. If the two are unlikely to
     * fit, the load then fails with ERR_LIMIT as soon as it knows its number of series. */
    bool expects_second;
    /* The function that takes the series for counters, or PROMQL_FN_NONE. With one, a series that
     * has the label temporality="delta" fails the load with ERR_INVALID. */
    enum promql_function counter_function;
};

struct promql_loaded {
    /* The series are on the grid of the spec, in any order, and no two have equal labels. They have
     * their __name__ unless they are aggregated. The caller takes ownership of the set. */
    struct promql_set set;
    /* Whether the set is the result of the aggregation. This is never so for topk and bottomk,
     * where a load at most leaves out samples that cannot be among the chosen ones. */
    bool aggregated;
    bool is_unknown; /* The selector names a metric that no field has. */
};

/** Return the range function that computes the `function` of a spec, or RANGE_SAMPLES if there is
 * none. */
enum range_function promql_load_function(enum promql_function function);

/** Start a load. Only the memory account can cause an error. */
MUST_CHECK enum err promql_load_new(struct job_env *env, struct promql_source *source,
                                    const struct promql_load_spec *spec,
                                    struct promql_load **ret_load);
void promql_load_free(struct promql_load *load, struct job_env *env); /* NULL is allowed. */

/** Return how many series the shards have sent so far, including those that are not taken in yet.
 * If they send samples, there is no bound, and this returns UINT32_MAX. */
uint32_t promql_load_series(const struct promql_load *load);

/**
 * Do the work of one step of the job. *ret_next says how that step has to end. JOB_DONE means that
 * the load is complete and *ret_loaded is set.
 *
 * Errors   ERR_NOT_FOUND for the database, ERR_LIMIT, and the errors of the memory account.
 */
MUST_CHECK enum err promql_load_step(struct promql_load *load, struct job_env *env,
                                     struct promql_loaded *ret_loaded, enum job_next *ret_next);

#endif
