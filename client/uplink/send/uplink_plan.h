/*
 * uplink_plan.h - when spans are split and joined, and which one of the backlog is sent next.
 *
 * SPLIT    The live span *lags* if its last complete pass began more than three rounds ago, and at
 *          least 10 s. It is then split one round before the site's time, so that live rows do not
 *          wait for the rest.
 * BACKLOG  A span is *current* if it has no open pass and is not behind the live span. The oldest
 *          one that is not current goes first, because retention threatens it.
 * JOIN     Neighbors in the backlog are joined if both are current, and so is the live span unless
 *          it lags. A pass of the backlog ends at the index of the live span's latest pass, so a
 *          join usually repeats nothing.
 *
 * Thread   Any. Nothing here does I/O.
 */
#ifndef CLIENT_UPLINK_SEND_UPLINK_PLAN_H
#define CLIENT_UPLINK_SEND_UPLINK_PLAN_H

#include "client/uplink/uplink_spans.h"

/** Split the live span if it lags. Returns whether it did. */
bool uplink_plan_split(struct uplink_spans *spans, int64_t site_ns, int64_t every_ns);

/** Join what can be joined, including spans that begin in the future. Returns whether any were. */
bool uplink_plan_join(struct uplink_spans *spans, int64_t site_ns, int64_t every_ns);

/** The span of the backlog to send next. False: all are current. */
bool uplink_plan_backlog(const struct uplink_spans *spans, uint32_t *ret_at);

/** Keeps a fifth of the link for the backlog. Zeroed is valid. */
struct uplink_share {
    int64_t owed; /* Values of live rows, less four times those of the backlog. */
};

void uplink_plan_count(struct uplink_share *share, bool live, uint64_t values);

/** Whether the backlog, if there is one, goes before live rows. */
static inline bool uplink_plan_is_owed(const struct uplink_share *share)
{
    return share->owed > 0;
}

/** The size of a page, as struct changes_page has it, for a target with room for so many values. */
uint32_t uplink_plan_page_bytes(uint64_t room, bool live);

#endif
