/*
 * status_memory.h - what a node says of memory.limit, in its status and its metrics.
 *
 * Thread   Any.
 */
#ifndef NODE_PORTS_STATUS_MEMORY_H
#define NODE_PORTS_STATUS_MEMORY_H

#include <jansson.h>

#include "storage/base/bytes.h"

/** Add members to the node's status. */
void status_memory_json(json_t *root);
void status_memory_metrics(struct bytes *out);

#endif
