/*
 * mqtt_lookup.h - reads the series that an inbox waits for
 * (client/common/payload/payload_history.h).
 *
 *     lookup of inbox 1: first read, further reads --.--> group: shard 0, table a --> one query
 *     lookup of inbox 2: first read -----------------'--> group: shard 1, table a --> one query
 *
 * The *first read* of a lookup is that of the waiting row. The others are for later rows and queued
 * messages (payload_preview.h). Reads that can share a query (payload_batch.h) form a *group*. It
 * runs one query at a time, during which the reads for the next one gather, so no timer is needed.
 * Now and then a lookup reads a whole table instead (payload_survey.h).
 *
 * ORDER    A read never joins a query that has started, so it sees all rows that were acknowledged
 *          before its message arrived. The first read is passed on to payload_ties.h last, so that
 *          the others cannot displace it.
 * FAILURE  A shard without a leader could not store the row either, so that is an error. If a query
 *          for that series alone fails for another reason, the lookup guesses, and the row is
 *          stored. Further reads that fail are dropped, and are repeated in their rows' turn.
 * LIMITS   A worker runs MQTT_LOOKUPS_MAX queries at a time, which leaves capacity for others.
 * Memory   All workers share one `struct payload_ties`. It counts toward BUDGET_SERIES_CACHE, and
 *          grows up to a third of it.
 * Thread   The worker's. mqtt_lookups_new() and mqtt_lookups_free() on any.
 */
#ifndef NODE_WRITE_MQTT_MQTT_LOOKUP_H
#define NODE_WRITE_MQTT_MQTT_LOOKUP_H

#include "client/common/payload/payload_preview.h"
#include "node/worker/worker.h"

enum { MQTT_LOOKUPS_MAX = 16 };

struct mqtt_lookups; /* The lookups of one worker. */
struct mqtt_lookup;

/** NULL: there is no memory. */
struct mqtt_lookups *mqtt_lookups_new(struct worker *worker);
/** It must have no lookups. NULL is allowed. */
void mqtt_lookups_free(struct mqtt_lookups *all);
/** As payload_ties_begin(), for a connection. */
struct payload_ties_source mqtt_lookups_source(const struct mqtt_lookups *all, int64_t now_ns);
/** Start queries in the place of those that were abandoned, and free idle memory. This may call any
 * `done`. */
void mqtt_lookups_tick(struct mqtt_lookups *all);

/** What an inbox keeps from one lookup to the next. It starts zeroed. */
struct mqtt_lookup_progress {
    uint64_t previewed; /* Earlier messages need no preview. The inbox resets it for a retry. */
    uint64_t reads;     /* How many further reads its lookups have had. */
};

/** The inbox of a lookup. All members are borrowed until the lookup is freed. */
struct mqtt_lookup_owner {
    struct payload_preview_queue queue;
    uint64_t number; /* That of the waiting message. */
    struct mqtt_lookup_progress *progress;
    /* The lookup should be polled again. This gets `queue.ctx`, and is never called from
     * mqtt_lookup_poll(). */
    void (*done)(void *ctx);
};

/** Takes over the chain of `history`, also on failure. NULL: there is no memory. */
struct mqtt_lookup *mqtt_lookup_new(struct mqtt_lookups *all, struct payload_history *history,
                                    const struct mqtt_lookup_owner *owner);
/** At any time. NULL is allowed. */
void mqtt_lookup_free(struct mqtt_lookup *lookup);

/** The memory of a lookup, which is 0 for NULL. */
size_t mqtt_lookup_bytes(const struct mqtt_lookup *lookup);
/** Whether it must not be polled before the writes in flight have finished. */
bool mqtt_lookup_awaits_writes(const struct mqtt_lookup *lookup);

/**
 * Start the lookup if it is new, and get its result. After ERR_OK, the row can be placed.
 *
 * is_urgent  Guess if the shard is too busy, instead of failing.
 * Errors     ERR_END: wait for `done`; ERR_UNAVAILABLE: retry later.
 */
MUST_CHECK enum err mqtt_lookup_poll(struct mqtt_lookup *lookup, bool is_urgent);

#endif
