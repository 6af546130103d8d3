/*
 * status_private.h - hides the texts of a status from clients that may not read their database.
 *
 * Any reader can get a node's status, but an error can quote rows, labels or a server's response.
 *
 * Thread   The worker's.
 */
#ifndef NODE_API_STATUS_STATUS_PRIVATE_H
#define NODE_API_STATUS_STATUS_PRIVATE_H

#include <jansson.h>

#include "node/worker/worker.h"

#define STATUS_PRIVATE_TEXT       "(only admins and readers of the database can see this)"
#define STATUS_PRIVATE_ADMIN_TEXT "(only admins can see this)"

/** Hide the texts in `json`, which is an object or an array of objects. Unless `key` belongs to an
 * admin or to a reader of an object's "database", all strings in that object are replaced, at any
 * depth. Names, states and empty strings stay. An object without a database is for admins alone,
 * and gets STATUS_PRIVATE_ADMIN_TEXT. The web UI recognizes both texts. Returns false if memory ran
 * out, in which case `json` must not be shown. */
MUST_CHECK bool status_private_hide(const struct worker *worker, const struct access_key *key,
                                    json_t *json);

#endif
