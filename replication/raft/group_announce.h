/*
 * group_announce.h - tells one follower the commit index without delay.
 *
 * A follower normally learns that an entry is committed from the next entry or heartbeat. A read
 * that needs the entry on that follower would wait for up to a heartbeat interval. The message is
 * an ordinary heartbeat, so it does not affect safety, and it may be lost.
 *
 * Thread   The group's, also within io.read_done.
 */
#ifndef REPLICATION_RAFT_GROUP_ANNOUNCE_H
#define REPLICATION_RAFT_GROUP_ANNOUNCE_H

#include "replication/raft/group.h"

/** As the leader, send a server the commit index, unless a heartbeat has already told it. The
 * server accepts it as far as it is known to have the entries. */
void group_announce_commit(struct group *group, uint64_t server);

#endif
