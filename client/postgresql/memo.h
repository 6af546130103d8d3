/*
 * memo.h - the results of a scan for the parameter values that it has already had.
 *
 *     SELECT * FROM meter m WHERE time = (SELECT max(time) FROM meter WHERE device = m.device)
 *
 * PostgreSQL runs such a subquery for each row, although there are only a few devices. A scan's
 * tuples depend only on the parameters in its expressions, so it keeps them under the bytes of
 * those values. Only a whole result is kept, because a statement cannot be resumed.
 *
 * Memory   Up to work_mem, until the query ends. Once that is full, no result is added.
 */
#ifndef CLIENT_POSTGRESQL_MEMO_H
#define CLIENT_POSTGRESQL_MEMO_H

#include "client/postgresql/compat.h"

struct memo;

/** `expressions` are all that the scan evaluates. A result is whole after `limit` tuples, unless
 * that is 0. The memo stays empty if the expressions are not repeatable. */
struct memo *memo_new(PlanState *scan, List *expressions, int limit);

/** Begin a run. Returns true if the result for the current parameters is known, and memo_next()
 * has it. Otherwise, the caller passes all that it reads to memo_keep(). */
bool memo_find(struct memo *memo);

/** Store the next tuple of the known result in a slot, or clear the slot after the last one. */
void memo_next(struct memo *memo, TupleTableSlot *slot);

/** Keep a tuple of the current run. An empty slot ends the result. */
void memo_keep(struct memo *memo, TupleTableSlot *slot);

#endif
