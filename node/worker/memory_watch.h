/*
 * memory_watch.h - a thread that holds the resident memory of the process to memory.limit.
 *
 *     0 ................................ 5/8 ................... 13/16 ........... limit
 *     the allocator keeps what was freed | that is given back    | memory is short
 *
 * Only the process's own pages make memory short: those of mapped files the system takes back by
 * itself. The nearer the limit is, the more often the thread looks. It is not a worker's timer,
 * since it has to run while the log is replayed, and during long turns.
 *
 * A sanitizer's allocator takes several times what the program asks for. With one, only the budgets
 * hold, and memory is never short.
 *
 * Thread   The main one starts and stops it, after memory_open().
 */
#ifndef NODE_WORKER_MEMORY_WATCH_H
#define NODE_WORKER_MEMORY_WATCH_H

#include "storage/base/attrs.h"
#include "storage/base/err.h"

/** ERR_NO_MEMORY: there is no thread. */
MUST_CHECK enum err memory_watch_start(void);
void memory_watch_stop(void);

#endif
