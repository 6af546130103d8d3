/*
 * notifier_flows.h - the records of this node's webhooks and Alertmanagers (flow.h).
 *
 * They are derived from the published status (ruler_status.h), which says when each receiver last
 * took a notification or had none waiting. So a sender that hangs becomes a problem by itself.
 * Only the meta leader has anything to send; on other nodes a receiver is idle, unless it could not
 * be used.
 *
 * LOSSES   A webhook's `lost` is the count in its stored queue. It moves to the next meta leader,
 *          and falls to 0 with millrace webhook dismiss. The age of a loss is 0 if it happened
 *          before this node took the queue over. A file of notifications that were only in memory
 *          (webhook_unsent.h) is the part "unsent" of its webhook, for as long as it exists.
 * Thread   Any.
 */
#ifndef NODE_RULES_SCHEDULE_NOTIFIER_FLOWS_H
#define NODE_RULES_SCHEDULE_NOTIFIER_FLOWS_H

#include "client/common/protocol/flow.h"

/** Call `take` for each webhook and Alertmanager. */
void notifier_flows(flow_fn take, void *ctx);

#endif
