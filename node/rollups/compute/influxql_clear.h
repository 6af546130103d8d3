/*
 * influxql_clear.h - builds deletes for exactly the listed rows of a continuous query's target.
 *
 *     series and windows --> sorted by shard and key --> deletes by key (keyed_rows.h)
 *
 * An ordinary delete would remove too much. A condition on tags also matches series with further
 * tags, and a time range includes the windows in its gaps. Each delete therefore names its series
 * and timestamps one by one, and only the fields that the query writes.
 *
 * Memory   One key for each series, and 32 bytes for each range.
 * Thread   The job's.
 */
#ifndef NODE_ROLLUPS_COMPUTE_INFLUXQL_CLEAR_H
#define NODE_ROLLUPS_COMPUTE_INFLUXQL_CLEAR_H

#include "node/rollups/compute/continuous_query.h"
#include "node/rollups/state/rollup_windows.h"

/** The rows to delete. A zeroed struct is empty and valid. */
struct influxql_clear {
    struct bytes keys, items;
    bool is_sorted;
    size_t done; /* The number of items that earlier deletes have covered. */
    /* The same rows take several deletes if their fields are many. So many have been covered. */
    uint32_t fields_done;
};

void influxql_clear_fini(struct influxql_clear *clear);

/** Add a range of whole windows for one series of the target. All calls must precede the first
 * influxql_clear_next(). */
void influxql_clear_add(struct influxql_clear *clear, struct slice key, uint32_t shards,
                        struct rollup_range range);

/**
 * Replace the contents of `out` with the next delete. `schema` must have the tables of the target,
 * and be the same in all calls.
 *
 * Errors   ERR_END if no rows are left; ERR_NO_MEMORY.
 */
MUST_CHECK enum err influxql_clear_next(struct influxql_clear *clear,
                                        const struct continuous_query *query,
                                        const struct job_schema *schema, struct bytes *out);

#endif
