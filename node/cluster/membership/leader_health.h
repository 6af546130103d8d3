/*
 * leader_health.h - decides which nodes are well enough to lead, from what they tell each other
 * ten times a second.
 *
 * Elections remove a leader that is silent. One that stalls, loses packets, fills its link or
 * reaches only some nodes keeps its quorum, and slows down or stops the writes of the others. No
 * fixed limit tells such a node from a busy site, so nodes are compared, like their disks.
 *
 * COST        Each report echoes the time of the last one from its receiver. A node's cost is what
 *             a commit would take under it: the moving average of the round trip to the peer that
 *             completes a quorum. An overdue report and a stall of this node count too.
 * UNREACHED   The number of members whose echoes have stopped for an election timeout, and twice
 *             the last round trip.
 * WORSE       A node is worse than another if its cost is twice the other's, and a tenth of the
 *             election timeout more. Otherwise it is worse if it reaches fewer members.
 * UNWELL      A node is unwell once it has been worse than some data node for 2.5 seconds. It then
 *             hands its groups to a better one, and says so in its reports.
 * PROBATION   A node that was silent while others were heard gets no groups until it has been well
 *             for LEADER_HEALTH_HOLD_MS, and one that was unwell for LEADER_HEALTH_UNWELL_HOLD_MS.
 *             Each relapse doubles that time. A planned restart is no relapse.
 * PATIENCE    Probation only keeps a group from going home. An unwell leader hands over regardless,
 *             but first waits for LEADER_HEALTH_PATIENCE_MS if that node has itself been unwell
 *             while it led. Each further such failure doubles that time.
 * OVERLOAD    If a node is slow and has a backlog as soon as it has taken over from one that was
 *             slow, the load is to blame. It then stays for LEADER_HEALTH_OVERLOAD_MS, or until it
 *             is well again or the backlog has ended.
 * GATHERS     The shards of a small site gather on the meta leader, if that invites them and is not
 *             on probation. Otherwise they gather on the leader of the first shard, while its
 *             reports arrive.
 *
 *     report:  u32 the sender's time | u32 echo, or 0 | u16 for how long the echo was held |
 *              u16 cost | u8 unreached | u8 flags: 1 unwell, 2 invites        (all times in ms)
 *
 * Owner    Embedded in struct node, and valid when zeroed. It holds no pointers.
 * Thread   One at a time. The results go to peer_health.rating, which any thread may read. These
 *          functions do no I/O and read no clock, so the simulator runs them too.
 */
#ifndef NODE_CLUSTER_MEMBERSHIP_LEADER_HEALTH_H
#define NODE_CLUSTER_MEMBERSHIP_LEADER_HEALTH_H

#include "node/cluster/membership/members.h"
#include "storage/base/bytes.h"

enum {
    LEADER_HEALTH_TICK_MS = 100,
    LEADER_HEALTH_HOLD_MS = 3000,
    LEADER_HEALTH_UNWELL_HOLD_MS = 30000,
    LEADER_HEALTH_PATIENCE_MS = 3000,
    LEADER_HEALTH_OVERLOAD_MS = 60000,
    /* The longest probation. A node that has then been well for as long again starts afresh. */
    LEADER_HEALTH_HOLD_MS_MAX = 10 * 60 * 1000,
};

struct leader_report {
    uint32_t stamp, echo;
    uint16_t held_ms;
    uint16_t cost_ms;
    uint8_t unreached;
    bool unwell;
    bool invites; /* It leads the meta group, and is not looking for a successor. */
};

struct leader_peer {
    uint64_t id;                 /* The member that this slot describes. */
    struct leader_report report; /* The last one; zeroed before the first. */
    uint64_t received_ms;        /* When it was last heard; 0: never. */
    uint32_t round_trip_ms;
    uint32_t silent;      /* This node's ticks since the last report. */
    uint32_t missed;      /* Its ticks since the last new echo. */
    uint64_t well_ms;     /* When its probation ends; 0: it never had one. */
    uint64_t hold_ms;     /* The length of that probation. */
    uint64_t led_ms;      /* When it was last seen to lead; 0: never. */
    uint64_t failed_ms;   /* When it was last unwell as a leader. */
    uint64_t patience_ms; /* 0: that was never, or long ago. */
};

struct leader_health {
    struct leader_peer peers[MEMBERS_MAX]; /* By slot. */
    struct leader_report own;              /* Without the fields that depend on the receiver. */
    uint64_t assessed_ms;
    uint64_t unwell_ms;      /* Since when this node is unwell; 0: it is not. */
    uint64_t stays_until_ms; /* Until then, it blames the load. */
    uint64_t backlog_ms;     /* When it last had a backlog. */
    uint32_t cost_us;
    uint32_t strikes; /* Rises in each tick in which this node is worse, and falls in the others. */
};

/** What this node knows at a tick. */
struct leader_facts {
    uint64_t now_ms;
    uint32_t election_ms;
    uint64_t meta_leader, first_shard_leader; /* 0: not known. */
    bool lacks_broker;     /* As the meta leader, it is not connected to all MQTT brokers. */
    uint64_t leader_slots; /* A bit for each member that leads some other group. */
    bool has_backlog;      /* Writes wait for a link or for an overloaded shard. */
};

/** Take a member's report. */
void leader_health_receive(struct leader_health *health, const struct members *members,
                           uint64_t from, const struct leader_report *report, uint64_t now_ms);
/** Every LEADER_HEALTH_TICK_MS: update the rating of all members. */
void leader_health_assess(struct leader_health *health, struct members *members,
                          const struct leader_facts *facts);
/** After that: the report for the member in a slot. */
struct leader_report leader_health_report(const struct leader_health *health, uint32_t slot);

void leader_health_put_report(const struct leader_report *report, struct bytes *out);
/** Decode a peer's untrusted report. ERR_INVALID. */
MUST_CHECK enum err leader_health_get_report(struct reader reader,
                                             struct leader_report *ret_report);

#endif
