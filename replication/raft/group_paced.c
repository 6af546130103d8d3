#include "replication/raft/group_paced.h"

#include "replication/raft/group_internal.h"
#include "replication/raft/outbox.h"
#include "replication/raft/raft_wire.h"

void group_set_paced(struct group *group, bool paced)
{
    THREAD_OWNED(&group->owner);
    group->paced = paced;
}

/* A leader applies only what its own log has, even if the followers have committed more. */
static bool leader_needs_log(const struct group *group)
{
    uint32_t newest = (group->read_first + group->read_count - 1) % GROUP_READS_MAX;

    return !group_is_ready(group) || group_is_moving(group) ||
           (group->read_count > 0 && group->reads[newest].commit > group->raft.last_stored);
}

/* The core does not campaign with entries in flight to the disk, so they are written as soon as
 * the leader seems to be gone. */
static bool follower_needs_log(struct group *group)
{
    uint64_t now_ms = group_clock(group);

    return group->raft.follower_state.current_leader.id == 0 || now_ms < group->hurry_until_ms ||
           now_ms - group->leader_heard_ms >= group->options.election_ms / 2;
}

bool group_needs_log(struct group *group)
{
    THREAD_OWNED(&group->owner);
    if (group->dead || !group->started || group->raft.last_stored >= group->mirror.last)
        return false;
    if (group_is_leader(group))
        return leader_needs_log(group);
    return group->raft.state != RAFT_FOLLOWER || follower_needs_log(group);
}

void group_hurry_transfer(struct group *group)
{
    struct group_message *message;

    THREAD_OWNED(&group->owner);
    if (group->transfer_to == 0 || group->transfer_sent)
        return;
    message = group_message_new(GROUP_PING, group->raft.current_term, 0);
    if (message == NULL)
        return; /* The target then writes the entries on its schedule. */
    message->round = GROUP_ROUND_HURRY;
    outbox_add(group, group->transfer_to, message);
    outbox_flush(group);
}
