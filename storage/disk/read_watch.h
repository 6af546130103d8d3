/*
 * read_watch.h - notices a read from the disk that does not return.
 *
 * A failing card can block the reads of some files forever, while the log is still written. The
 * thread that waits cannot report that. So each read leaves the time of its start in a slot, where
 * another thread finds it.
 *
 * Limits   Threads get the slots in turn. A read whose slot another thread is using is not watched,
 *          and neither is a page fault in a mapped file.
 * Thread   Any. Times are those of clk_coarse_ms(), and never 0.
 */
#ifndef STORAGE_DISK_READ_WATCH_H
#define STORAGE_DISK_READ_WATCH_H

#include <stdbool.h>
#include <stdint.h>

/* A read waits far less on a disk that is just busy. The limit must leave a leader the time to hand
 * over, because the other nodes have to serve queries again within 10 s of the fault. */
enum { READ_WATCH_HANG_MS = 8000 };

/** Call this before a read, and pass the result to read_watch_end() on the same thread. */
bool read_watch_begin(uint64_t now_ms);
void read_watch_end(bool is_watched);

/** Whether a read has been in flight for READ_WATCH_HANG_MS. */
bool read_watch_hangs(uint64_t now_ms);

#endif
