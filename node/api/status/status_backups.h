/*
 * status_backups.h - the scheduled backups of the site, in status and metrics.
 *
 * Every node reports all of them, so the age of a backup stays visible while its node is down.
 *
 * Thread   Any.
 */
#ifndef NODE_API_STATUS_STATUS_BACKUPS_H
#define NODE_API_STATUS_STATUS_BACKUPS_H

#include <jansson.h>
#include <stdbool.h>

#include "storage/base/bytes.h"

/** The member "backups" of a status. Only admins see paths. NULL: no memory. */
json_t *status_backups_json(bool is_admin);

void status_backups_metrics(struct bytes *out);

#endif
