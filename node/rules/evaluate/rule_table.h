/*
 * rule_table.h - schedules groups and rules, and holds their states on the evaluating node.
 *
 *     rule_table_choose() --> a job (rule_job.h) --> rule_table_finish() --> `unsent`
 *
 * The table does no I/O. The rules of a group run in order, one at a time, for the same evaluation
 * time. Up to RULE_JOBS_MAX groups run at once, and the groups that are due take turns rule by
 * rule. A group that overruns its interval skips to the latest evaluation time.
 *
 * Slow rules must not delay alerts. A rule is *heavy* if its last evaluation was slow or needed
 * much memory, and only `heavy_max` heavy rules at once get all of limits.query_time. Every other
 * job gets RULE_QUICK_MS, and is retried as a heavy one if that is not enough. A fast rule can be
 * slow once, as during an election, and must not queue behind the heavy rules afterward. So one
 * more heavy rule may run with the short limit, as a *probe*.
 *
 * All states together fit into `bytes_max`. When they do not, the largest is discarded and its rule
 * fails. So each of n rules can always have a state of `bytes_max` / n.
 *
 * An alarm searches its whole past only at first, after an edit, and then after a pause that grows
 * with the cost of that search. So a long history takes no greater share of the time.
 *
 * There is no queue of notifications. Each rule has a flag for each Alertmanager, and a request
 * contains the rule's alerts as they are when it is built. An alarm also has a hold for each.
 *
 * Thread   One at a time.
 */
#ifndef NODE_RULES_EVALUATE_RULE_TABLE_H
#define NODE_RULES_EVALUATE_RULE_TABLE_H

#include "node/rules/evaluate/alarm_hold.h"
#include "node/rules/evaluate/rule_job.h"

enum {
    RULE_RETRIES_MAX = 12, /* After transient errors, in one evaluation of a group. */
    RULE_RETRY_MS = 250,
    RULE_JOBS_MAX = 4,
    RULE_SLOW_MS = 1000,
    RULE_QUICK_MS = 3000,
    RULE_PROBE_MS = 10000, /* From a timeout at the short limit until that rule's next probe. */
    /* The longest pause after an alarm's search is so many times its duration, within bounds. */
    RULE_SEARCH_FACTOR = 10000,
    RULE_SEARCH_MS_MIN = 10 * 60 * 1000,
    RULE_SEARCH_MS_MAX = 24 * 60 * 60 * 1000,
};

enum rule_run_kind { RULE_RUN_QUICK, RULE_RUN_HEAVY, RULE_RUN_PROBE, RULE_RUN_KINDS };

struct rule_run {
    struct bytes state;   /* See rule_state.h. */
    int64_t known_ms;     /* Its evaluation time; 0: there is none. */
    int64_t attempted_ms; /* The evaluation time of the last attempt; 0: there was none. */
    int64_t notified_ms;  /* The time of the last evaluation that set `unsent`. */
    int64_t search_ms;    /* From this evaluation time on, an alarm searches its whole past. */
    uint64_t duration_ns;
    uint64_t generation; /* The table's generation when the state was last known to be current. */
    /* Set by the owner. The rule does not run before the table's `queued` has reached it. */
    uint64_t observation;
    uint32_t pending, firing;
    int64_t cut_ms; /* When it last reached the short limit; 0: it has not. */
    bool is_heavy;
    bool is_settled;            /* As in struct rule_request. */
    uint8_t unsent, sending;    /* A bit for each Alertmanager. */
    struct alarm_hold *holds;   /* Owned. RULE_RECEIVERS_MAX of them, once an alarm was sent. */
    char error[ERR_DETAIL_MAX]; /* The error of the last attempt, or "". */
    char *warnings;   /* Owned. The warnings of the last attempt as in its outcome, or NULL. */
    char *no_data;    /* Owned. Why the last attempt had no data, or NULL. */
    bool had_no_data; /* The attempt before it had none either. */
};

struct rule_group_run {
    int64_t slot_ms;         /* The time of the current or last evaluation; 0: there was none. */
    int64_t next_ms;         /* The time of the one after it, or 0. */
    int64_t woken_ms;        /* When it began. */
    uint32_t left;           /* Rules that this evaluation has yet to run. */
    uint32_t retries;        /* The retries in this evaluation. */
    int64_t retry_ms;        /* The group waits until this time before it retries. */
    uint64_t turn;           /* When it was last chosen. */
    bool is_running;         /* One of its rules was chosen, and has not finished. */
    enum rule_run_kind kind; /* The kind of that rule's job. */
    uint64_t generation;     /* The table's generation when the rule was chosen. */
    /* The time that this evaluation has run so far, and that the last complete one took. */
    uint64_t running_ns, duration_ns;
    uint64_t progress_ms; /* Set by the owner: when one of its rules was last evaluated. */
};

/** Set `site`, `resend_ms`, `bytes_max` and `heavy_max`, and zero the rest, for a table without
 * rules. */
struct rule_table {
    uint64_t site; /* The hash of cluster.id. */
    int64_t resend_ms;
    uint32_t alertmanagers;           /* Set by the owner: how many there are. */
    size_t bytes_max, bytes;          /* The limit and the size of all states together. */
    uint32_t heavy_max;               /* 1 to RULE_JOBS_MAX - 2. */
    uint32_t running[RULE_RUN_KINDS]; /* Jobs of each kind. */
    struct rule_set *set;             /* The table holds a reference. */
    struct rule_group_run *groups;    /* Owned. One for each group of the set. */
    struct rule_run *rules;           /* Owned. One for each rule of the set. */
    /* The owner raises it whenever another node may have evaluated rules. */
    uint64_t generation;
    uint64_t queued; /* Set by the owner: the last observation that all webhooks have stored. */
    uint64_t turns;
    /* Counts of rule evaluations, of those that failed, and of skipped group evaluations. */
    uint64_t evaluations, failures, missed;
};

/** Switch to another set, and forget which rules are running. Rules and groups with the same ID
 * and database keep their state. Returns false, with nothing changed, if there is no memory. */
MUST_CHECK bool rule_table_use(struct rule_table *table, struct rule_set *set);
/** Forget all evaluations. */
void rule_table_reset(struct rule_table *table);
void rule_table_fini(struct rule_table *table);

/** Forget what was sent, because the Alertmanagers have changed, and send it all again. */
void rule_table_resend(struct rule_table *table);

/** Choose the rule to evaluate next, and fill in its time and state. Returns false if none can
 * start now. */
bool rule_table_choose(struct rule_table *table, int64_t now_ms, struct rule_request *request);
/** Record the outcome of a chosen rule. After a transient error, or if it was only restored, the
 * rule will be chosen again. Returns whether the rule has just begun to fail. */
bool rule_table_finish(struct rule_table *table, uint32_t rule, const struct rule_outcome *outcome,
                       struct slice state, int64_t now_ms, uint64_t duration_ns);

/** Whether a group's evaluation, the last or the current one, has taken longer than both its
 * interval and RULE_SLOW_MS. */
bool rule_table_is_late(const struct rule_table *table, uint32_t group, int64_t now_ms);

#endif
