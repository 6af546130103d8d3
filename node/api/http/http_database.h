/*
 * http_database.h - finds the database and the retention policy that a write names.
 *
 * Thread   The worker's.
 */
#ifndef NODE_API_HTTP_HTTP_DATABASE_H
#define NODE_API_HTTP_HTTP_DATABASE_H

#include "node/api/http/http_internal.h"

/** Find the database of the write. `name` has space for a URL. ERR_INVALID; ERR_END: call it again
 * later; the transient errors of find_policy(). */
MUST_CHECK enum err http_database_read(struct http_conn *conn, char *name);
/** Replace the name of a database with the storage name of the policy in `rp`. The same errors. */
MUST_CHECK enum err http_database_resolve(struct http_conn *conn, char *name);
/** How long the write has waited for its policy. */
uint64_t http_database_held_ms(const struct http_conn *conn);

#endif
