/*
 * ruler.h - evaluates the node's rules while it leads the meta group, and sends their alerts.
 *
 *     rule files --ruler_load()--> the board --> rule_table.h --> a fenced job for each rule
 *                                                    |---> notifier.h, for each Alertmanager
 *                                                    '---> FRAME_RULES, and the board's status
 *
 * One job runs at a time, so rules take at most one of limits.queries. A new leader first claims a
 * fence (write_fence.h), which stops the writes of its predecessor, and then restores each rule's
 * state from the rows. The states have 1/32 of memory.limit.
 *
 * Thread   That of worker 0, unless noted.
 */
#ifndef NODE_RULER_RULER_H
#define NODE_RULER_RULER_H

#include "node/settings/options.h"

struct worker;

/** Read the rule files, log their warnings, and put them into force. After an error, which names
 * file and line, the previous rules stay, if any. For the main thread. */
MUST_CHECK enum err ruler_load(const struct options_rules *options);
/** Check the rule files and the settings of Alertmanagers. Warnings go to `out`. Any thread. */
MUST_CHECK enum err ruler_check(const struct options *options, FILE *out);

/** Register the part, if this is worker 0. It needs the worker's query tasks. ERR_NO_MEMORY, and
 * the errors of notifier_open(). */
MUST_CHECK enum err ruler_open(struct worker *worker);

#endif
