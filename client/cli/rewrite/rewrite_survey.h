/*
 * rewrite_survey.h - what aggregates can tell about a rewrite, at a small part of a scan's cost.
 *
 * Most rewrites have empty targets, and a scale that the smallest and the largest value prove to
 * fit. Their rows need not be read before the rewrite begins.
 *
 * Thread   The job's.
 */
#ifndef CLIENT_CLI_REWRITE_REWRITE_SURVEY_H
#define CLIENT_CLI_REWRITE_REWRITE_SURVEY_H

#include "client/cli/rewrite/rewrite_job.h"

struct rewrite_survey {
    uint64_t values;
    uint64_t rows;                       /* A lower bound: the values of the commonest field. */
    int64_t oldest_ns, newest_ns;        /* They are set if there are values. */
    bool has_values[REWRITE_FIELDS_MAX]; /* For each field of the request. */
    bool may_merge;                      /* Two selected series may have the same target. */
    /* Each value changes, fits its field, and has an empty target of its own. Otherwise, only
     * the rows can tell. */
    bool is_safe;
};

/** Errors: those of a query. */
MUST_CHECK enum err rewrite_survey(struct rewrite_job *job, struct rewrite_survey *ret_survey);

#endif
