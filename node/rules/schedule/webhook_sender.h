/*
 * webhook_sender.h - delivers the queue of one webhook.
 *
 * Messages go one at a time, so that a chat shows them in order. But a receiver may stall on one
 * message, so a slow request lets another start beside it. Only one request repeats a failed
 * message, and only repeats pause while the receiver is down. A new message therefore waits for no
 * other, unless the receiver limits their rate.
 *
 * After status 429, and until nothing waits, a request has as many messages of its rule as can be
 * joined (webhook_message_join()). Such a status does not use up the rule's turn.
 *
 * Thread   That of worker 0.
 */
#ifndef NODE_RULES_SCHEDULE_WEBHOOK_SENDER_H
#define NODE_RULES_SCHEDULE_WEBHOOK_SENDER_H

#include "node/rules/notify/webhook_queue.h"
#include "node/rules/schedule/ruler_status.h"

struct order_request;
struct webhook_sender;
struct worker;

/** Create a sender without settings. All arguments are borrowed. NULL: there is no memory. */
struct webhook_sender *webhook_sender_new(struct worker *worker, const char *name,
                                          struct webhook_queue *queue);
bool webhook_sender_is_idle(const struct webhook_sender *sender);
/** Free a sender that is idle, or whose worker has exited. */
void webhook_sender_free(struct webhook_sender *sender);

/** Take a reference to a set, and use the settings that it has for this webhook, if any. */
void webhook_sender_use(struct webhook_sender *sender, struct rule_set *set);
/** Now and then, check that a request could be built. A missing secret is then reported before an
 * alert needs it, also on a node that does not lead yet. */
void webhook_sender_check(struct webhook_sender *sender, uint64_t now_ms);
/** Start the requests that are due, and end those that have timed out. */
void webhook_sender_tick(struct webhook_sender *sender, uint64_t now_ms);
/** Cancel all requests, and start none until the next tick. The queue may then be replaced. */
void webhook_sender_stop(struct webhook_sender *sender);

/** Send the test alert, past the queue. On success, `request` gets the response of CONFIG_TEST_*
 * (config_wire.h). ERR_BUSY: another test is running; the errors of webhook_message_put(). */
MUST_CHECK enum err webhook_sender_test(struct webhook_sender *sender, bool is_resolved,
                                        struct order_request *request);
/** Fill in the counters, the progress and the error. Call it at every tick. */
void webhook_sender_status(struct webhook_sender *sender, struct ruler_webhook *status);

#endif
