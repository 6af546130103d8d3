/*
 * quota_status.h - how close this node's replicas are to their quotas, for status and metrics.
 *
 * The meta group reports on names, and each shard on its series. A description names a database and
 * a table, so only administrators may see it.
 *
 * Owner    The figures are reports (report_table.h).
 * Thread   Any.
 */
#ifndef NODE_WORKER_QUOTA_STATUS_H
#define NODE_WORKER_QUOTA_STATUS_H

#include "storage/base/quota.h"

struct node;

enum quota_status_kind { QUOTA_STATUS_NAMES, QUOTA_STATUS_SERIES, QUOTA_STATUS_KINDS };

/** Returns the static string "names" or "series". */
const char *quota_status_name(enum quota_status_kind kind);

/** Record the usage of a Raft group's replica, and log a warning when it crosses a threshold. */
void quota_status_publish(uint32_t group, const struct quota_usage *usage);
/** The highest usage among the replicas that this node has. */
struct quota_usage quota_status_highest(const struct node *node, enum quota_status_kind kind);
/** Append warnings without descriptions to `note`, a string in a buffer of `capacity` bytes. */
void quota_status_warn(const struct node *node, char *note, size_t capacity);

#endif
