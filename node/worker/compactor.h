/*
 * compactor.h - one thread a node that makes segments of others, one at a time, and finds out
 * before which of them have rows that were deleted (storage/compaction/proof.h).
 *
 *     worker --compactor_queue()--> tasks, first come first served --> run
 *        ^                                                              |
 *        '---- compactor_collect(), at its bell: done() <-- finished <--'
 *
 * A merge may take minutes. In the pool it would keep seals waiting, so it has a thread of its own.
 * That thread has a low priority, both for the processor (nice 10) and for the disk (the lowest of
 * the best-effort class). A thread cannot raise its priority again, so the pool's keep theirs.
 *
 * Writers sleep briefly and often, and so a low priority alone leaves the thread almost half of a
 * busy machine. A merge therefore also pauses for them (cpu_pace.h).
 *
 * Thread    Each function says which.
 */
#ifndef NODE_WORKER_COMPACTOR_H
#define NODE_WORKER_COMPACTOR_H

#include "node/worker/worker.h"
#include "storage/base/err.h"

struct compactor;

/** A task of the compactor. Owned by the struct that embeds it, until done(). */
struct compact_task {
    struct worker *worker;
    void (*run)(struct compact_task *task);  /* On the compactor's thread. */
    void (*done)(struct compact_task *task); /* On the worker. */
    struct compact_task *next;
};

/** Main thread, before the workers run. ERR_NO_MEMORY, ERR_UNAVAILABLE. */
MUST_CHECK enum err compactor_start(struct node *node, struct compactor **ret_compactor);
/** Main thread, after the workers have ended, so that nothing is queued any more. */
void compactor_stop(struct compactor *compactor);

/** Queue a task. Called by the task's worker, which must not end before done(). */
void compactor_queue(struct compactor *compactor, struct compact_task *task);
/** Sleep if the task holds back writers, for less than half a second. `arg` is the compactor. A
 * task's run() calls this every few milliseconds or more often, while it holds no lock. */
void compactor_pause(void *arg);
/** Skip run() of the tasks that still wait and for which is_meant() is true. It is called under the
 * lock, for the tasks of all workers. done() follows as usual. Any worker. */
void compactor_skip(struct compactor *compactor,
                    bool (*is_meant)(const struct compact_task *task, const void *arg),
                    const void *arg);
/** Call done() for the worker's tasks that have run. Called by the worker, when its bell was
 * rung. */
void compactor_collect(struct compactor *compactor, struct worker *worker);

#endif
