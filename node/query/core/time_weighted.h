/*
 * time_weighted.h - a job that computes time-weighted means and the time in a state.
 *
 *     series a   5------------|---7-------|-----------|----         A value holds until the next
 *     series b                |     1-----|--         |  2--        one of its series, or until it
 *                            from       window       window  end    reaches its maximum age.
 *
 * A staleness marker also ends a value, even if it is the last row before the range. At a center,
 * so does the watermark of its site (watermarks.h).
 *
 * The end is that of the time range, or now if that is earlier. A window's mean is the area under
 * the lines of all series of its group, divided by their length. Its time in a state is the length
 * of those with that value. A window without any line has no result.
 *
 * Two readers (row_reader.h) return each series newest first: one its rows in the time range, and
 * the other its last row before that. A value thus ends where the previously read one began, and
 * only one series has to be remembered at a time. A time range can be cut into several jobs at any
 * window, since each finds its own start values.
 *
 * Memory   The readers, the result (collect_result.h), and for each group 24 bytes for each rule
 *          and each window from its first value on.
 * Thread   The job's.
 */
#ifndef NODE_QUERY_CORE_TIME_WEIGHTED_H
#define NODE_QUERY_CORE_TIME_WEIGHTED_H

#include "node/query/core/collect.h"

/** As collect_new(), for rules with `weights`, the function SUMMARY_MEAN, and the same field and
 * maximum age. The query must not filter by time. */
MUST_CHECK enum err time_weighted_new(struct job_env *env, const struct collect_task *task,
                                      struct job_request *request, struct job **ret_job);

#endif
