/*
 * config_problems.h - keeps the ledger of problems (config_ledger.h) in the document site/problems.
 *
 * Every node has a copy, to which it adds the findings of the whole site once a second. So a loss
 * is listed at once, also without a quorum. The meta leader stores its copy, which replaces the
 * others.
 *
 * WEAR     Each change rewrites meta.mrc on all nodes. A new loss is stored at once, and again
 *          whenever its count has doubled. Anything else waits for up to five minutes.
 * Owner    There is one ledger for the process.
 * Thread   Worker 0, except where it says otherwise.
 */
#ifndef NODE_SITE_CONFIG_CONFIG_PROBLEMS_H
#define NODE_SITE_CONFIG_CONFIG_PROBLEMS_H

#include <jansson.h>

#include "client/common/protocol/config_wire.h"
#include "node/cluster/meta/meta_service.h"

/** Take over the stored ledger, if it has changed. */
void config_problems_follow(const struct node *node);

/** Add the findings of the whole site, which this takes ownership of, and store the ledger if that
 * is due. `now_s` is as in config_ledger.h. */
void config_problems_update(struct node *node, json_t *findings, int64_t now_s);

/** Whether a problem is that of an unconfirmed site (restore_record.h). Any thread. */
bool config_problems_is_unconfirmed(const json_t *problem);

/** Serve CONFIG_ACKNOWLEDGE. For that problem, this also confirms the site. The errors of
 * config_ledger_acknowledge() and meta_service_commit(). */
MUST_CHECK enum err config_problems_acknowledge(struct node *node,
                                                const struct config_request *config,
                                                struct order_request *request);

/** The list of problems for these findings, which the caller owns. NULL: no memory. Any thread. */
json_t *config_problems_list(const json_t *findings, int64_t now_s);

#endif
