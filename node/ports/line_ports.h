/*
 * line_ports.h - line protocol without HTTP: udp.port and tcp.port, as far as they are set.
 *
 *     UDP   on the last worker: each datagram is a piece --.
 *                                                          +--> line_queue.h --> the ingest
 *     TCP   on all workers: line_tcp.h --------------------'
 *
 * UDP has no back pressure. It is read while the queue is full too, so that what is dropped is
 * counted by its source (line_source.h).
 *
 * Thread   The worker's.
 */
#ifndef NODE_PORTS_LINE_PORTS_H
#define NODE_PORTS_LINE_PORTS_H

#include "node/worker/worker.h"

/** Listen, after the ingest is made. ERR_IO, ERR_NO_MEMORY: the process has to end. */
MUST_CHECK enum err line_ports_open(struct worker *worker);
void line_ports_tick(struct worker *worker, uint64_t now_ms);
/** The node stops: take what has come, and no more. */
void line_ports_drain(struct worker *worker);
/** Whether all that has come is stored or refused. */
bool line_ports_are_idle(const struct worker *worker);
/** After line_ports_drain(): give up what is left. Handles count in worker->closing until they are
 * closed. */
void line_ports_close(struct worker *worker);
/** After the loop has ended. */
void line_ports_fini(struct worker *worker);

#endif
