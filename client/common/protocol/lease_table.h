/*
 * lease_table.h - the leader's side of leases: who holds which lease. It is kept only in memory.
 *
 * Together with lease_holder.h, it ensures that no two holders use a lease at the same time. That
 * holds for any delay, loss or reordering of messages, if clock rates differ by at most 10%.
 *
 * EXPIRY      A lease is reserved for LEASE_RESERVE_NS from the arrival of its last request, which
 *             outlasts the holder's LEASE_HOLD_NS.
 * NEW LEADER  It does not know what its predecessors granted, so it only renews until all of that
 *             has expired. A holder that keeps running is not interrupted.
 * QUORUM      The caller decides a request when it arrives, but responds only after a quorum has
 *             confirmed its leadership since then. So a deposed leader grants nothing, and all that
 *             an earlier leader granted was requested before the next one was elected.
 * RELEASE     A release that a later request of its holder has overtaken is ignored.
 * SCOPES      Leases of one name are separate if their scopes differ. A lease without a scope
 *             excludes all of its name. But any writer may request it, so it yields: it is not
 *             renewed while another holder has or awaits one with a scope.
 * Thread      One at a time. It reads no clock: `now_ns` is the caller's steady clock, read for
 *             this call.
 */
#ifndef CLIENT_COMMON_PROTOCOL_LEASE_TABLE_H
#define CLIENT_COMMON_PROTOCOL_LEASE_TABLE_H

#include "client/common/protocol/lease_wire.h"

enum { LEASE_TABLE_MAX = 1024 };

struct lease_table {
    uint64_t started_ns;
    uint32_t count;
    struct lease_entry {
        /* Hashes. Two leases that agree in both would be one. */
        uint64_t name, scope; /* The scope is 0 if there is none. */
        uint64_t holder;
        uint64_t sequence; /* The highest that the holder has sent for this lease. */
        uint64_t until_ns;
    } entries[LEASE_TABLE_MAX];
};

/** Begin empty, at a time after this node was elected. */
void lease_table_start(struct lease_table *table, uint64_t now_ns);

/** Remove the leases that have expired, so that `count` is current. */
void lease_table_expire(struct lease_table *table, uint64_t now_ns);

/** Decide a request, and fill in the response except for its time. Returns how many leases got a
 * holder that did not have them. */
uint32_t lease_table_decide(struct lease_table *table, const struct lease_request *request,
                            uint64_t now_ns, struct lease_response *ret_response);

#endif
