/*
 * memory_watch.h - a thread that keeps the resident memory of the process below memory.limit.
 *
 *     above 10/16 of the limit   free pages and kept scratch memory go back to the kernel
 *     above 11/16                memory is tight: caches stay within their budgets
 *     above 13/16                memory is short: writes and large queries wait
 *
 * Only anonymous pages make memory short, since the kernel can reclaim those of mapped files. The
 * thread measures more often as the process approaches the limit. A worker's timer would not do,
 * because the check also has to run while the log is replayed, and during long turns.
 *
 * A sanitizer's allocator uses several times the memory that the program requests. In such builds
 * only the budgets apply, and memory is always tight.
 *
 * Thread   The main thread starts and stops it, after memory_open().
 */
#ifndef NODE_WORKER_MEMORY_WATCH_H
#define NODE_WORKER_MEMORY_WATCH_H

#include <stdint.h>

#include "storage/base/attrs.h"
#include "storage/base/err.h"

/** Start the thread. `limit` is in bytes. ERR_NO_MEMORY: the thread cannot be created. */
MUST_CHECK enum err memory_watch_start(uint64_t limit);
/** Nothing can free the memory of connections, so it counts neither as used nor as part of the
 * limit. Any thread. */
void memory_watch_set_connections(uint32_t count, uint32_t bytes_each);
void memory_watch_stop(void);

#endif
