/*
 * members.h - the servers of a group, as a record of its log names them: for who reads the log
 * without starting the group.
 *
 * Thread   Any.
 */
#ifndef REPLICATION_RAFT_MEMBERS_H
#define REPLICATION_RAFT_MEMBERS_H

#include "replication/log/log.h"
#include "replication/raft/group.h"

/** Returns how many there are, voting or not; 0: the record has no good configuration. */
uint32_t members_of(const struct log_record *record, uint64_t ret_servers[GROUP_SERVERS_MAX]);

#endif
