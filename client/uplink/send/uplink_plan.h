/*
 * uplink_plan.h - decides when spans are split and joined, and which part of the backlog is sent
 * next.
 *
 * Split    The live span *lags* if its last complete pass began more than three rounds ago, and at
 *          least 10 s. It is then split at one round before the site's time, so that new rows need
 *          not wait for the older ones.
 * Backlog  A span is *current* if it has no open pass or repeat, and is not behind the live span.
 *          The oldest span that is not current is sent first, because retention threatens it most.
 * Join     Adjacent spans are joined once both are current, unless the live span lags. A pass of
 *          the backlog ends at the log index of the live span's latest pass, so a join usually
 *          sends nothing twice.
 * Thread   Any. Nothing here does I/O.
 */
#ifndef CLIENT_UPLINK_SEND_UPLINK_PLAN_H
#define CLIENT_UPLINK_SEND_UPLINK_PLAN_H

#include "client/uplink/uplink_spans.h"

/** Split the live span if it lags. Returns whether it was split. */
bool uplink_plan_split(struct uplink_spans *spans, int64_t site_ns, int64_t every_ns);

/** Join the spans that can be joined, including any that begin in the future. Returns whether any
 * were joined. */
bool uplink_plan_join(struct uplink_spans *spans, int64_t site_ns, int64_t every_ns);

/** Choose the span of the backlog to send next. Returns false if all are current. */
bool uplink_plan_backlog(const struct uplink_spans *spans, uint32_t *ret_at);

/** Lower both times to those of one shard. */
void uplink_plan_progress(const struct uplink_spans *spans, struct uplink_progress *progress);

/** An account that reserves a fifth of the bandwidth for the backlog. A zeroed one is valid. */
struct uplink_share {
    int64_t owed; /* The live values that were sent, less four times the values of the backlog. */
};

/** Charge a page of so many values to the account. */
void uplink_plan_count(struct uplink_share *share, bool live, uint64_t values);

/** Whether the backlog, if there is one, goes before the live rows. */
static inline bool uplink_plan_is_owed(const struct uplink_share *share)
{
    return share->owed > 0;
}

/** Return the `bytes` of struct changes_page for a target that can take `capacity` more values. */
uint32_t uplink_plan_page_bytes(uint64_t capacity, bool live);

#endif
