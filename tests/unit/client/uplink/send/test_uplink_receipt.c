#include "client/uplink/send/uplink_receipt.h"

#include <criterion/criterion.h>

#include "storage/base/clk.h"

static struct target_receipts center;

static enum err settle(struct target *target, uint64_t page, uint64_t until_ns)
{
    (void)until_ns;
    target->state.settled = page;
    return ERR_OK;
}

static enum err exchange(struct target *target, uint64_t key, const struct target_receipt *receipt,
                         struct target_receipts *ret_found)
{
    cr_assert(key == 7 && target->state.settled == target->state.written);
    *ret_found = center;
    if (receipt != NULL)
        center.oldest = center.newest = *receipt;
    return ERR_OK;
}

static const struct target_ops ops = {.wait = settle, .receipt = exchange};
static struct target target = {.ops = &ops, .state.claimed = true};
static struct uplink_receipt receipt;

Test(uplink_receipt, stamps_and_edges_rise_even_if_the_clock_has_gone_back)
{
    struct uplink_clock clock = {1, 100 * NS_PER_S};

    center = (struct target_receipts){{500000, 1}, {900000, 800 * NS_PER_S}};
    cr_assert_eq(uplink_receipt_begin(&receipt, &target, 7, clock), ERR_OK);
    cr_assert(receipt.found.stamp == 500000 && receipt.current.stamp == 900001);
    target.state.written = 3;
    cr_assert_eq(uplink_receipt_store(&receipt, &target, 7, NS_PER_S, clock), ERR_OK);
    cr_assert(center.oldest.stamp == 900001 && receipt.current.stamp == 900002);
    cr_assert(center.oldest.edge_ns == 800 * NS_PER_S && receipt.current.edge_ns == 800 * NS_PER_S);
}

Test(uplink_receipt, they_keep_their_pace_but_come_sooner_for_late_rows)
{
    struct uplink_clock clock = {NS_PER_S, NS_PER_S};
    uint32_t count = 0;

    cr_assert_not(uplink_receipt_is_due(&receipt, NS_PER_S, true, clock.now_ns));
    for (int round = 0; round < 100 * UPLINK_RECEIPT_ROUNDS; round++) {
        clock.now_ns += NS_PER_S;
        receipt.has_pages = true;
        if (uplink_receipt_is_due(&receipt, NS_PER_S, true, clock.now_ns)) {
            cr_assert_eq(uplink_receipt_store(&receipt, &target, 7, NS_PER_S, clock), ERR_OK);
            count++;
        }
    }
    cr_assert_eq(count, 102);
    receipt.has_pages = receipt.has_late_rows = true;
    cr_assert(uplink_receipt_is_due(&receipt, NS_PER_S, true, clock.now_ns));
    cr_assert_not(uplink_receipt_is_due(&receipt, NS_PER_S, false, clock.now_ns));
}
