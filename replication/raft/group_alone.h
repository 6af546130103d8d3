/*
 * group_alone.h - a group whose majority is gone goes on with one server, and grows again.
 *
 *     group_go_alone()  ->  one voter, the others stand by  ->  group_take_in(), one by one
 *
 * Every entry that the server has becomes committed. That breaks Raft's rules for all others: the
 * caller has to keep each of them away until it has given up its log (replication/witness).
 *
 * Thread   The group's.
 */
#ifndef REPLICATION_RAFT_GROUP_ALONE_H
#define REPLICATION_RAFT_GROUP_ALONE_H

#include "replication/raft/group.h"

/**
 * Between group_replay() and group_start(): write a new term and a configuration in which only this
 * server votes. The caller syncs the log before the group starts. After a crash it may be repeated.
 *
 * Errors  ERR_NO_MEMORY, and those of log_write()
 */
MUST_CHECK enum err group_go_alone(struct group *group, struct log *log);

/** Whether the server is no voter yet, by the newest configuration that this one has. */
bool group_stands_by(const struct group *group, uint64_t server);

/** As leader: make a voter of one server that stands by and has caught up. For group_tick(). It
 * does nothing after group_manage(). */
void group_take_in(struct group *group);

#endif
