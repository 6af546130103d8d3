#include "client/uplink/send/uplink_receipt.h"

#include "storage/base/clk.h"
#include "storage/base/integers.h"

/* Rows are usually stored within this time of their timestamps. */
#define EDGE_NS (60 * NS_PER_S)

/* How many receipts an idle uplink may be ahead of the pace. */
enum { AHEAD_LIVE = 2, AHEAD_LATE = 5 };

static struct target_receipt following(struct target_receipt last, struct uplink_clock clock)
{
    return (struct target_receipt){max_u64(last.stamp + 1, (uint64_t)(clock.site_ns / NS_PER_MS)),
                                   max_i64(last.edge_ns, clock.site_ns - EDGE_NS)};
}

enum err uplink_receipt_begin(struct uplink_receipt *receipt, struct target *target, uint64_t key,
                              struct uplink_clock clock)
{
    struct target_receipts stored = {0};
    enum err err = target_receipt(target, key, NULL, &stored);

    receipt->found = stored.oldest;
    receipt->current = following(stored.newest, clock);
    /* The previous sender may have stopped before it could store a receipt for its last pages. */
    receipt->has_pages = true;
    return err;
}

bool uplink_receipt_is_due(const struct uplink_receipt *receipt, int64_t every_ns, bool is_idle,
                           uint64_t now_ns)
{
    uint64_t ahead = !is_idle ? 0 : receipt->has_late_rows ? AHEAD_LATE : AHEAD_LIVE;

    return receipt->has_pages &&
           receipt->paid_ns <= now_ns + ahead * UPLINK_RECEIPT_ROUNDS * (uint64_t)every_ns;
}

enum err uplink_receipt_store(struct uplink_receipt *receipt, struct target *target, uint64_t key,
                              int64_t every_ns, struct uplink_clock clock)
{
    struct target_receipt next = following(receipt->current, clock);
    struct target_receipt stored = {receipt->current.stamp, next.edge_ns};
    struct target_receipts before;

    receipt->current = next;
    receipt->has_pages = receipt->has_late_rows = false;
    receipt->paid_ns =
        max_u64(receipt->paid_ns, clock.now_ns) + UPLINK_RECEIPT_ROUNDS * (uint64_t)every_ns;
    return target_receipt(target, key, &stored, &before);
}
