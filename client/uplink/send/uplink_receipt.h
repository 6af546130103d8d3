/*
 * uplink_receipt.h - has the center store, with its rows, how much of the uplink it has received.
 *
 *     pages with stamp 1200 --all are settled--> receipt 1200 --> pages with stamp 1320 --> ...
 *
 * Each shard of the center logs the receipt after the rows that it stands for. Whichever state a
 * shard returns to, its receipt is thus true, and the journals (uplink_journal.h) list what it has
 * lost. The center's registry could not tell that, since a backup copies it after the shards.
 *
 * Stamps   They are the site's time in milliseconds, but always above the center's receipts.
 * Pace     A receipt costs a request and a log entry for each shard of the center. So there is one
 *          for every UPLINK_RECEIPT_ROUNDS on average, and none without new pages. An uplink that
 *          has caught up may send a few sooner, the more if it has sent late rows.
 * Errors   Those of the target, which end its claim.
 * Thread   The sender's.
 */
#ifndef CLIENT_UPLINK_SEND_UPLINK_RECEIPT_H
#define CLIENT_UPLINK_SEND_UPLINK_RECEIPT_H

#include "client/uplink/send/uplink_source.h"
#include "client/uplink/target/target.h"

enum { UPLINK_RECEIPT_ROUNDS = 12 };

/** A zeroed struct is valid. */
struct uplink_receipt {
    /* The oldest among the center's shards when the claim began. Its stamp is 0 if one has none. */
    struct target_receipt found;
    /* The stamp of the pages that are sent now, and the edge before which their rows are late. */
    struct target_receipt current;
    bool has_pages, has_late_rows; /* Since the last receipt. */
    uint64_t paid_ns;              /* When the pace has paid for all receipts so far. */
};

/** Read the center's receipts, after the target was claimed. `key` identifies the uplink. */
MUST_CHECK enum err uplink_receipt_begin(struct uplink_receipt *receipt, struct target *target,
                                         uint64_t key, struct uplink_clock clock);

/** Whether to store a receipt now. `is_idle`: no page is left to send or to settle. */
bool uplink_receipt_is_due(const struct uplink_receipt *receipt, int64_t every_ns, bool is_idle,
                           uint64_t now_ns);

/** Wait until all pages are settled, store a receipt for them, and begin the next stamp. Whatever
 * the center lacks must be due in the saved marks. */
MUST_CHECK enum err uplink_receipt_store(struct uplink_receipt *receipt, struct target *target,
                                         uint64_t key, int64_t every_ns, struct uplink_clock clock);

#endif
