/*
 * group_arbiter.h - a voter that keeps the log, but has no state to serve.
 *
 * CAMPAIGN  It refuses leadership that is handed to it. It campaigns when it has refused its vote
 *           to a server that lacks entries, since that one cannot win without them. Otherwise it
 *           waits for GROUP_ARBITER_ELECTIONS, in case no other server knows that it is a voter.
 * LEADER    It replicates its log, and hands over to the first voter that has all of it. If that
 *           voter does not take over, the arbiter steps down, so that the voter can campaign.
 *
 * None of this touches Raft's safety: any server may campaign or step down at any time.
 *
 * Thread    The group's.
 */
#ifndef REPLICATION_RAFT_GROUP_ARBITER_H
#define REPLICATION_RAFT_GROUP_ARBITER_H

#include "replication/raft/group_disk.h"

/* Election timeouts without a leader. Even a shy server makes a better leader, so it goes first. */
enum { GROUP_ARBITER_ELECTIONS = 2 * GROUP_SHY_ELECTIONS };

/** Make this server an arbiter for good, before group_start(). `lag_max` replaces that of its
 * options. */
void group_set_arbiter(struct group *group, uint32_t lag_max);

#endif
