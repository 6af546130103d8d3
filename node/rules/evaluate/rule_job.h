/*
 * rule_job.h - the job that evaluates one rule once, and stores its rows.
 *
 *     [restore] --> evaluate --> label --> decide (rule_state.h) --> write --> report
 *                                 | ^
 *                                 v |
 *                     the queries of templates (rule_queries.h)
 *
 * An alarm reads its field instead (alarm_state.h), and has no templates. To spare flash storage,
 * it stores its alerts only when one has changed, and otherwise once a minute.
 *
 * The job's output is a struct rule_outcome, followed by the rule's new state if `is_decided` is
 * set. Errors are part of the outcome.
 *
 * A node can fail after it has stored that an alert fires, but before webhooks have queued that.
 * So if there are webhooks, a job that restores an alert that has just fired ends there, before it
 * overwrites the checkpoint. Such an alert is restored however long the outage was.
 *
 * An alarm that fails after it was restored reports that state, since its alerts still fire.
 *
 * A template that fails does not hold back its alert. The rule gets a warning if the template is an
 * annotation, and an error if it is a label. The evaluation is abandoned only if a retry may give
 * the label its value.
 *
 * Memory   The query uses the job's account. The states are limited by `state_bytes_max`.
 * Thread   The job's. The steps of an alarm with a few series and rows are brief (job.h).
 */
#ifndef NODE_RULES_EVALUATE_RULE_JOB_H
#define NODE_RULES_EVALUATE_RULE_JOB_H

#include "node/query/core/job.h"
#include "node/rules/evaluate/alarm_state.h"

struct rule_request {
    struct rule_set *set; /* The job takes a reference. */
    uint32_t rule;
    uint64_t site;       /* The hash of cluster.id. */
    int64_t now_ms;      /* The evaluation time, unless a later one is known already. */
    struct slice state;  /* Copied. */
    int64_t known_ms;    /* The time of that state; 0: there is none. */
    bool restores;       /* Another node may have evaluated the rule since. */
    bool is_settled;     /* This node has evaluated it since it was last loaded or restored. */
    bool follows_outage; /* Evaluations have been left out since the last one of any node. */
    int64_t returned_ms; /* The last time at which no shard had a leader, or 0. */
    bool searches;       /* An alarm looks for values of any age. */
    /* When the oldest queue of a webhook was made; 0: there is none. */
    int64_t queued_since_ms;
    /* Unless it is settled: the last resolution of an alarm that webhooks have queued, or 0. */
    int64_t resolved_ms;
    struct alarm_receivers receivers; /* Only alarms use them. */
    /* If set, this lasting error prevents writes. The job decides without writing, and reports
     * it. */
    struct err_note dry;
    size_t state_bytes_max;   /* The most bytes that the new state may have. */
    uint32_t timeout_ms;      /* If it is not 0, it lowers limits.query_time for the job's task. */
    const char *plain_tables; /* The setting. Borrowed while the node runs. */
    int64_t lookback_ms;
};

enum { RULE_WARNINGS_SIZE = 1024 };

struct rule_outcome {
    struct err_note error;
    char warnings[RULE_WARNINGS_SIZE]; /* As many as fit, each with a NUL; then an empty one. */
    char no_data[ERR_DETAIL_MAX]; /* Why the expression has no data (promql_absence.h), or "". */
    /* The new state follows the outcome. If there is an error too, a label or a write has failed,
     * and a retry would not help. The alerts are still sent, because a full disk is just what they
     * are for. */
    bool is_decided;
    bool only_restored;  /* That state is the stored one, and the rule is yet to be evaluated. */
    bool has_transition; /* An alert has fired or was resolved. */
    bool write_failed;   /* The fence must be renewed. */
    int64_t now_ms;
};

/** Create the job. Fails only with ERR_NO_MEMORY. */
MUST_CHECK enum err rule_job_new(const struct rule_request *request, struct job **ret_job);

/** Whether an evaluation that failed with this error may succeed a moment later. */
bool rule_job_is_transient(enum err err);
/** Whether a write with this error, such as a full disk, would fail on any other evaluator too. */
bool rule_job_is_lasting(enum err err);

#endif
