/*
 * present.h - how last values treat rows that are far ahead of the site's time.
 *
 * One row from a clock that is years ahead would be the last value for years. The site's own clock
 * may be the wrong one, however, so such a row is neither refused nor simply skipped. In a query
 * without an end time, a value beyond the *horizon*, 40 days ahead, gives way in two cases:
 *
 *   In its series   to the newest value before the horizon, if that is at most a day ahead and was
 *                   not stored earlier (scan_last.h). Rows in between are a forecast, or show that
 *                   the site's clock is behind.
 *   In its group    to the last value of another series, if that is before the horizon and at most
 *                   a day old (aggregate.h). Shards have no common order of writes.
 *
 * Thread   Any.
 */
#ifndef STORAGE_QUERY_PRESENT_H
#define STORAGE_QUERY_PRESENT_H

#include "storage/base/clk.h"
#include "storage/query/query.h"

#define PRESENT_NEAR_NS    (86400 * NS_PER_S)
#define PRESENT_HORIZON_NS (40 * PRESENT_NEAR_NS)

/* The `origin_ns` of a query without windows whose `to_ns` of INT64_MAX is meant as an end time. */
enum { PRESENT_HAS_END = 1 };

/** The time after which a value may give way, or INT64_MAX if none does. `now_ns` is the site's
 * time, which is unknown unless it is positive. */
static inline int64_t present_horizon(const struct query *query, int64_t now_ns)
{
    if (!(query->last || query->agg == QUERY_LAST) || query->to_ns != INT64_MAX ||
        query->every_ns != 0 || query->origin_ns == PRESENT_HAS_END || query->row_field ||
        now_ns <= 0 || now_ns > INT64_MAX - PRESENT_HORIZON_NS)
        return INT64_MAX;
    return now_ns + PRESENT_HORIZON_NS;
}

/** Whether a time is over a day ahead of the site's. The horizon is not INT64_MAX. */
static inline bool present_is_after(int64_t horizon_ns, int64_t time_ns)
{
    return time_ns > horizon_ns - PRESENT_HORIZON_NS + PRESENT_NEAR_NS;
}

/** Whether the last value of one series gives way to that of another. */
static inline bool present_gives_way(int64_t horizon_ns, int64_t time_ns, int64_t other_ns)
{
    return time_ns > horizon_ns && other_ns <= horizon_ns &&
           other_ns >= horizon_ns - PRESENT_HORIZON_NS - PRESENT_NEAR_NS;
}

#endif
