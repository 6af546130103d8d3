/*
 * segment_remover.h - the file of a dropped or merged segment stays until its last reader is done.
 *
 *     manifest replaced --> segment_condemn() --> last segment_unref() --> file removed
 *
 * A reader does not keep a file open, so it has to find it by its name. A file that is left by a
 * crash or an error is not in the manifest, and the next start removes it.
 *
 * Thread    Whoever drops the last reference removes the file. A worker must not wait for the disk,
 *           so a node starts the remover's thread, which then does that for all.
 */
#ifndef STORAGE_SEGMENT_SEGMENT_REMOVER_H
#define STORAGE_SEGMENT_SEGMENT_REMOVER_H

#include "storage/segment/segment.h"

/** The manifest on the disk does not name the segment any more. Thread: the shard's worker. */
void segment_condemn(struct segment *segment);

/** Start the one thread of the process. ERR_UNAVAILABLE. */
MUST_CHECK enum err segment_remover_start(void);
/** Remove what is queued, and end the thread. */
void segment_remover_stop(void);

#endif
