/*
 * webhooks.h - runs the site's webhooks on the meta leader, and stores their queues.
 *
 *     the states of rules --> a queue for each webhook (webhook_queue.h) --> webhook_sender.h
 *                                  |                ^
 *                               commit         a new leader
 *                                  v                |
 *                             the document site/webhook-NAME
 *
 * A queue is stored whole, soon after it has changed. If the meta group cannot store it, as on a
 * full disk, its messages are sent from memory and listed in a file (webhook_unsent.h).
 *
 * A rule stores its rows first, so until the queues are stored, only its checkpoints show that an
 * alert has fired. The rule must not overwrite them meanwhile. Each *observation* that changes a
 * queue therefore has a number, for which the rule's next evaluation waits.
 *
 * The entry that drops a stored webhook also drops its queue (config_change.h). Any other queue
 * whose webhook this node lacks is an *orphan*. It keeps collecting and is reported until an admin
 * dismisses it, since a file may just be missing here.
 *
 * Thread   That of worker 0.
 */
#ifndef NODE_RULES_SCHEDULE_WEBHOOKS_H
#define NODE_RULES_SCHEDULE_WEBHOOKS_H

#include "client/common/protocol/config_wire.h"
#include "node/rules/schedule/ruler_status.h"
#include "node/rules/schedule/webhook_unsent.h"

struct order_request;

/** Set the first two members, which are borrowed, and zero the rest. */
struct webhooks {
    struct worker *worker;
    const struct rule_table *table;
    struct webhook *first; /* Owned. */
    uint64_t observations; /* The number of the last one. */
    bool is_leading;
    struct webhook_unsent unsent;
};

/** Free everything, after the worker has exited. */
void webhooks_fini(struct webhooks *webhooks);

/** Follow the loaded set and the leadership, store the queues, and send what is due. */
void webhooks_tick(struct webhooks *webhooks, uint64_t now_ms);
/** Cancel all requests, and forget the queues. */
void webhooks_stop(struct webhooks *webhooks);
/** Pass on a rule's new state. Returns the number of the observation, or 0 if nothing changed. */
uint64_t webhooks_observe(struct webhooks *webhooks, uint64_t rule,
                          const struct rule_outcome *outcome, struct slice state);
/** Make a state (rule_state.h) in an empty buffer, of the alerts of an alarm that a queue has as
 * firing. `rule` is its index in the table. */
void webhooks_put_firing(const struct webhooks *webhooks, uint32_t rule, struct bytes *out);
/** The latest time up to `now_ms` that webhook_queue_resolved_ms() has for a rule's ID, or 0. */
int64_t webhooks_resolved_ms(const struct webhooks *webhooks, uint64_t rule, int64_t now_ms);
/** The last observation that all queues have stored, or send from memory. */
uint64_t webhooks_queued(const struct webhooks *webhooks);
/** When the oldest queue was made, or 0 if there is none. */
int64_t webhooks_since_ms(const struct webhooks *webhooks);

/** Serve CONFIG_TEST_* or CONFIG_DISMISS for a privileged client, as `serve` of meta_service.h
 * does. ERR_NOT_FOUND, and the errors of webhook_sender_test(). */
MUST_CHECK enum err webhooks_serve(struct webhooks *webhooks, const struct config_request *config,
                                   struct order_request *request);
void webhooks_status(const struct webhooks *webhooks, struct ruler_status *status);

#endif
