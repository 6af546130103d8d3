/*
 * collect.h - a job that computes the functions that need all points, such as a median.
 *
 *     shards: scan_summary --parts--.
 *                                   +--> summary --> collect_result --> the columns of a request
 *     row_reader --sorted runs------+
 *     collect_series ---------------'
 *
 * All functions of a job share one read. Normally the shards send parts of a summary (summary.h).
 * The job reads sorted rows instead, and holds only the windows of one run at a time:
 *
 * -  for a table of several databases, and for more auxiliary fields than a query can list;
 * -  for first and last without windows, which need only a few rows of each group.
 *
 * An integral and an increase work within each series, so in place of sorted rows they read one
 * series after another (collect_series.h). They also do so if a shard sends an empty part, and
 * below LEVEL_SERIES_STEPS. A shard sees only the time range, so after its parts the job adds the
 * step of an increase that leads into that range. If an edge of the range cuts through readings
 * that a counter holds (counter.h), the job starts again with the rows.
 *
 * collect_result.h describes the result.
 *
 * Memory   The result, and the summary with its parts or the reader.
 * Thread   The job's.
 */
#ifndef NODE_QUERY_CORE_COLLECT_H
#define NODE_QUERY_CORE_COLLECT_H

#include "node/query/core/job.h"
#include "storage/aggregate/summary_plan.h"
#include "storage/scan/scan_value.h"

/** A field or a tag. Numbers are cast to `type`, and values of any other type count as null. */
struct collect_name {
    const char *name;
    bool is_tag;
    unsigned type; /* enum field_type, or 0 if it has no values. */
};

/** What time_weighted.h computes in the place of a function. */
struct collect_weights {
    bool on;                 /* False: the other members are not used. */
    int64_t max_age_ns;      /* How long a value holds at most. 0: until the next one. */
    struct scan_value state; /* The value whose time is measured. If it is null, the mean is. */
};

/** The continuous query for which an increase is computed. */
struct collect_rollup {
    const char *database, *table; /* Its target. The table is NULL if it is named as the source. */
    /* Gets the time of each reading outside the range whose step depends on the rows within it. It
     * may be NULL. */
    void (*take_other)(struct collect_rollup *rollup, int64_t time_ns);
    /* Gets the time of a reading whose window has no result, because retention or pruning has
     * removed the reading before it. It is NULL if neither has removed any row. */
    void (*take_lost)(struct collect_rollup *rollup, int64_t time_ns);
};

struct collect_rule {
    enum summary_function function;
    struct collect_weights weights;
    struct collect_name field;
    /* For an integral or weights: the marker field that ends `field` (marker.h), or NULL. */
    const char *marker;
    double percent;
    /* The unit of an integral or a time in ns, the number of rows to select, or the modulus of an
     * increase, as in struct summary_call. */
    int64_t argument;
    const char *const *databases; /* As for row_reader_new_merged(). */
    const char *const *groups;    /* All tags that the query groups by. */
    uint32_t group_count;
    /* For an increase of a continuous query, and otherwise NULL: that query, and the field of its
     * target that depends on the increase. */
    struct collect_rollup *rollup;
    const char *rollup_field;
    /* The auxiliary columns: other fields and tags of the selected rows, such as host in SELECT
     * max(v), host. */
    const struct collect_name *aux;
    uint32_t aux_count;
    /* For top and bottom: among rows that agree in this many leading auxiliary columns, only the
     * best one counts. */
    uint32_t unique_count;
};

/** What a job computes. The members are borrowed until it is freed. */
struct collect_task {
    /* 1 to SUMMARY_CALLS_MAX rules with the same databases and groups, of which any two can share a
     * read. */
    const struct collect_rule *const *rules;
    uint32_t rule_count;
    const struct windows *windows; /* If every_ns is 0, there is one window. */
    bool times;   /* The only rule selects rows, and the result has their timestamps. */
    bool by_rows; /* Read sorted rows in any case, which takes the least memory. */
};

/** Whether two rules without timestamps can be in one job. */
bool collect_can_share(const struct collect_rule *a, const struct collect_rule *b,
                       const struct windows *windows);

/**
 * Create a job that fills `request` as the task would. Its errors are those of row_reader.h.
 *
 * request   Borrowed. The aggregate, windows and fields of its query are ignored.
 */
MUST_CHECK enum err collect_new(struct job_env *env, const struct collect_task *task,
                                struct job_request *request, struct job **ret_job);

#endif
