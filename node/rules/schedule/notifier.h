/*
 * notifier.h - sends the alerts of a rule table to one Alertmanager.
 *
 * A request (notifier_post.h) starts when a rule is `unsent`, and has alertmanager.timeout for all
 * its steps. After a failure, the rules are `unsent` again. The next request then follows after a
 * pause that doubles up to 10 s, or after the response's Retry-After, up to a minute.
 *
 * Times are sent on the Alertmanager's clock (notifier_clock.h). So a leader requests its status
 * before the first alert, and every minute while the clocks differ enough for a warning. Any
 * response will do. Alerts count as unsent if their response shows that their times were wrong.
 *
 * Alertmanager before 0.27 takes only classic names. Others are escaped once it rejects one.
 *
 * Memory   A request ends with the alert that takes it beyond 256 KiB.
 * Thread   That of worker 0.
 */
#ifndef NODE_RULES_SCHEDULE_NOTIFIER_H
#define NODE_RULES_SCHEDULE_NOTIFIER_H

#include "node/rules/schedule/ruler_status.h"

struct notifier;
struct worker;

/**
 * Create a notifier for each of alertmanager.urls. All arguments are borrowed; the last two may be
 * NULL for a check. The caller frees the `*count` notifiers, also after an error.
 *
 * Errors   ERR_INVALID and ERR_IO, about a URL, the credentials, the TLS files or libcurl;
 *          ERR_NO_MEMORY.
 */
MUST_CHECK enum err notifier_open(const struct options_alertmanager *options, struct worker *worker,
                                  struct rule_table *table,
                                  struct notifier *notifiers[RULE_RECEIVERS_MAX], uint32_t *count);
/** Validate the settings without reading any file. ERR_INVALID. */
MUST_CHECK enum err notifier_check(const struct options_alertmanager *options);
/** Whether a notifier has no request, and nothing of its last one is left in the loop. */
bool notifier_is_idle(const struct notifier *notifier);
/** Free a notifier that is idle, or whose worker has exited. */
void notifier_free(struct notifier *notifier);

/** Start a request if one is due. Cancel one that has timed out, or that this node may no longer
 * send. */
void notifier_tick(struct notifier *notifier, bool is_active, uint64_t now_ms);
const struct ruler_receiver *notifier_status(const struct notifier *notifier);

/** What the next evaluation of a rule must know. An Alertmanager counts even if this node cannot
 * use its settings, since another node may. */
struct alarm_receivers notifier_receivers(const struct options_alertmanager *options,
                                          const struct rule_run *run);

/** Call it before the table switches to the set `next`. The alerts of the alarms that this lacks
 * are sent as resolved, up to one batch. The others expire, as do those of other rules. */
void notifier_resolve_dropped(struct notifier *notifier, const struct rule_set *next);
/** Whether it has yet to send such alerts. */
bool notifier_is_resolving(const struct notifier *notifier);

#endif
