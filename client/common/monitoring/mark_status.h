/*
 * mark_status.h - the status of a site's uplinks, summed up from the marks of all shards.
 *
 * The nodes and `millrace uplink status` show the same JSON; docs/operate/uplink-status.md explains
 * its members. Lag, backlog, losses and refusals come from the shards, so they stay true while no
 * gateway runs. Only `sender`, `target`, `error`, `notice` and the counters are the sender's.
 *
 * Thread   Any.
 */
#ifndef CLIENT_COMMON_MONITORING_MARK_STATUS_H
#define CLIENT_COMMON_MONITORING_MARK_STATUS_H

#include <jansson.h>

#include "storage/base/types.h"
#include "storage/block/mark_request.h"

/** One uplink. Its texts are printable UTF-8, and an int64_t may be FIGURE_UNKNOWN (figure.h). */
struct mark_status {
    char name[NAME_SIZE_MAX + 1], database[NAME_SIZE_MAX + 1], refusal[NAME_SIZE_MAX + 1];
    char sender[NAME_SIZE_MAX + 1], target[NAME_SIZE_MAX + 1];
    char error[NAME_SIZE_MAX + 1], notice[NAME_SIZE_MAX + 1];
    const char *state; /* Static. */
    double lag_s;
    uint64_t backlog_rows, backlog_bytes, backlog_age_s;
    int64_t backlog_oldest_ns, expires_s, sent_rows, sent_bytes, errors;
    struct mark_gap lost, refused, deletes_skipped;
    uint32_t deletes_waiting, shards_missing;
};

struct mark_statuses {
    struct mark_status *items; /* Owned: free() it. Sorted by database and name. */
    uint32_t count;
};

/**
 * Sum up the uplinks of a site.
 *
 * lists     For each shard, its response to a MARK_LIST of MARK_UPLINK. An invalid one is skipped.
 * Returns   False if there is no memory.
 */
MUST_CHECK bool mark_status_sum(const struct bytes *lists, uint32_t shards, int64_t now_ns,
                                struct mark_statuses *ret_uplinks);

/** Build an array with an object for each uplink, which the caller owns. NULL: no memory. */
json_t *mark_status_json(const struct mark_statuses *uplinks);

/** Build such an object for an uplink that has neither marks nor a sender. NULL: no memory. */
json_t *mark_status_unstarted(struct mark_key key, uint32_t shards);

/** Append their metrics, in the Prometheus text format. */
void mark_status_metrics(const struct mark_statuses *uplinks, struct bytes *out);

#endif
