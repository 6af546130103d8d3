/*
 * top.h - the range that a query needs for its first or last few buckets.
 *
 *     SELECT date_trunc('minute', time), max(temp) FROM sensor GROUP BY 1 ORDER BY 1 DESC LIMIT 5
 *
 * The first key of ORDER BY follows the time within a band (trend.h). So in windows that are wider
 * than the band, two rows have different keys if a whole window lies between them. The scan first
 * counts windows that have rows, from the end. Nine of them prove five keys, and give a threshold
 * that those keys pass. It then reads the range of all rows whose key passes it, and drops the
 * others there, so that PostgreSQL sees only whole groups.
 *
 * Rows can be deleted after the search. If too few keys arrive, the scan also reads all others.
 */
#ifndef CLIENT_POSTGRESQL_TOP_H
#define CLIENT_POSTGRESQL_TOP_H

#include "client/postgresql/rows.h"

struct top;

/** Return the expressions that top_parse() needs, or NIL if the query has another form. PostgreSQL
 * must evaluate no condition on the scan. */
List *top_plan(const PlannerInfo *root, const RelOptInfo *rel);

/** Parse what top_plan() has returned, into the current memory context. Returns NULL for NIL. */
struct top *top_parse(const struct scope *scope, List *expressions, PlanState *scan);

/** Narrow the range of a clause, if it is exact and that is worth the statements of a search. The
 * current memory context must last until top_turn_to_rest() or top_reset(). */
void top_narrow(struct top *top, struct where *where, bool is_exact, struct rows *rows);

/** Whether the key of the scan's current tuple is on the wanted side of the threshold. */
bool top_accepts(struct top *top);

/** Call this after the last tuple. Returns true, at most once, if keys are missing. The scan must
 * then start again; top_narrow() leaves its range alone, and the other side is the wanted one. */
bool top_turn_to_rest(struct top *top);

/** Forget the threshold, before the scan is repeated. */
void top_reset(struct top *top);

#endif
