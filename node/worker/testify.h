/*
 * testify.h - a worker carries testimonies between the node's witness and its links.
 *
 * On each connection a testimony goes ahead of the Raft messages that rest on it. So what a node
 * has promised is known to the other one, but for the last TESTIFY_MS.
 *
 * Thread   The worker's.
 */
#ifndef NODE_WORKER_TESTIFY_H
#define NODE_WORKER_TESTIFY_H

#include "node/worker/worker.h"

enum { TESTIFY_MS = 20 };

void testify_link_up(struct worker *worker, uint64_t server);
/** FRAME_WITNESS came. */
void testify_hear(struct worker *worker, uint64_t from, const struct buf *payload);
/** Before each Raft message. False: it must not be sent. */
bool testify_before(struct worker *worker, uint64_t to);
/** Every 100 ms. */
void testify_tick(struct worker *worker, uint64_t now_ms);

#endif
