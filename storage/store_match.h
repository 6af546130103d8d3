/*
 * store_match.h - decides without a scan which series a shard has for a query, if any.
 *
 * Every query goes to all shards, but a panel of one sensor finds its series in only one of them.
 * The others can respond at once, without a snapshot and without opening a segment.
 *
 * LIMITS   The search waits for no lock and reads only the catalog, as the admission of writes
 *          does. It gives up where it would take more than about 0.1 ms.
 * Thread   The worker's.
 */
#ifndef STORAGE_STORE_MATCH_H
#define STORAGE_STORE_MATCH_H

#include "storage/base/bytes.h"
#include "storage/catalog/catalog.h"
#include "storage/query/query.h"
#include "storage/store.h"

enum {
    STORE_MATCH_YOUNG_MAX = 1024,    /* The most keys of unsealed series that are parsed. */
    STORE_MATCH_CHECKS_MAX = 1 << 15 /* The most series that are compared, times the conditions. */
};

/** Whether a query for rows, aggregates or matching tables is certain to match no series. False
 * means that it takes a scan to find out, as it does for a filter and for conditions other than
 * QUERY_EQUAL. */
bool store_match_is_empty(const struct store *store, const struct query *query);

/** Whether a series has the tag values of a query whose conditions are all QUERY_EQUAL. True also
 * if its key is corrupt, so that a scan reports that. */
bool store_match_tags(const struct catalog_view *view, uint32_t id, const struct query *query);

/** Look up the series that a query lists (storage/query/query_keys.h), at the cost of admitting a
 * write to them. `ret_ids` gets the ascending IDs of those that exist, as uint32_t, and the caller
 * frees it. False: a scan has to search for the query's series. */
MUST_CHECK bool store_match_keys(const struct store *store, const struct query *query,
                                 struct bytes *ret_ids);

#endif
