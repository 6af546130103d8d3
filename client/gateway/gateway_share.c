#include "client/gateway/gateway_share.h"

#include <stdio.h>

#include "storage/base/check.h"
#include "storage/base/clk.h"
#include "storage/base/integers.h"

#define SLOT_MAX_NS    (5 * NS_PER_S)
#define GAP_MAX_NS     (10 * NS_PER_S)
#define SPARSE_NS      (15 * NS_PER_S)
#define DEFICIT_MAX_NS (20 * NS_PER_S)

enum {
    FAILING_MS = 10000, /* Shorter failures are routine, or end with the move to another machine. */
    FILLS_PER_MISS = 3, /* This many filled slots make up for a missed one. */
};

static void add_gap(struct gateway_share *share, int64_t gap_ns)
{
    share->deficit_ns = min_i64(share->deficit_ns + min_i64(gap_ns, GAP_MAX_NS), DEFICIT_MAX_NS);
    share->is_sparse |= share->deficit_ns > SPARSE_NS;
}

void gateway_share_fill(struct gateway_share *share, int64_t every_ns, int64_t time_ns)
{
    int64_t slot_ns = min_i64(every_ns, SLOT_MAX_NS), slots;

    CHECK(every_ns > 0);
    slots = time_ns / every_ns - share->filled_ns / every_ns;
    if (share->filled_ns != 0 && slots > 1)
        add_gap(share, (slots - 1) * slot_ns);
    share->filled_ns = time_ns;
    share->failing_ms = 0;
    share->is_off = false;
    share->deficit_ns = max_i64(share->deficit_ns - (slot_ns / FILLS_PER_MISS + 1), 0);
    share->is_sparse &= share->deficit_ns > GAP_MAX_NS;
    if (share->deficit_ns == 0)
        share->failure[0] = '\0';
}

void gateway_share_fail(struct gateway_share *share, int64_t every_ns, uint64_t now_ms,
                        const char *cause)
{
    CHECK(now_ms != 0);
    if (share->failing_ms == 0)
        share->failing_ms = now_ms;
    share->is_off = false;
    share->patience_ms = FAILING_MS + 2 * (uint64_t)(min_i64(every_ns, SLOT_MAX_NS) / NS_PER_MS);
    (void)snprintf(share->failure, sizeof share->failure, "%s", cause);
}

void gateway_share_excuse(struct gateway_share *share)
{
    if (share->is_off)
        *share = (struct gateway_share){0};
    share->is_off = true;
    share->filled_ns = 0;
}

void gateway_share_hand_over(struct gateway_share *share)
{
    if (share->failing_ms != 0 && share->filled_ns != 0)
        add_gap(share, GAP_MAX_NS);
    share->filled_ns = 0;
}

bool gateway_share_is_down(const struct gateway_share *share, uint64_t now_ms)
{
    return share->failing_ms != 0 && now_ms > share->failing_ms + share->patience_ms;
}

bool gateway_share_is_low(const struct gateway_share *share, uint64_t now_ms)
{
    return share->is_sparse || gateway_share_is_down(share, now_ms);
}

void gateway_share_describe(const struct gateway_share *share, uint64_t now_ms,
                            const char *overload, const char *relief, struct flow *flow)
{
    bool has_failed = share->failure[0] != '\0';

    flow->state = FLOW_FAILING;
    flow->quiet_ms = share->failing_ms != 0 ? now_ms - share->failing_ms : 0;
    /* An acknowledgment ignores what is in parentheses, so it holds while a source flaps. */
    flow_set_text(
        flow->cause, "%s%s", has_failed ? share->failure : overload,
        gateway_share_is_down(share, now_ms) ? "" : " (it misses over a quarter of its slots)");
    flow_set_text(flow->remedy, "%s", has_failed ? "" : relief);
}
