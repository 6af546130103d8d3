/*
 * status_kept.h - watches the site's dead letters (client/common/protocol/dead_letter.h), which
 * the manual calls kept messages.
 *
 * The rows are the only state, so a restart or a failover forgets nothing. While the site has a
 * policy of dead letters, the meta leader queries them in rounds:
 *
 *     count the letters of each policy --> measure the bytes of all --> pause
 *
 * It lists a warning for each policy that has outstanding letters. Its report (status_tasks.h) has
 * the bytes, and every report has the size of a disk, so each node knows the space that is left
 * (client/common/protocol/dead_letter_budget.h).
 *
 * LIMITS   A pause takes 2 s, or up to a minute after a slow round. A query that fails leaves its
 *          last result in place.
 * Thread   Worker 0, except for status_kept_open().
 */
#ifndef NODE_API_STATUS_STATUS_KEPT_H
#define NODE_API_STATUS_STATUS_KEPT_H

#include "node/api/status/status_tasks.h"
#include "node/worker/worker.h"

/** Register the part of worker 0, after that of its queries. ERR_NO_MEMORY. */
MUST_CHECK enum err status_kept_open(struct worker *worker);

/** Add the warnings to a list of findings. Only the meta leader has any. */
void status_kept_add_findings(const struct worker *worker, json_t *list);

/** This node's part of its report. `disk_bytes` may be FIGURE_UNKNOWN. */
struct status_tasks_kept status_kept_summary(const struct worker *worker, int64_t disk_bytes);

/** Give this node's ports the space that follows from the reports of all nodes. */
void status_kept_share(const struct node *node, uint64_t now_ms);

#endif
