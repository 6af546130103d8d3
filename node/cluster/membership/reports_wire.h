/*
 * reports_wire.h - the payloads in which nodes exchange their reports (reports.h).
 *
 *    FRAME_REPORT       u64 disk size, u64 free bytes, u8 intact, u16 the group being copied,
 *                       u64 bytes copied, u64 bytes to copy; then for each group that the sender
 *                       leads, by ascending number: u16 group, u64 term, u64 map version,
 *                       u64 index, u32 voters, u32 learners, u64 bytes, u32 series, u64 drop,
 *                       u64 cutoffs; if 2^15 was added to the group, u32 next series ID
 *    FRAME_CUTOFFS_OK   u32 shard, then for each database that has a cutoff in it:
 *                       string name, u64 drop, i64 cutoff
 *
 * Errors   The decoders take untrusted bytes. A payload is checked as a whole when it is opened, so
 *          that a malformed one has no effect at all.
 * Thread   Any.
 */
#ifndef NODE_CLUSTER_MEMBERSHIP_REPORTS_WIRE_H
#define NODE_CLUSTER_MEMBERSHIP_REPORTS_WIRE_H

#include "node/cluster/membership/reports.h"
#include "storage/base/types.h"

/** Begin a FRAME_REPORT. The receiver fills in the sender's id and the time. */
void reports_wire_put_node(const struct node_report *report, struct bytes *out);
void reports_wire_put_group(uint32_t group, const struct group_report *report, struct bytes *out);

/** Check a FRAME_REPORT of a site with `groups` groups. `ret_rest` borrows the payload.
 * ERR_INVALID. */
MUST_CHECK enum err reports_wire_open(struct reader payload, uint32_t groups,
                                      struct node_report *ret_node, struct reader *ret_rest);
/** Read the next group of an opened report. False: there is none. */
bool reports_wire_next_group(struct reader *rest, uint32_t *ret_group,
                             struct group_report *ret_report);

/** The time before which a shard rejects the rows of a database. */
struct report_cutoff {
    struct slice database; /* Borrowed. */
    uint64_t drop;         /* The last drop of the database; a later one cancels the cutoff. */
    int64_t before_ns;
};

/** Append a cutoff to a FRAME_CUTOFFS_OK, which begins with the shard. */
void reports_wire_put_cutoff(const struct report_cutoff *cutoff, struct bytes *out);
/** Check a FRAME_CUTOFFS_OK of a site with `shards` shards. `ret_rest` borrows the payload.
 * ERR_INVALID. */
MUST_CHECK enum err reports_wire_open_cutoffs(struct reader payload, uint32_t shards,
                                              uint32_t *ret_shard, struct reader *ret_rest);
/** Read the next cutoff of an opened list. False: there is none. */
bool reports_wire_next_cutoff(struct reader *rest, struct report_cutoff *ret_cutoff);

#endif
