/*
 * query_task.h - runs a query of InfluxQL on a worker: fetches what its statements have to see,
 * judges them, and carries their orders to the meta group.
 *
 * A task does one statement in a turn of the loop. An order that fails for a reason that may pass
 * is planned again for up to 15 seconds, which covers an election, and the wait after a drop.
 *
 * Owner    The HTTP server. An order that is under way outlives its task.
 * Thread   The worker's.
 */
#ifndef NODE_PORTS_QUERY_TASK_H
#define NODE_PORTS_QUERY_TASK_H

#include "node/http/http_site.h"

/** For an HTTP server whose `ctx` is a worker. */
extern const struct http_site query_task_site;

#endif
