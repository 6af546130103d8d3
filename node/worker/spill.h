/*
 * spill.h - entries that a node has to hold, and has no memory for, lie in mapped files.
 *
 * A replica keeps every entry until the log orders a seal. That can be more than its budget: the
 * log was written under a higher memory.limit, or by a leader that does not know this node's. It
 * can neither refuse them, for the seal comes after them, nor seal by itself. So it copies them
 * into files without a name, whose pages the system may take back. To all other code they are bufs.
 *
 * FILES    Each has some MiB, and goes with the last of its bufs, or with the process. Nothing is
 *          synced: the log has the entries.
 * ERRORS   Without space or a descriptor an entry stays in memory. As with catalogs, a page that
 *          the disk cannot give back raises SIGBUS.
 * Thread   Any. Copying may wait for the disk.
 */
#ifndef NODE_WORKER_SPILL_H
#define NODE_WORKER_SPILL_H

#include <stdbool.h>

#include "storage/base/buf.h"

/** Take an entry in that came from the log or from a leader: count it, or if entries would take
 * more than `most` bytes, move it to a file in `dir`. Takes over the reference, and returns
 * one. */
struct buf *spill_take(const char *dir, struct buf *entry, uint64_t most);

/** Now and then: let go of the newest file if its bufs are gone. `shrink`: also take the pages of
 * all files out of resident memory. Never waits for spill_take(). */
void spill_tidy(bool shrink);

#endif
