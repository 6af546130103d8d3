/*
 * catalog_order.h - the series of a table in the order of a query's slices, with a cache.
 *
 * Each slice of a long result continues after the previous one, in the order of the sort keys
 * (order_key.h). If each had to read the keys of all series to find its place, the whole result
 * would take quadratic time. The catalog therefore keeps the *orders* that were used last.
 *
 * An order belongs to a table and a way of grouping. It has all series that queries have needed so
 * far, so a caller has to skip those that it did not request. The key of an ID never changes, so an
 * order usually only lacks series. Those are merged into a copy that replaces it. Once series have
 * been forgotten, the positions differ and the order is made anew. What is cached affects the cost
 * of a query, and never its result.
 *
 * Each slice would also have to find the series that satisfy its conditions again. An order
 * therefore has the *selection* of the last query that had more slices to read. Conditions on tags
 * depend only on the keys, so a selection is valid until there are new series. It also ends with
 * the catalog's generation, because one that was made from a corrupt run may lack series.
 *
 * Memory   An order takes 8 bytes for each of its series, its selection 4, and each of the two a
 *          bit for each series of the shard. The cache stays within the limit that was set last,
 *          with at most CATALOG_ORDERS_MAX orders and twice as many series as the shard has. What
 *          does not fit belongs only to the scan that made it.
 * Thread   Any, at the same time: a mutex guards the list, and what it returns is immutable
 *          and counted.
 */
#ifndef STORAGE_CATALOG_CATALOG_ORDER_H
#define STORAGE_CATALOG_CATALOG_ORDER_H

#include "storage/catalog/catalog_sort.h"

enum {
    CATALOG_ORDERS_MAX = 16,
    CATALOG_ORDER_IDLE_S = 300,
    CATALOG_ORDER_SERIES_MIN = 32, /* Fewer series are sorted anew each time. */
};

struct catalog_order;
struct catalog_orders;

/** The series that a query matches. */
struct catalog_selection {
    uint32_t *ids; /* Owned: ascending. */
    uint32_t count;
    /* Owned: a bit for each position that is among them. NULL: the order has no others. */
    uint64_t *bits;
};

struct catalog_order_usage {
    uint64_t bytes;    /* What the cache holds now. */
    uint64_t searched; /* How many series catalog_order_find() has looked for so far. */
};

/** Create the cache of one catalog, at first without a limit in bytes. ERR_NO_MEMORY. */
MUST_CHECK enum err catalog_order_cache_new(struct catalog_orders **ret_orders);
void catalog_order_cache_free(struct catalog_orders *orders); /* NULL is allowed. */
/** Set the limit. Drop the orders that are idle at this time of clk_now_ns(), and the least
 * recently used ones that exceed the limit. */
struct catalog_order_usage catalog_order_cache_trim(struct catalog_orders *orders, uint64_t now_ns,
                                                    uint64_t bytes_max);

/**
 * Find or make an order that has some series, and perhaps others of the view.
 *
 * ids, count   at least one series of table number `table`, in ascending order
 * ret_order    counted: release it with catalog_order_unref()
 * Errors       those of catalog_sort()
 */
MUST_CHECK enum err catalog_order_find(const struct catalog_view *view, const struct query *query,
                                       const struct scan_limits *limits, uint32_t table,
                                       const uint32_t *ids, uint32_t count,
                                       struct catalog_order **ret_order);
/** The series of an order, borrowed from it. */
const struct catalog_sorted *catalog_order_series(const struct catalog_order *order);
void catalog_order_unref(struct catalog_order *order); /* NULL is allowed. */

/** Offer the cache all series of the view that a query matches, with the order that was found for
 * them. This takes over the arrays of `selection`, and zeroes it. */
void catalog_order_remember(const struct catalog_view *view, const struct query *query,
                            struct catalog_order *order, struct catalog_selection *selection);
/** Look up what was remembered for a query with the same table, grouping and conditions. NULL:
 * nothing was. Otherwise both the result and *ret_order are counted. */
struct catalog_selection *catalog_order_recall(const struct catalog_view *view,
                                               const struct query *query, uint32_t table,
                                               struct catalog_order **ret_order);
/** Release a result of catalog_order_recall(). NULL is allowed. */
void catalog_order_release(struct catalog_selection *selection);

#endif
