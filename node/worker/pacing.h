/*
 * pacing.h - a worker's part in the write budget (replication/log/write_budget.h).
 *
 * While commits are paced, a worker holds two things back until just before the next write:
 *
 *     rows      in the ingest's builders (node/write/ingest/block_due.h), for one block per shard
 *     records   in its log port, so that they take few of the port's slots and wake no thread
 *
 * Neither is held for longer than one interval, or while the worker stops. Without a budget
 * nothing is held.
 *
 * Thread   The worker's.
 */
#ifndef NODE_WORKER_PACING_H
#define NODE_WORKER_PACING_H

#include "replication/log/log.h"
#include "replication/log/write_budget.h"

struct worker;

/** Times are those of worker_now_ms(). */
struct pacing {
    struct write_schedule schedule; /* The schedule as of the current turn. */
    uint64_t released_at_ms;   /* The last release. What arrived later waits for the next one. */
    uint64_t records_since_ms; /* When the oldest held record arrived; 0: none is held. */
};

/** Whether commits are paced during the current turn. */
static inline bool pacing_is_active(const struct pacing *pacing)
{
    return pacing->schedule.interval_ms != 0;
}

/** Append a record to the worker's log port, as log_port_append() does, and mark it if it must not
 * be delayed. Only small blocks of rows may be. Its rows count for cpu_pace.h. */
uint64_t pacing_append(struct worker *worker, const struct log_record *record);

/** Look up the schedule, before the worker flushes what a turn has produced. */
void pacing_update(struct worker *worker);
/** Flush the log port unless its records are held, and request the turn that releases them. */
void pacing_flush_log(struct worker *worker);

#endif
