/*
 * group_name.h - what messages for users call a Raft group.
 *
 * Thread   Any.
 */
#ifndef NODE_CLUSTER_MEMBERSHIP_GROUP_NAME_H
#define NODE_CLUSTER_MEMBERSHIP_GROUP_NAME_H

#include <stdint.h>

struct group_name {
    char text[24];
};

/** "the meta group" for group 0, and "shard 0" for group 1. */
struct group_name group_name(uint32_t group);

#endif
