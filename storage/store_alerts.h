/*
 * store_alerts.h - keeps the series of the site's own alerts out of their database's --series-max.
 *
 * Rules store each alert as a checkpoint, and as up to three series of ALERTS and ALERTS_FOR_STATE.
 * In an outage, those would displace the measurements. But Prometheus and uplinks write to these
 * tables too, and the catalog does not know who has made a series. So:
 *
 *   - A series of ALERTS_CHECKPOINT with only the tags `alert` and `rule` is *own*.
 *   - Own checkpoints do not count, nor do three series of the other two tables for each of them.
 *   - Rules can always add such series. Any other producer, such as the import of an export, adds
 *     them only while all series together fit. So it can at most double the limit with them.
 *
 * storage.series_max counts all series, because it protects the memory.
 *
 * Time     Series are counted only for a database that seems full. Each is then looked at once,
 *          and again after any have been retired or revived.
 * Thread   The store's.
 */
#ifndef STORAGE_STORE_ALERTS_H
#define STORAGE_STORE_ALERTS_H

#include "storage/base/types.h"

struct store;

enum store_alerts_kind { STORE_ALERTS_NONE, STORE_ALERTS_SAMPLE, STORE_ALERTS_CHECKPOINT };

/** This is part of a store, and may be zeroed. */
struct store_alerts {
    uint64_t producer; /* That of rules; 0: it is unknown. */
    /* Owned: the series of each of the first `databases`, by kind, among the ids below `end`. */
    struct store_alerts_count {
        uint32_t of[STORE_ALERTS_CHECKPOINT + 1];
    } * counts;
    uint32_t databases, end;
    uint32_t retired, forgotten; /* How many series were so when they were counted. */
};

void store_alerts_fini(struct store *store);
void store_alerts_set_producer(struct store *store, uint64_t producer);

/** Classify a series key, which may be malformed. Only an own checkpoint counts as one. */
enum store_alerts_kind store_alerts_kind_of(struct slice key);

/** How many series of a database do not count, tentative ones included. `shards` is the site's
 * number. Without memory for the counts, it is 0. */
uint32_t store_alerts_exempt(struct store *store, struct slice database, uint32_t shards);

#endif
