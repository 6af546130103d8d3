/*
 * mqtt_tally.h - collects the changes that a worker's inboxes make to the node's bytes in flight,
 * so that a message does not write to a counter which all workers share.
 *
 * Thread   The worker's.
 */
#ifndef NODE_WRITE_MQTT_MQTT_TALLY_H
#define NODE_WRITE_MQTT_MQTT_TALLY_H

#include <stdlib.h>

#include "node/worker/node.h"

struct mqtt_tally {
    int64_t bytes; /* The change that the node's count does not have yet. */
    int64_t slack; /* A larger one, in either direction, is passed on at once. */
};

/** Pass the change on to the node. The owner does so regularly. */
static inline void mqtt_tally_flush(struct mqtt_tally *tally, struct node *node)
{
    if (tally->bytes != 0) /* A negative number wraps, and so subtracts. */
        atomic_fetch_add(&node->inflight_bytes, (uint64_t)tally->bytes);
    tally->bytes = 0;
}

/** If `tally` is NULL, the change is passed on at once. */
static inline void mqtt_tally_add(struct mqtt_tally *tally, struct node *node, int64_t change)
{
    if (tally == NULL)
        atomic_fetch_add(&node->inflight_bytes, (uint64_t)change);
    else if (llabs(tally->bytes += change) > tally->slack)
        mqtt_tally_flush(tally, node);
}

#endif
