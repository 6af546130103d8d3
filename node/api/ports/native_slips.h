/*
 * native_slips.h - holds back native queries and deletes until their names and times have passed
 * the check of node/query/influxql/plan/influxql_slips.h, and their retention policy is known.
 *
 * A connection runs one check at a time. Its requests with the same selection share that check, so
 * a delete, which has a frame for each shard, is checked once. A selection that the tables have
 * confirmed is not checked again for ten seconds.
 *
 * Pages are not checked, since a node cannot tell which other tables belong to their export or
 * feed. A library sends one ordinary query for the whole selection first. Nor are the requests of
 * uplinks, which repeat what another site has accepted, or the queries of verbatim.h.
 *
 * Memory   Waiting requests count as requests in flight (native_internal.h).
 * Thread   The worker's.
 */
#ifndef NODE_API_PORTS_NATIVE_SLIPS_H
#define NODE_API_PORTS_NATIVE_SLIPS_H

#include "node/api/ports/native_audit.h"

/** Whether a query, whose database is resolved, has been taken over. It is then either refused, or
 * passed to `handler` later, during which this returns false. */
bool native_slips_hold_query(struct native_conn *conn, const struct native_frame *header,
                             struct buf *payload, const struct query *query,
                             native_audit_handler handler);
/** Serve DELETE. */
void native_slips_delete(struct native_conn *conn, const struct native_frame *header,
                         struct buf *payload);
/** The connection is gone: drop its waiting requests. The caller must count as a request. */
void native_slips_end(struct native_conn *conn);

#endif
