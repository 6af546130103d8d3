/*
 * names_budget.h - the part of memory.limit that the names of tables and fields may take.
 *
 * A node holds each name several times: in the meta group's replica, in every worker, in the buffer
 * from which the meta group's state is saved, and a table's name in the catalog of every shard. The
 * cost of a name is an estimate of all these copies.
 *
 * ADMISSION  The meta group's leader rejects a declaration that would exceed the budget before it
 *            proposes it. Applying an entry never depends on the budget, so nodes with different
 *            limits stay identical. The leader uses the lowest limit and the highest number of
 *            workers that it has heard of.
 * OVERFULL   A site can be over its budget after a limit was lowered or after an upgrade. All names
 *            stay valid. Workers then copy only as many as fit, and request others on first use.
 * Thread     Any. The atomics are relaxed, since they publish nothing else.
 */
#ifndef NODE_WORKER_NAMES_BUDGET_H
#define NODE_WORKER_NAMES_BUDGET_H

#include "client/common/meta/field_types.h"

struct node;

/** The site's budget in bytes, and what it would be if all nodes had this node's memory limit. */
uint64_t names_budget_limit(void);
uint64_t names_budget_own_limit(void);
/** How many bytes of the budget these names use. */
uint64_t names_budget_cost(const struct node *node, const struct field_totals *names);

/** Record what the names of the meta group's replica cost, for status and metrics. */
void names_budget_publish(uint64_t used);
uint64_t names_budget_used(void);
/** Whether so little of the budget is left that operators should be warned. */
bool names_budget_is_low(void);
/** If so, append a warning to `note`, a string in a buffer of `capacity` bytes. */
void names_budget_warn(char *note, size_t capacity);

#endif
