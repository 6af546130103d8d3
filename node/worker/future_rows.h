/*
 * future_rows.h - the databases whose size limit is mostly taken by rows with future timestamps.
 *
 * A size limit evicts the oldest rows, so a device with a wrong year displaces the rows of all
 * others. Shard leaders report that here every second, for the node's status.
 *
 * Owner    There is one list for the process, of at most FUTURE_ROWS_MAX databases.
 * Thread   Any: the list has a lock.
 */
#ifndef NODE_WORKER_FUTURE_ROWS_H
#define NODE_WORKER_FUTURE_ROWS_H

#include <stdint.h>

enum { FUTURE_ROWS_MAX = 16, FUTURE_ROWS_VALID_MS = 3500 };

/** List a database for the next FUTURE_ROWS_VALID_MS. */
void future_rows_report(const char *database, uint64_t now_ms);
/** Call `visit` for each listed database, with the lock held. */
void future_rows_each(uint64_t now_ms, void (*visit)(void *ctx, const char *database), void *ctx);

#endif
