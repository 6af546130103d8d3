/*
 * replay.h - the tuples of a scan that is run again with the same parameters.
 *
 * If the planner expects one outer row, a nested loop restarts its inner scan for each row that
 * really comes. From the first such restart on, the scan keeps its tuples, as a Materialize node
 * would. So it sends the same statement at most twice.
 *
 * Memory   Up to work_mem, and then a temporary file. Both end with replay_free() or the query.
 */
#ifndef CLIENT_POSTGRESQL_REPLAY_H
#define CLIENT_POSTGRESQL_REPLAY_H

#include "client/postgresql/compat.h"

struct replay;

struct replay *replay_new(ScanState *scan);
void replay_free(struct replay *replay);

/** Return the next tuple that was kept, or NULL if the scan must go on from its statements. */
TupleTableSlot *replay_next(struct replay *replay);

/** Keep a tuple, after replay_next() has returned NULL. */
void replay_keep(struct replay *replay, TupleTableSlot *slot);

/** Go back to the first tuple. */
void replay_rewind(struct replay *replay);

/** Forget all tuples. */
void replay_clear(struct replay *replay);

#endif
