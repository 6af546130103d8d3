/*
 * mark_status.h - the status of a site's uplinks, summed up from the marks of all shards.
 *
 * The nodes and `millrace uplink status` show the same JSON; docs/operate/uplink-status.md explains
 * its members. Lag, backlog, losses and refusals come from the shards, so they stay true while no
 * gateway runs. Only `sender`, `target`, `error`, `notice` and the counters are the sender's.
 *
 * Thread   Any.
 */
#ifndef CLIENT_COMMON_PROTOCOL_MARK_STATUS_H
#define CLIENT_COMMON_PROTOCOL_MARK_STATUS_H

#include <jansson.h>

#include "storage/block/mark_request.h"

/**
 * Build an array with one object for each uplink, sorted by database and name.
 *
 * lists     For each shard, its response to a MARK_LIST of MARK_UPLINK. An invalid one is skipped.
 * Returns   An array that the caller owns, or NULL if there is no memory.
 */
json_t *mark_status_json(const struct bytes *lists, uint32_t shards, int64_t now_ns);

/** Build such an object for an uplink that has neither marks nor a sender. NULL: no memory. */
json_t *mark_status_unstarted(struct mark_key key, uint32_t shards);

/** Append the metrics of such an array, in the Prometheus text format. */
void mark_status_metrics(const json_t *uplinks, struct bytes *out);

#endif
