/*
 * payload_batch.h - reads the histories of many series (payload_history.h) with one query that
 * lists them (storage/query/query_keys.h).
 *
 *     topic = "a/1" from 10  \
 *     topic = "a/2" from 12   >  topic =~ "a/1|a/2|a/7" from 10
 *     topic = "a/7" from 11  /
 *
 * The query may match further series and earlier rows, but each history gets exactly the rows of
 * its own query. The rows must arrive by series and then by time, as those of a page do. A result
 * that ends early is therefore still complete for all its series but the last.
 *
 * Memory  The patterns take up to QUERY_PATTERN_MAX together, and the values about `bytes_max`.
 * Thread  One at a time.
 */
#ifndef CLIENT_COMMON_PAYLOAD_PAYLOAD_BATCH_H
#define CLIENT_COMMON_PAYLOAD_PAYLOAD_BATCH_H

#include "client/common/payload/payload_history.h"
#include "storage/query/query_keys.h"

enum { PAYLOAD_BATCH_MAX = QUERY_KEYS_MAX };

struct payload_batch;

/** Histories with the same key can share a batch. They have one table and the same tag names, and
 * begin about equally long ago, so that one backlog does not make all read their past. */
uint64_t payload_batch_key(const struct payload_history *history);

/** A batch of one history, which is borrowed like all later ones until the batch is freed. NULL:
 * there is no memory. */
struct payload_batch *payload_batch_new(struct payload_history *first, size_t bytes_max);
/** NULL is allowed. */
void payload_batch_free(struct payload_batch *batch);

/** Add a history with the same key. False: the batch is full, or there is no memory. */
MUST_CHECK bool payload_batch_join(struct payload_batch *batch, struct payload_history *history);

/** Get the query, which has no limit and borrows from the batch. Call this once, after the last
 * history has joined. Errors: ERR_NO_MEMORY. */
MUST_CHECK enum err payload_batch_query(struct payload_batch *batch, struct query *ret_query);

/** Pass a part of the query's result on to the histories. */
void payload_batch_add(struct payload_batch *batch, const struct columns *columns);

/** Whether a history has got all its rows. `is_whole` is false if the result has ended early. */
bool payload_batch_completes(const struct payload_batch *batch,
                             const struct payload_history *history, bool is_whole);

#endif
