/*
 * receipts.h - which deletes of other sites a shard has applied, as a function of its log.
 *
 *     for each, ascending by source: u64 source | u64 index | i64 time
 *
 * An uplink may send a delete twice, and the second must not remove rows that were written again
 * meanwhile. A *source* is one shard of one uplink. It forwards its deletes in sequence, so
 * remembering the last one is enough. A delete is new if its log index or its time is higher. The
 * log index goes back when a site is reinstalled or started from a disk image, and clocks go back
 * too, but rarely both at once.
 *
 * An uplink also stores a receipt for its rows, under a source of its own. Only the uplink gives a
 * meaning to its index and time (client/uplink/send/uplink_receipt.h).
 *
 * LIMIT    Beyond RECEIPTS_MAX sources, the one with the earliest time is forgotten.
 * Thread   The worker that owns the shard.
 */
#ifndef STORAGE_SNAPSHOT_RECEIPTS_H
#define STORAGE_SNAPSHOT_RECEIPTS_H

#include "storage/block/seal_order.h"

enum { RECEIPTS_MAX = 32768 };

/** Whether that delete, or a later one of its source, was applied. */
bool receipts_have(const struct bytes *receipts, const struct seal_receipt *receipt);
/** Return the receipt of a source. Its index and time are 0 if there is none. */
struct seal_receipt receipts_find(const struct bytes *receipts, uint64_t source);
/** Record a delete as the last one of its source. ERR_NO_MEMORY. */
MUST_CHECK enum err receipts_note(struct bytes *receipts, const struct seal_receipt *receipt);
/** Whether bytes from a disk are a valid list of receipts. */
bool receipts_are_valid(struct slice receipts);

#endif
