/*
 * rewrite_delete.h - deletes copied rows from one shard, provided that they are still unchanged.
 *
 * The rows are collected as spans, each with the count and the digest of its values. The shard gets
 * them as a center gets the delete of an uplink (storage/store_forwarded.h): it deletes a span only
 * if it has exactly those values, and no write can come between that check and the delete. Uplinks
 * and continuous queries see an ordinary delete.
 *
 * INVARIANTS  A span covers no row that was skipped. With --if, the rows between the selected ones
 *             are unknown, so a span then has only rows at equal intervals, which it names exactly.
 * Memory      Up to ROW_SET_RUNS_MAX spans and their keys.
 * Thread      The job's.
 */
#ifndef CLIENT_CLI_REWRITE_REWRITE_DELETE_H
#define CLIENT_CLI_REWRITE_REWRITE_DELETE_H

#include "client/cli/rewrite/rewrite_job.h"
#include "storage/block/removal.h"

/** Set the first three members, and zero the others. */
struct rewrite_delete {
    struct rewrite_job *job; /* Borrowed. */
    uint32_t shard;
    uint32_t span_rows; /* The most rows of a span. One changed row keeps all of them. */
    uint64_t kept;      /* How many rows the shard has kept, because their spans had changed. */

    /* The remaining members are private. */
    struct bytes key;           /* The series of `spans`. */
    struct removal_span *spans; /* Owned. */
    uint32_t span_count, span_capacity;
    bool is_open;        /* The last span may grow. */
    struct bytes series; /* The earlier series, as in a removal. */
    uint32_t total_spans;
    struct mark_gap rows;
};

void rewrite_delete_fini(struct rewrite_delete *deletion);

/** Continue with the rows of this series. Errors: ERR_NO_MEMORY. */
MUST_CHECK enum err rewrite_delete_series(struct rewrite_delete *deletion, struct slice key);
/** Add its next row, with the sum of removal_hash() over its selected values. Errors: as for
 * rewrite_delete_flush(), which it calls when there are enough rows. */
MUST_CHECK enum err rewrite_delete_add(struct rewrite_delete *deletion, int64_t time_ns,
                                       uint64_t digest);
/** Leave out its next row. */
static inline void rewrite_delete_skip(struct rewrite_delete *deletion)
{
    deletion->is_open = false;
}

/** Delete the rows so far. It first waits while an uplink or a continuous query is so many deletes
 * behind that the shard might fail to record another for it. Errors: those of the shard. */
MUST_CHECK enum err rewrite_delete_flush(struct rewrite_delete *deletion);

#endif
