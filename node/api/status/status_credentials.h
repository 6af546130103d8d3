/*
 * status_credentials.h - the problems that may have given access back: a restore, and a disk that
 * is in another machine.
 *
 * Thread   Worker 0.
 */
#ifndef NODE_API_STATUS_STATUS_CREDENTIALS_H
#define NODE_API_STATUS_STATUS_CREDENTIALS_H

#include <jansson.h>

#include "node/worker/node.h"

/** Append this node's findings (client/common/monitoring/problem.h). `now_s` is the Unix time. */
void status_credentials_add(struct node *node, int64_t now_s, json_t *list);

#endif
