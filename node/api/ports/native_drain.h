/*
 * native_drain.h - FRAME_DRAIN, with which an administrator keeps a node from leading.
 *
 * A drain ends with the process, unless it is persistent. Then the empty file `drained` exists in
 * the data directory, until the drain is ended. A plain drain leaves the file alone.
 *
 * Errors   The drain itself takes effect at once. If the file cannot be written or removed, the
 *          request fails and says what will happen at the next start.
 * Thread   Worker 0, which serves the admin socket. The disk may be the reason for the drain, so
 *          the file is changed in the pool, by one job at a time.
 */
#ifndef NODE_API_PORTS_NATIVE_DRAIN_H
#define NODE_API_PORTS_NATIVE_DRAIN_H

#include "node/worker/node.h"

struct native_conn;

/** Begin drained if the last drain was persistent. Main thread, before the workers start. Errors
 * are those of the disk. */
MUST_CHECK enum err native_drain_load(struct node *node);

/** Handle FRAME_DRAIN. `payload` is borrowed. */
void native_drain_serve(struct native_conn *conn, uint64_t number, const struct buf *payload);

#endif
