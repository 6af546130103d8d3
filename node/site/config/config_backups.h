/*
 * config_backups.h - serves CONFIG_BACKUP (client/common/protocol/backup_wire.h) on the meta
 * leader, and keeps the records of config_schedule.h in the document site/backups.
 *
 * The node itself never touches backup.to. The command that polls it does all the work.
 *
 * PERMISSIONS  Only a node's admin socket may send the request.
 * WRITES       A poll commits nothing unless a backup begins.
 * Thread       Worker 0, except where noted.
 */
#ifndef NODE_SITE_CONFIG_CONFIG_BACKUPS_H
#define NODE_SITE_CONFIG_CONFIG_BACKUPS_H

#include "node/cluster/meta/meta_service.h"
#include "node/site/config/config_schedule.h"
#include "node/worker/worker.h"

/** What the status and the metrics show. */
struct config_backups_view {
    int64_t every_s; /* 0: there is no schedule, and `schedule` has no records. */
    int64_t now_s;
    struct schedule schedule;
};

/** Serve a request. ERR_DENIED, ERR_INVALID; ERR_NOT_FOUND: this node has no schedule for a
 * forced backup; the errors of meta_service_commit(). */
MUST_CHECK enum err config_backups_serve(const struct worker *worker,
                                         const struct service_call *call, struct slice report,
                                         struct order_request *request);

/** Once a second on every node: refresh the view, and append this node's findings to `list`. */
void config_backups_tick(const struct worker *worker, bool disk_is_full, json_t *list);

/** Copy the view of the last tick. Any thread. */
void config_backups_view(struct config_backups_view *ret_view);

/** Release the memory, after the workers have exited. */
void config_backups_fini(void);

#endif
