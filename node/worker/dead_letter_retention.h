/*
 * dead_letter_retention.h - how long a policy of dead letters (storage/base/dead_letter_key.h)
 * retains them.
 *
 * A dead letter is the only copy of its values, so its policy has the retention of the policy that
 * its rows would be in. That is an ordinary retention, which the meta leader keeps in step with
 * ordinary entries. Replicas of every release therefore apply it alike.
 *
 * LONGER    Letters that live at least as long as their rows go on doing so, unless
 *           databases.rejected_retention is set.
 * SHORTER   They follow only if that very policy is shortened and has had their retention. EXPLAIN
 *           and `millrace db alter` announce that by the same rule. A new default shortens nothing,
 *           since the rows of earlier letters would be in the old one.
 * OUTDATED  Releases up to 0.14.0 gave every such policy seven days. No shard enforces those where
 *           the rows live longer, and the meta leader replaces them.
 * Thread    The one that owns `map`.
 */
#ifndef NODE_WORKER_DEAD_LETTER_RETENTION_H
#define NODE_WORKER_DEAD_LETTER_RETENTION_H

#include "client/common/meta/schema_map.h"
#include "node/settings/options.h"

/** The record of the policy that has the rows for a policy of dead letters. NULL: there is none. */
const struct schema_database *dead_letter_retention_rows(const struct schema_map *map,
                                                         struct slice name);

/** Whether `name` is a policy of dead letters for which this retention is outdated. */
bool dead_letter_retention_is_outdated(const struct schema_map *map, const struct options *options,
                                       struct slice name, uint64_t retention_ns);

#endif
