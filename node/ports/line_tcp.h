/*
 * line_tcp.h - line protocol as a stream: one worker's share of tcp.port.
 *
 *     read --> whole lines: a piece (line_queue.h) --stored--> read on
 *         '--> the rest, which waits for the end of its line
 *
 * ORDER    A connection has one piece under way, and is not read meanwhile: that keeps its lines in
 *          order, and is the back pressure.
 * ENDS     A bad line does not end a connection, nor does silence: its sender would notice only by
 *          losing the next lines. A missing database or right does.
 * LIMITS   Connections count in limits.connections, and take at most half of it. Each may always
 *          hold a little text, so only long lines wait for another one's memory.
 * Thread   The worker's.
 */
#ifndef NODE_PORTS_LINE_TCP_H
#define NODE_PORTS_LINE_TCP_H

#include "node/worker/worker.h"

struct line_tcp;

/** Listen. ERR_IO, ERR_NO_MEMORY. */
MUST_CHECK enum err line_tcp_new(struct worker *worker, struct line_tcp **ret_tcp);
void line_tcp_tick(struct line_tcp *tcp, uint64_t now_ms);
/** Take no new connections, tell the others to end, and read them for a moment more. */
void line_tcp_drain(struct line_tcp *tcp);
/** Whether all connections have ended, with their lines. */
bool line_tcp_is_idle(const struct line_tcp *tcp);
/** After line_tcp_drain(): give up what is left. Handles count in worker->closing until they are
 * closed. */
void line_tcp_close(struct line_tcp *tcp);
/** After the loop has ended. */
void line_tcp_free(struct line_tcp *tcp);

#endif
