/*
 * alarm_changes.h - reads the rows that were written to an alarm's table since its last evaluation.
 *
 * Timestamps cannot tell which rows are new. So this is a reader of changes (docs/adr/marks.md), as
 * a continuous query is, with a log index for each shard. Writes do nothing for it. It misses no
 * row, but may get some again, such as the rest of a segment that has new ones.
 *
 * Limits   It skips the rest after ALARM_CHANGES_ROWS_MAX rows, and says so.
 * Memory   A page for each shard, in the job's account.
 * Thread   The job's.
 */
#ifndef NODE_RULES_EVALUATE_ALARM_CHANGES_H
#define NODE_RULES_EVALUATE_ALARM_CHANGES_H

#include "node/query/core/job.h"
#include "node/rules/evaluate/alarm_fields.h"
#include "node/rules/evaluate/alarm_progress.h"

enum { ALARM_CHANGES_ROWS_MAX = 4 << 20 };

/** Set the members up to `ctx`, which are all borrowed, and zero the rest. */
struct alarm_changes_reader {
    const struct query *query; /* Has the database, the table and the conditions. */
    const struct alarm_fields *fields;
    /* Each `after` is advanced. Where `before` is unknown, no row is read. */
    struct alarm_position *positions;
    int64_t to_ns;      /* Later rows are of no interest. It is exclusive. */
    int64_t horizon_ns; /* Once earlier rows have filled a page, the others of them are skipped. */
    /* Read only the blocks and segments that reach across `before`, and leave `after` alone. */
    bool only_straddling;
    /* Rows come series by series, and by time within each. A series may be entered again. */
    enum err (*enter)(void *ctx, const struct tag *tags, uint32_t count, int64_t first_ns);
    /* `field` is the index in `fields` of the one that has the value. */
    void (*take)(void *ctx, int64_t time_ns, struct scan_value value, uint32_t field);
    void *ctx;

    bool has_skipped;             /* Rows were left out. */
    struct job_request *requests; /* Owned: one for each shard. */
    uint32_t shard;               /* The shard whose page is next. */
    uint64_t rows;                /* How many it has read. */
};

/** Run one step, as a job does. The errors are those of `enter`, and a lack of memory. */
MUST_CHECK enum err alarm_changes_step(struct alarm_changes_reader *reader, struct job_env *env,
                                       enum job_next *ret_next);
void alarm_changes_fini(struct alarm_changes_reader *reader, struct job_env *env);

#endif
