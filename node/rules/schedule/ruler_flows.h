/*
 * ruler_flows.h - the records (client/common/protocol/flow.h) of the rules on their evaluator.
 *
 * Each group has a record that proves its progress, which is that one of its rules was evaluated.
 * A record ages from when it was published, so an evaluator that hangs is a problem without saying
 * so. A slow group has a warning. A rule that fails, has a warning or has no data gets a record of
 * its own, as a `part` of its group, and does not count against the group's progress.
 *
 * Limits   RULER_FLOWS_GROUPS_MAX and RULER_FLOWS_RULES_MAX records, of which the worst come first.
 * Thread   Any: the records are a report (node/worker/report_table.h).
 */
#ifndef NODE_RULES_SCHEDULE_RULER_FLOWS_H
#define NODE_RULES_SCHEDULE_RULER_FLOWS_H

#include "client/common/protocol/flow.h"

struct rule_table;

enum {
    RULER_FLOWS_GROUPS_MAX = 64,
    RULER_FLOWS_RULES_MAX = 32,
    RULER_FLOWS_INTERVALS = 3,    /* The patience with a group, in its intervals, */
    RULER_FLOWS_GRACE_MS = 30000, /* and in addition, for elections and the write fence. */
};

/** What the evaluator knows besides its table. */
struct ruler_duty {
    uint64_t since_ms; /* When it was given these rules, by clk_coarse_ms(). */
    uint64_t query_ms; /* The longest time that one rule may take. */
    int64_t now_ms;    /* The site's time; 0: it is unknown. */
    const char *cause; /* What keeps it from evaluating, or "". */
};

/** Replace the records with those of a table, or with none if that is NULL. Without memory, the
 * old ones stay. */
void ruler_flows_publish(const struct rule_table *table, const struct ruler_duty *duty);

/** Pass each record to `take`, which must not call this module. A node that does not evaluate the
 * rules has none. */
void ruler_flows(flow_fn take, void *ctx);

#endif
