/*
 * status_deliveries.h - how nodes tell each other of senders (node/deliveries/deliveries.h), in two
 * members of their reports (status_tasks.h).
 *
 *     "wanted": [KEY, ...]
 *     "senders": [{"key": KEY, "age_ms": 900, "interval_ms": 5000, "count": 3, "client": "c"}]
 *
 * "senders" has the histories for the keys that any node wants. That includes the node itself, so
 * that the others can remind it of a stopped sender after its restart.
 *
 * Thread   Any.
 */
#ifndef NODE_API_STATUS_STATUS_DELIVERIES_H
#define NODE_API_STATUS_STATUS_DELIVERIES_H

#include <jansson.h>
#include <stdint.h>

/** Add both members to this node's report. */
void status_deliveries_put(json_t *report, uint64_t now_ms);
/** Take them out of a node's report. */
void status_deliveries_take(json_t *report, uint64_t now_ms);

#endif
