/*
 * rewrite_plan.h - checks a rewrite against the stored rows, before anything is changed.
 *
 * Retention sets a lower bound. A row that is about to expire could not be written again, a rollup
 * would not clear its window, and a center would get only some of those rows. The rewrite therefore
 * begins at one fixed time, a margin after the cutoff, which divides its work from theirs.
 *
 * Thread   The job's.
 */
#ifndef CLIENT_CLI_REWRITE_REWRITE_PLAN_H
#define CLIENT_CLI_REWRITE_REWRITE_PLAN_H

#include "client/cli/rewrite/rewrite_readers.h"

struct rewrite_plan {
    uint64_t values;              /* What the rewrite changes. */
    int64_t oldest_ns, newest_ns; /* The times of those rows, if there are any. */
    uint64_t present;             /* So many targets have an equal value, or one to be replaced. */
    uint64_t expiring;            /* The selected values before the lower bound. */
};

/** Set the job's `floor_ns`. */
MUST_CHECK enum err rewrite_plan_floor(struct rewrite_job *job);

/** Raise the job's lower bound if retention requires that, and check all selected rows. If the
 * rewrite cannot be done, the job's `why` says so afterward, and the plan is incomplete. */
MUST_CHECK enum err rewrite_plan_make(struct rewrite_job *job,
                                      const struct rewrite_readers *readers,
                                      struct rewrite_plan *ret_plan);

#endif
