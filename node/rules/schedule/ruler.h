/*
 * ruler.h - evaluates the node's rules while it leads the meta group, and sends their alerts.
 *
 *     rule files --ruler_load()--> ruler_status.h --> rule_table.h --> a fenced job for each rule
 *                                                       |---> notifier.h, for each Alertmanager
 *                                                       |---> webhooks.h
 *                                                       '---> FRAME_RULES, and ruler_status.h
 *
 * A few jobs run at once, each for a different group. A new leader first claims a fence
 * (write_fence.h), which stops the writes of its predecessor, and then restores each rule's state
 * from the stored rows. The states may use 1/32 of memory.limit, up to 256 MiB.
 *
 * All jobs write through one ingest, so a job that outlived its fence would write in the next
 * epoch. Whatever drops the fence therefore cancels the jobs that use it.
 *
 * New settings for Alertmanagers replace the old ones only once their secrets can be read. All
 * firing alerts are then sent again.
 *
 * Thread   That of worker 0, unless noted.
 */
#ifndef NODE_RULES_SCHEDULE_RULER_H
#define NODE_RULES_SCHEDULE_RULER_H

#include "node/settings/options.h"

struct config_request;
struct documents;
struct order_request;
struct worker;

/** Put the valid rule files and webhooks into force, and log all errors and warnings. A file with
 * an error keeps its previous rules. ERR_INVALID, about a setting, and ERR_NO_MEMORY leave all
 * rules as they are. `stored` has the site's documents. One thread at a time. */
MUST_CHECK enum err ruler_load(const struct options *options, const struct documents *stored);
/** Validate rules.*, without reading any file. ERR_INVALID, ERR_NO_MEMORY. Any thread. */
MUST_CHECK enum err ruler_check_settings(const struct options_rules *options);
/** Check the rule files, webhooks and Alertmanagers. The first error is returned; further
 * ones and warnings go to `out`. Any thread. */
MUST_CHECK enum err ruler_check(const struct options *options, FILE *out);

/** Register the ruler as a part of the worker, if that is worker 0. The worker's query tasks must
 * be open. ERR_NO_MEMORY; for the node's own settings, also the errors of notifier_open(). */
MUST_CHECK enum err ruler_open(struct worker *worker);
/** Serve a request about a webhook, as webhooks_serve() does. */
MUST_CHECK enum err ruler_serve_webhook(const struct config_request *config,
                                        struct order_request *request);

#endif
