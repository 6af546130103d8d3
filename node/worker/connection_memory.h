/*
 * connection_memory.h - adapts the memory budgets to the connections that a node has.
 *
 * Most nodes have few connections, and some have little else. So connections take their memory as
 * they arrive, and the other budgets shrink by as much (node/settings/budget.h).
 *
 * INVARIANT  Idle connections and the budgets together stay within memory.limit. The budgets
 *            follow within a tick, and memory that is in use goes as seals and clients free it.
 * Thread     Worker 0.
 */
#ifndef NODE_WORKER_CONNECTION_MEMORY_H
#define NODE_WORKER_CONNECTION_MEMORY_H

#include "node/worker/node.h"

/** Call it in every tick. */
void connection_memory_follow(const struct node *node);

/** How many MQTT sessions the node admits. Any thread. */
uint32_t connection_memory_devices_max(const struct node *node);

#endif
