/*
 * store_last.h - serves the last values of series from memory, once they have been queried.
 *
 *     store_last_query() --known, or found in the head--> the result, without a scan
 *          |
 *          '--unknown--> store_last_begin() .. snapshot, scan_found() .. store_last_learn()
 *
 * CORRECTNESS  A known value is what a scan of everything applied so far would find. Each block
 *     that is applied renews or drops the values of its series (last_follow.h). A delete, or the
 *     drop of a database, makes all values unknown. Values from before a cutoff are skipped
 *     when they are looked up. Seals, compactions and repairs change nothing that a scan shows.
 *     Nothing is written to the disk.
 * LEARNING  A scan reads a snapshot, and the store goes on meanwhile. So what the scan found is
 *     kept only if no block with one of its series was applied since, and nothing was deleted.
 * MEMORY    store_options.last_bytes.
 *
 * Thread    The worker's.
 */
#ifndef STORAGE_STORE_LAST_H
#define STORAGE_STORE_LAST_H

#include "storage/last_values/last_cache.h"
#include "storage/scan/scan.h"
#include "storage/store.h"

/* The most columns of a result from memory. For LAST_SERIES_MAX series, they take less than a
 * millisecond. */
enum { STORE_LAST_COLUMNS_MAX = 64 };

/** Whether a query is of a kind that is served from memory: last values, or the aggregate `last`
 * without windows, of series whose tags equal given values. */
bool store_last_serves(const struct query *query);

/** As store_last_query(), in place of scan_aggregate(). Appends the encoded aggregate to `out`. */
MUST_CHECK enum err store_last_aggregate(struct store *store, const struct query *query,
                                         const struct scan_limits *limits, struct bytes *out,
                                         bool *ret_known);

/** Run a query as scan_found() would on a snapshot of this moment. *ret_known is set if all
 * values were known and `batch` has got them. Otherwise nothing was handed out. The errors of
 * scan_found(). */
MUST_CHECK enum err store_last_query(struct store *store, const struct query *query,
                                     const struct scan_limits *limits, scan_batch_cb batch,
                                     void *arg, bool *ret_known);

/** Call it before taking the snapshot of a query's scan, with a zeroed `found`. If it sets
 * found->wanted, scan with scan_found(), so that store_last_learn() has something to keep. */
void store_last_begin(const struct store *store, const struct query *query,
                      struct last_found *found);
/** After a scan without an error: keep what it found. The caller still owns `found`. */
void store_last_learn(struct store *store, const struct query *query,
                      const struct last_found *found);

#endif
