/*
 * rule_rows.h - turns the result of a rule's expression into alerts, and alerts into rows and back.
 *
 *     NAME,LABELS value=                          a recording rule
 *     ALERTS,LABELS,alertstate=firing value=1     as in Prometheus
 *     ALERTS_FOR_STATE,LABELS value=              likewise: active since, in seconds
 *     ALERTS_CHECKPOINT,rule=ID,alert=TEXT evaluated=,active=,fired=,resolved=,missing=,sample=
 *
 * A checkpoint is one row, so it is stored whole or not at all. Its times (enum rule_time) are
 * floats in milliseconds. ID has 16 hex digits, and is the rule's ID xor `site`, the hash of
 * cluster.id, so that a center ignores the checkpoints that arrive through uplinks. TEXT has each
 * name and value of the alert's labels as SIZE:BYTES and a comma. A series that ends gets a
 * staleness marker.
 *
 * The checkpoint of an alarm also has its track (alarm_track.h): `seen` in milliseconds with the
 * remaining `nanos`, `since` in milliseconds, and `status`, which is its phase, plus 4 if its value
 * is unknown. `began` and `ended` are the times of the first and last bad row that it has reported.
 * `owed` is that of struct rule_alert, and is left out if it is 0.
 *
 * Thread   Any.
 */
#ifndef NODE_RULES_EVALUATE_RULE_ROWS_H
#define NODE_RULES_EVALUATE_RULE_ROWS_H

#include "node/query/core/job_rows.h"
#include "node/query/promql/series/promql_notes.h"
#include "node/query/promql/series/promql_set.h"
#include "node/rules/evaluate/rule_set.h"
#include "node/rules/evaluate/rule_state.h"
#include "node/rules/template/template.h"

/* A checkpoint is ignored once it is older than RULE_OUTAGE_MS and an interval. RULE_AHEAD_MS is
 * how far ahead the clock of a previous evaluator may have been. */
enum { RULE_OUTAGE_MS = 60 * 60 * 1000, RULE_AHEAD_MS = 60 * 1000 };

#define RULE_ROWS_CHECKPOINTS "ALERTS_CHECKPOINT"

enum { RULE_ROWS_ID_SIZE = 17, RULE_ROWS_ALARM_FIELDS = RULE_TIMES + 8 };

/* Bytes of the previous state that one evaluation searches for alerts whose labels have failed. */
enum { RULE_SEARCH_BYTES_MAX = 64 << 20 };

/** The state that the alerts of one evaluation share. All of it is borrowed, and it may be
 * zeroed. */
struct rule_labeling {
    /* As in struct template_data. */
    enum err (*query)(void *arg, struct slice text, struct template_value *ret_samples);
    void *query_arg;
    struct promql_notes *warnings; /* Gets the errors of annotations. */
    struct slice previous;         /* The rule's state before this evaluation. */
    size_t searched;               /* The bytes of it that have been searched so far. */
};

/**
 * Append the alert for one series of a result to a list (rule_state.h).
 *
 * Labels identify and route an alert. So if the template of a label fails, an active alert whose
 * other labels are equal keeps the value that it has. A new alert gets the label of its series, if
 * there is one. Both get the error as the annotation label_error.
 *
 * Errors   ERR_END if a template waits for a query, in which case nothing is appended. Any other
 *          error is that of a label's template, and the alert has been appended.
 */
MUST_CHECK enum err rule_rows_label(const struct rule_set *set, const struct rule *rule,
                                    struct slice labels, double value,
                                    struct rule_labeling *labeling, struct bytes *list);

/** Add the rows of an alert for an evaluation time. */
void rule_rows_put(const struct rule_set *set, const struct rule *rule, uint64_t site,
                   const struct rule_alert *alert, int64_t now_ms, struct job_rows *rows);

/** Append the PromQL query that finds what earlier evaluations have stored, and return the time at
 * which to evaluate it. Nothing is appended for a recording rule whose series cannot be told apart
 * from those of another rule. For an alerting rule, it looks `extra_ms` further back. */
int64_t rule_rows_query(const struct rule_set *set, const struct rule *rule, uint64_t site,
                        int64_t now_ms, int64_t extra_ms, struct bytes *text);

/** Turn the result of that query into a state, skipping series that no rule has written. *latest_ms
 * is raised to the last evaluation time found. Fails with ERR_NO_MEMORY. */
MUST_CHECK enum err rule_rows_restore(const struct rule_set *set, const struct rule *rule,
                                      uint64_t site, const struct promql_set *found,
                                      int64_t *latest_ms, struct bytes *state);

/** Write the value of the tag `rule` in a rule's checkpoints. */
void rule_rows_id(const struct rule *rule, uint64_t site, char ret_id[RULE_ROWS_ID_SIZE]);
/** The name of a field of a checkpoint. Static memory. */
const char *rule_rows_field(uint32_t at);
/** Decode the checkpoint of an alarm from its tag `alert` and its fields. The alert has no
 * annotations, and borrows from `labels`, an empty buffer. Returns false if it is malformed. */
bool rule_rows_read_alarm(struct slice text, const double values[RULE_ROWS_ALARM_FIELDS],
                          struct bytes *labels, struct rule_alert *ret_alert);

#endif
