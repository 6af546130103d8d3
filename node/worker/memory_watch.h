/*
 * memory_watch.h - a thread that holds the resident memory of the process to memory.limit.
 *
 *     above 10/16 of the limit   what the allocator keeps for later is given back
 *     above 11/16                memory is tight: caches keep to their budgets
 *     above 13/16                memory is short: writes and large queries wait
 *
 * Only the process's own pages make memory short: those of mapped files the system takes back by
 * itself. The nearer the limit is, the more often the thread looks. It is not a worker's timer,
 * since it has to run while the log is replayed, and during long turns.
 *
 * A sanitizer's allocator takes several times what the program asks for. With one, only the budgets
 * hold, and memory is always tight.
 *
 * Thread   The main one starts and stops it, after memory_open().
 */
#ifndef NODE_WORKER_MEMORY_WATCH_H
#define NODE_WORKER_MEMORY_WATCH_H

#include <stdint.h>

#include "storage/base/attrs.h"
#include "storage/base/err.h"

/** `limit` is in bytes. ERR_NO_MEMORY: there is no thread. */
MUST_CHECK enum err memory_watch_start(uint64_t limit);
void memory_watch_stop(void);

#endif
