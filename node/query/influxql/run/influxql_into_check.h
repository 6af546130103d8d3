/*
 * influxql_into_check.h - decides whether the result of a SELECT INTO can be stored as it is
 * (docs/adr/influxql.md).
 *
 * A plan is refused if
 *
 * -  its raw rows lose a tag without the statement saying so, or
 * -  it replaces a field that it reads with aggregates.
 *
 * A value is refused if
 *
 * -  GROUP BY names a tag that its tables lack (a table without rows has none, and passes),
 * -  it loses a tag that WHERE fixes with =, so that the same statement for another value of that
 *    tag would overwrite it. Aggregates pass if the target has their field, but not that tag: it
 *    then holds an earlier run, or the results of a continuous query,
 * -  an earlier value of the result has the same series, field and time,
 * -  its time lies among those that an earlier source table had for that series and field,
 * -  it does not fit the type of the target's field, or
 * -  it is older than the target's retention.
 *
 * The rows of a series come in time order, so a range of times for each series and field is enough
 * to find a repeat. A continuous query is checked only for repeats, and time by time, since its
 * outcome must not depend on how many windows a step has.
 *
 * Memory   48 bytes for each field of the current series. If several tables have one target, that
 *          is for each field of all series, and in a continuous query for each value of the step.
 * Thread   The job's.
 */
#ifndef NODE_QUERY_INFLUXQL_RUN_INFLUXQL_INTO_CHECK_H
#define NODE_QUERY_INFLUXQL_RUN_INFLUXQL_INTO_CHECK_H

#include "node/query/influxql/plan/influxql_columns.h"

/** A hash table of ranges of time. Its keys are 64-bit hashes, which stand for what was hashed. */
struct influxql_spans {
    struct influxql_span *slots; /* Owned. */
    size_t count, capacity;
};

struct influxql_into_check {
    const struct influxql_job *with; /* Borrowed, like `target`. */
    const struct job_database *target;
    int64_t oldest_ns; /* The target rejects earlier rows. */
    /* The first column that changes a field from which it may be computed, or "". */
    char rewritten[NAME_SIZE_MAX + 1];

    /* The remaining members are private. */
    bool merges_tables, has_aggregates;
    struct influxql_spans read;    /* The names of the fields that are read from the target. */
    struct influxql_spans written; /* By series and field. */
    struct influxql_spans tags;    /* The target's tags, by table and name. */
    struct err_note unknown_tag;
    /* The first tags that WHERE fixes and the result loses. Borrowed from the statement. */
    const char *fixed[QUERY_TAGS_MAX];
    uint32_t fixed_count;
    /* These describe the current series. */
    char source[NAME_SIZE_MAX + 1];
    const char *table;    /* The name of its target. */
    const char *lost_tag; /* One of `fixed` that its target must get, or NULL. */
    uint64_t source_hash;
    uint64_t name_hashes[INFLUXQL_COLUMNS_MAX + 1];
    uint8_t types[INFLUXQL_COLUMNS_MAX + 1]; /* The type of each column's field; 0 if it is new. */
};

/** Initialize a zeroed struct. Except in a continuous query, the schema has the target's tables. */
void influxql_into_check_init(struct influxql_into_check *check, const struct influxql_job *with,
                              const struct job_database *target);
/** Forget the values so far, and free their memory. The result can then be checked again. */
void influxql_into_check_clear(struct influxql_into_check *check);
void influxql_into_check_fini(struct influxql_into_check *check);

/** Make the query for the target's tags, which borrows from the check. Returns false if they are
 * not needed. */
bool influxql_into_check_query(const struct influxql_into_check *check, struct query *ret_query);
/** Take its result. Errors: those of job_memory.h. */
MUST_CHECK enum err influxql_into_check_take_tags(struct influxql_into_check *check,
                                                  const struct columns *list);

/** Whether a column is one of the names in top(field, names, count) or bottom(), among the fields
 * of a SELECT. Those stay tags. */
bool influxql_into_check_is_listed(const struct influxql_expr *field, const char *column);

/** Check a complete plan of the statement or of a subquery, whose keys have all tags of its tables.
 * Subqueries come first. ERR_INVALID, and those of job_memory.h. */
MUST_CHECK enum err influxql_into_check_plan(struct influxql_into_check *check,
                                             const struct influxql_keys *keys);

/** Whether the values have to be checked at all. */
static inline bool influxql_into_check_has_work(const struct influxql_into_check *check)
{
    return check->with->pin == NULL || check->merges_tables;
}

/** Begin a series of the result. */
void influxql_into_check_series(struct influxql_into_check *check,
                                const struct influxql_series *series);
/**
 * Check a value of that series, and remember it.
 *
 * head     A hash of the target's series, including the tags of top() and bottom().
 * Errors   ERR_INVALID for a repeat or a tag, ERR_TYPE_CONFLICT, ERR_TOO_OLD; those of job_memory.h
 */
MUST_CHECK enum err influxql_into_check_value(struct influxql_into_check *check, uint64_t head,
                                              int64_t time_ns, uint32_t column,
                                              const struct line_field *value);

#endif
