/*
 * scan_match.h - which series a query is about.
 */
#ifndef STORAGE_SCAN_SCAN_MATCH_H
#define STORAGE_SCAN_SCAN_MATCH_H

#include "storage/base/attrs.h"
#include "storage/base/err.h"
#include "storage/catalog/catalog.h"
#include "storage/query/query.h"
#include "storage/scan/scan.h"

struct scan_filter;

struct scan_match {
    uint32_t *ids;  /* Owned: ascending. They are not counted against the scan's memory_bytes. */
    uint32_t count; /* Series that match. */
    uint32_t table; /* Number of the query's table. CATALOG_NONE: no such table, or no query. */
    struct scan_filter *filter; /* Owned: the query's, if it names fields. Else NULL. */
};

/**
 * Find the series of the query's table whose tags satisfy all conditions. A tag that a series does
 * not have counts as "". A query for a page matches only the series of that page. NULL matches all
 * series of all tables. Series of which no row can pass the filter are left out.
 *
 * Errors  ERR_NO_MEMORY; ERR_CANCELED, ERR_TIMEOUT (limits)
 * Thread  the scan's
 */
MUST_CHECK enum err scan_match_find(const struct catalog_view *view, const struct query *query,
                                    const struct scan_limits *limits, struct scan_match *ret_match);
/** The same, but give up with ERR_END if more than `most` series match, or if more keys than that
 * would have to be compared. 0 means no limit. */
MUST_CHECK enum err scan_match_find_few(const struct catalog_view *view, const struct query *query,
                                        uint32_t most, const struct scan_limits *limits,
                                        struct scan_match *ret_match);
/** The match that scan_match_find() returns for a query whose series are known. It borrows `ids`,
 * so take them out before scan_match_fini(). The errors are those of scan_filter_new(). */
MUST_CHECK enum err scan_match_borrow(const struct query *query, const struct scan_limits *limits,
                                      uint32_t table, uint32_t *ids, uint32_t count,
                                      struct scan_match *ret_match);
void scan_match_fini(struct scan_match *match);

/** `query` is a copy that names one table and has its series. It is borrowed for the call. */
typedef enum err (*scan_match_table_cb)(void *arg, const struct query *query);

/**
 * Search many tables at once: those that the query lists, or else all of its database. Then call
 * `visit` for each that has series which satisfy the conditions, in the order of their numbers.
 * scan_match_find() takes those series from the copy of the query, and applies its filter.
 *
 * Errors  those of scan_match_find() and of `visit`
 */
MUST_CHECK enum err scan_match_each_table(const struct catalog_view *view,
                                          const struct query *query,
                                          const struct scan_limits *limits,
                                          scan_match_table_cb visit, void *arg);

/** As scan_match_find(), by looking at each of these series, whose ids ascend. The query has no
 * filter, and its page is not looked at. */
MUST_CHECK enum err scan_match_find_among(const struct catalog_view *view, const uint32_t *ids,
                                          uint32_t count, const struct query *query,
                                          const struct scan_limits *limits,
                                          struct scan_match *ret_match);

/** Find the number of the query's table. False: it is not in this shard. */
bool scan_match_table(const struct catalog_view *view, const struct query *query,
                      uint32_t *ret_table);

/** How many series the view has from `id_min` to `id_max`. Estimates use it in place of the
 * difference, which also counts forgotten IDs. */
static inline uint32_t scan_match_span(const struct catalog_view *view, uint32_t id_min,
                                       uint32_t id_max)
{
    if (view->series == view->count)
        return id_max - id_min + 1;
    return (id_max < view->count ? catalog_view_seek(view, id_max + 1) : view->series) -
           catalog_view_seek(view, id_min);
}

/** The place of the first id that is not below `id`. The ids ascend. */
uint32_t scan_match_lower_bound(const uint32_t *ids, uint32_t count, uint32_t id);

#endif
