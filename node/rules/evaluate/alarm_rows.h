/*
 * alarm_rows.h - reads some fields of a table series by series, for an alarm or its checkpoints.
 *
 *     alarm_rows_look_up(), JOB_LOOKUP, alarm_rows_find(), { alarm_rows_open(), row_reader_read() }
 *
 * Thread   The job's.
 */
#ifndef NODE_RULES_EVALUATE_ALARM_ROWS_H
#define NODE_RULES_EVALUATE_ALARM_ROWS_H

#include "client/common/protocol/policy.h"
#include "node/query/core/row_reader.h"
#include "node/rules/evaluate/rule_state.h"

enum { ALARM_ROWS_FIELDS_MAX = 13 };

/** Zero it before the first use. It must not move while it is open. */
struct alarm_rows {
    /* The caller sets the table, and may set conditions and `skip_nan`. */
    struct query query;
    struct policy_storage storage;
    struct bytes lookup;       /* Owned: what the lookup points to. */
    struct row_reader *reader; /* Owned. NULL while it is not open. */
    const char *names[ALARM_ROWS_FIELDS_MAX];
};

/** Describe the lookup of the table, which also checks the permission to read the database.
 * ERR_NO_MEMORY. */
MUST_CHECK enum err alarm_rows_look_up(struct alarm_rows *rows, struct job_env *env,
                                       const char *database);

/** After the lookup, find the table in a policy, or in the default one if `policy` is empty.
 * *ret_table is NULL if there is no such table. ERR_NOT_FOUND: no such database or policy. */
MUST_CHECK enum err alarm_rows_find(struct alarm_rows *rows, const struct job_env *env,
                                    const char *database, struct slice policy,
                                    const struct job_table **ret_table);

/** Begin to read the rows from `from_ns` up to but not including `to_ns`, or with `only_last` the
 * last of them in each series. The names of the fields are borrowed. The errors are those of
 * row_reader_new(). */
MUST_CHECK enum err alarm_rows_open(struct alarm_rows *rows, struct job_env *env,
                                    const struct job_field *fields, uint32_t field_count,
                                    int64_t from_ns, int64_t to_ns, bool only_last);

/** As alarm_rows_look_up(), for the checkpoints with this borrowed `id` (rule_rows_id()). */
MUST_CHECK enum err alarm_rows_look_up_checkpoints(struct alarm_rows *rows, struct job_env *env,
                                                   const char *database, const char *id);
/** After that lookup, begin to read those between two times, both inclusive. If the database has
 * none, `reader` stays NULL. The errors are those of alarm_rows_find() and alarm_rows_open(). */
MUST_CHECK enum err alarm_rows_open_checkpoints(struct alarm_rows *rows, struct job_env *env,
                                                const char *database, int64_t from_ms,
                                                int64_t to_ms, bool only_last);
/** Decode a row of the current run, as rule_rows_read_alarm() does. Anyone who may write to the
 * database can add rows, so this returns false for those that no rule has written. */
bool alarm_rows_checkpoint(struct alarm_rows *rows, const struct row_run *run, uint32_t row,
                           struct bytes *labels, struct rule_alert *ret_alert);

void alarm_rows_fini(struct alarm_rows *rows, struct job_env *env);

#endif
