/*
 * query_followers.h - how long this node waits for a follower's scan, and which followers it skips.
 *
 * A follower whose reads are slow or hang still replicates and responds, so only its scans show
 * the fault. A scan that is late therefore also goes to the leader, and the first result counts
 * (query.h). This module learns two things from each such *race*:
 *
 * WAITING   A long scan must not run twice each time. A race shows how long the leader needs at
 *           least, and later scans get a multiple of that. The follower's own times do not count,
 *           since a slow follower would earn ever more time with them.
 * SKIPPING  A follower that has lost gets no scans for a while, which doubles with each loss in a
 *           row. A busy follower loses now and then, so only QUERY_FOLLOWERS_LOSSES_SHOWN in a row
 *           are a problem of the site. The scans that were running at a loss count as one.
 *
 * Each node learns from the queries that it coordinates, so the leader need not be told.
 *
 * Memory   One report (report_table.h) for each follower, until five minutes after its last race.
 *          Without memory for it, the follower counts as one that has never raced.
 * Thread   Any. Times are those of worker_now_ms().
 */
#ifndef NODE_CLUSTER_ROUTING_QUERY_FOLLOWERS_H
#define NODE_CLUSTER_ROUTING_QUERY_FOLLOWERS_H

#include <stdbool.h>
#include <stdint.h>

enum {
    QUERY_FOLLOWERS_WAIT_MS_MIN = 250,
    QUERY_FOLLOWERS_WAIT_MS_MAX = 8000,
    QUERY_FOLLOWERS_LOSSES_SHOWN = 3,
};

/** The record of a REPORT_FOLLOWER, whose key is the follower's ID. */
struct query_followers_record {
    uint64_t leader_ms; /* How long the leader has scanned in a recent race. */
    uint64_t lost_ms;   /* When the follower last lost; 0: never. */
    uint32_t losses;    /* Its losses since it last returned a result. */
};

/** A delegated scan that has a result. */
struct query_followers_scan {
    uint64_t follower;
    uint64_t began_ms; /* When the follower got the scan. */
    uint64_t raced_ms; /* When the leader got it too; 0: there was no race. */
    uint64_t ended_ms;
    bool is_lost; /* The result is the leader's. */
};

/** How long a scan that begins now is left to this follower alone; 0: the follower is skipped. */
uint64_t query_followers_wait_ms(uint64_t follower, uint64_t now_ms);

/** Learn from a scan. */
void query_followers_record(struct query_followers_scan scan);

#endif
