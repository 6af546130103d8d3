/*
 * rollup_status.h - the latest status of the continuous queries that this process runs.
 *
 * The queries run on worker 0, but any thread may serve a status request. The runner therefore
 * publishes an array of these as REPORT_ROLLUPS (node/worker/report_table.h). Only the leader of
 * the meta group has one, and its counters start at 0 when it becomes the leader.
 */
#ifndef NODE_ROLLUPS_STATE_ROLLUP_STATUS_H
#define NODE_ROLLUPS_STATE_ROLLUP_STATUS_H

#include "client/common/meta/rollup_list.h"
#include "node/rollups/state/rollup_state.h"

struct rollup_status {
    char database[NAME_SIZE_MAX + 1], name[ROLLUP_NAME_MAX + 1];
    /* The next two members are times of the site's clock. */
    /* The target reflects all changes up to this time; 0 if that is not known yet. */
    int64_t complete_ns;
    /* When the next round is due. It stays in the past until a round leaves no backlog. */
    int64_t due_ns;
    /* When its last round succeeded, or else when this node took it over (worker_now_ms()). */
    uint64_t worked_ms;
    uint64_t backlog;      /* The number of windows that the last round left pending. */
    uint64_t backlog_rows; /* An estimate of the source's rows that no round has read. */
    uint64_t windows, skipped, rows, rejected;
    struct rollup_lost lost; /* The losses under this leader and all earlier ones. */
    /* The range in which rollups of deleted rows may remain; empty if there is none. */
    struct rollup_range kept;
    char error[ERR_DETAIL_MAX];     /* Why it has failed; "" once it has succeeded. */
    char rejection[ERR_DETAIL_MAX]; /* Why the target last rejected a row. */
};

#endif
