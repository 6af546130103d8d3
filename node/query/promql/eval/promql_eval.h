/*
 * promql_eval.h - evaluates a PromQL expression as part of a job (node/query/core/job.h).
 *
 *     text --promql_tree_parse()--> tree --promql_eval_new(), promql_eval_step()--> result
 *
 * The job that owns an evaluation calls promql_eval_step() from its own step function, and returns
 * the same `enum job_next` until that is JOB_DONE. It then presents the result as JSON, as columns,
 * or to a rule. If job_restarts() returns true, it frees the evaluation and starts a new one.
 *
 * Each call does a bounded amount of work, so the task can enforce its time limit. The evaluation
 * may be freed between any two calls. node/query/promql/README.md describes the design.
 *
 * Memory   The job's account.
 * Thread   The job's.
 */
#ifndef NODE_QUERY_PROMQL_EVAL_PROMQL_EVAL_H
#define NODE_QUERY_PROMQL_EVAL_PROMQL_EVAL_H

#include "node/query/promql/eval/promql_absence.h"
#include "node/query/promql/load/promql_load.h"

enum {
    PROMQL_STEPS_MAX = 11000,            /* The steps of a range query, not counting its start. */
    PROMQL_SUBQUERY_STEPS_MAX = 4000000, /* Keeps the work for one series short. */
    PROMQL_LOOKBACK_MS = 5 * 60 * 1000,  /* The default. */
    PROMQL_SUBQUERY_STEP_MS = 60 * 1000  /* The default. */
};

struct promql_eval;

struct promql_request {
    const struct promql_node *root;   /* Borrowed until the evaluation is freed. */
    const struct metric_scope *scope; /* Also borrowed until then. */
    int64_t start_ms, end_ms;         /* An instant query has only `start_ms`. */
    int64_t step_ms;                  /* 0: an instant query. */
    int64_t lookback_ms;              /* 0: the default. */
    int64_t subquery_step_ms;         /* For a subquery without a step. 0: the default. */
    /* If set, the evaluation does not restart the clock of limits.query_time, but shares it with
     * what the job has done before. */
    bool keeps_time;
    /* Set `absence` and `why_absent` in the result. An unknown name then costs one more lookup,
     * and adds a warning. */
    bool explains;
};

/**
 * The result of an evaluation. The contents of `set` depend on the type:
 *
 *     SCALAR   one series without labels, on a grid of one step
 *     VECTOR   a grid of one step, sorted by labels unless sort, topk or the like has ordered it
 *     MATRIX   raw or on a grid, sorted by labels; every range query has this type
 *     STRING   no series, and a grid of one step; `text` holds the value
 *
 * Every series has at least one sample. Get the timestamps from promql_set_time(), and skip the
 * values for which promql_is_absent() is true.
 */
struct promql_result {
    enum promql_type type;
    struct promql_set set;
    struct slice text;
    struct promql_notes warnings, infos;
    enum promql_absence_kind absence;
    char why_absent[ERR_DETAIL_MAX]; /* "" if it has data. */
};

/**
 * Start an evaluation.
 *
 * Errors   ERR_INVALID if the times, the number of steps or the type of the expression are not
 *          valid for a query, and the errors of the memory account.
 */
MUST_CHECK enum err promql_eval_new(struct job_env *env, const struct promql_request *request,
                                    struct promql_eval **ret_eval);
void promql_eval_free(struct promql_eval *eval, struct job_env *env); /* NULL is allowed. */

/**
 * Do the work of one step of the job. After an error, the evaluation can only be freed.
 *
 * Errors   ERR_INVALID if the expression cannot be evaluated over this data, as in a many-to-many
 *          match, and the errors of promql_load_step() and of the memory account.
 */
MUST_CHECK enum err promql_eval_step(struct promql_eval *eval, struct job_env *env,
                                     enum job_next *ret_next);

/** Whether the next step is brief (node/query/core/job.h), and so is writing the result. */
bool promql_eval_is_brief(const struct promql_eval *eval);

/** Return the result, after JOB_DONE. It is borrowed until the evaluation is freed. */
const struct promql_result *promql_eval_result(const struct promql_eval *eval);

#endif
