/*
 * disk_health.h - decides whether a node's disk is healthy enough to lead and to accept rows.
 *
 * A leader with a bad disk slows down its whole group. But no fixed limit tells a bad disk from a
 * busy one, and moving leadership helps only if other disks are better. So every
 * DISK_HEALTH_TICK_MS each node samples its disk, compares it with the reports of its peers, and
 * sends its own report. This module does no I/O and reads no clock, so the simulator runs it too.
 *
 * DELAY    One sample: the duration of the log's last write and sync, or of the one in flight if
 *          that is longer.
 * PACE     The delay of the slowest disk in the fastest majority without this node. Writes would
 *          take this long if another node led.
 * SLOW     A disk is slow if ten of its last twelve delays are at least DISK_HEALTH_SLOW_US and ten
 *          times the pace. Nodes report their median delay, which rises sooner and falls later than
 *          that. A load that hits all disks at once therefore makes none of them slow.
 * HANGS    A disk hangs if a write has been in flight for DISK_HEALTH_HANG_US and four times the
 *          pace.
 * WELL     It is well again after DISK_HEALTH_HOLD_MS below half of those limits. Each relapse
 *          doubles that time.
 * FULL     While a quorum of a group has space, a full node neither accepts the group's rows nor
 *          leads it. Otherwise the *group* is full, and its leader rejects new rows. Full nodes
 *          then use their reserve for rows that are already in a log, because the commands that
 *          free space come after those rows.
 * SLOTS    A node is identified by a small index, its *slot*. A set of nodes is a mask of slots.
 *
 *     report:  u8 1 if full | u8 enum disk_health_speed | u16 0 | u32 delay in microseconds
 *
 * Thread   One at a time for each structure, which owns no memory.
 */
#ifndef REPLICATION_RAFT_DISK_HEALTH_H
#define REPLICATION_RAFT_DISK_HEALTH_H

#include "replication/raft/group.h"
#include "storage/base/bytes.h"

enum {
    DISK_HEALTH_SLOTS = GROUP_SERVERS_MAX + 1, /* A site, and a node that is about to join it. */
    DISK_HEALTH_TICK_MS = 100,
    DISK_HEALTH_SAMPLES = 12,
    DISK_HEALTH_REPORT_SIZE = 8,
    DISK_HEALTH_HEARD_MS = 2000,     /* A node that has not reported for this long is away. */
    DISK_HEALTH_SLOW_US = 20 * 1000, /* A busy CPU can cause shorter delays. */
    DISK_HEALTH_HANG_US = 1000 * 1000,
    DISK_HEALTH_HOLD_MS = 3000,
    DISK_HEALTH_HOLD_MS_MAX =
        /* The longest hold. After this long without trouble, new trouble does not count as a
         * relapse. */
    5 * 60 * 1000,
};

/* These numbers are sent to peers. */
enum disk_health_speed { DISK_HEALTH_WELL = 0, DISK_HEALTH_SLOW = 1, DISK_HEALTH_HANGS = 2 };

struct disk_health_report {
    bool full;
    enum disk_health_speed speed;
    uint32_t delay_us; /* 0: not known. */
};

/** One sample of the node's own disk. */
struct disk_health_sample {
    bool full;
    uint32_t last_us;    /* The duration of the last write and sync; 0 if there was none. */
    uint32_t running_us; /* How long the current one has been in flight; 0 if none is. */
};

/** Which of the nodes that have reported recently are full, and which can write. */
struct disk_health_space {
    uint64_t full;
    uint64_t writing; /* Neither full nor stalled. */
};

/** The result of an assessment. `site_full` and `shy` apply to a group in which all nodes vote. */
struct disk_health_verdict {
    struct disk_health_space space;
    struct disk_health_report own; /* The report to send to the peers. */
    bool site_full;                /* Some disk is full, and no majority can write. */
    bool shy;                      /* Other nodes should lead. */
    bool probe;                    /* Write and sync now even if there is nothing to write. */
};

struct disk_health {
    uint64_t nodes; /* The set of all nodes. */
    uint32_t self;
    struct disk_health_report reports[DISK_HEALTH_SLOTS]; /* By slot: the node's last report. */
    uint64_t heard_ms[DISK_HEALTH_SLOTS];                 /* By slot: when that arrived. */
    uint32_t delays_us[DISK_HEALTH_SAMPLES];              /* The last samples, as a ring. */
    uint64_t samples;                                     /* The number of samples so far. */
    enum disk_health_speed speed;
    uint64_t bad_ms;  /* When the disk was last seen to be bad. */
    uint64_t hold_ms; /* How long it must be good after that; 0 if it was never bad. */
};

/** Put a new node in slot `at`. It counts as well until it has had time to report. */
void disk_health_add(struct disk_health *health, uint32_t at, uint64_t now_ms);
void disk_health_remove(struct disk_health *health, uint32_t at);
/** Store a node's report. For a connected node that cannot report, pass a zeroed one. */
void disk_health_receive(struct disk_health *health, uint32_t at, struct disk_health_report report,
                         uint64_t now_ms);
/** Add a sample and assess the disk. Call it every DISK_HEALTH_TICK_MS. */
struct disk_health_verdict disk_health_assess(struct disk_health *health,
                                              struct disk_health_sample sample, uint64_t now_ms);

/** Whether one of these voters is full, and no quorum of them can write. */
bool disk_health_group_is_full(struct disk_health_space space, uint64_t voters);
/** How many bytes of rows a full follower may accept, given the bytes that its log has left and the
 * size of a log file. The rest is kept for commands, votes and the first entries of new leaders. */
uint64_t disk_health_row_bytes(bool group_full, uint64_t space_bytes, uint64_t file_bytes);
/** Whether this server leads, and the other voters are a quorum without it. Otherwise a transfer is
 * useless, since the election and every write would still wait for this disk. */
bool disk_health_can_be_spared(const struct group_state *state);

void disk_health_put_report(const struct disk_health_report *report, struct bytes *out);
/** Decode a peer's untrusted report. ERR_INVALID. */
MUST_CHECK enum err disk_health_get_report(const void *bytes, size_t size,
                                           struct disk_health_report *ret_report);

#endif
