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
    return group->raft.follower_state.current_leader.id == 0 ||
           group_clock(group) - group->leader_heard_ms >= group->options.election_ms / 2;
}

bool group_needs_log(struct group *group)
{
    THREAD_OWNED(&group->owner);
    if (group->dead || !group->started || group->raft.last_stored >= group->mirror.last)
        return false;
    if (group_clock(group) < group->hurry_until_ms)
        return true;
    if (group_is_leader(group))
        return leader_needs_log(group);
    return group->raft.state != RAFT_FOLLOWER || follower_needs_log(group);
}

static void hurry(struct group *group, uint64_t server)
{
    struct group_message *message = group_message_new(GROUP_PING, group->raft.current_term, 0);

    if (message == NULL)
        return; /* The server then writes its entries on schedule. */
    message->round = GROUP_ROUND_HURRY;
    outbox_add(group, server, message);
    outbox_flush(group);
}

void group_hurry_transfer(struct group *group)
{
    THREAD_OWNED(&group->owner);
    if (group->transfer_to != 0 && !group->transfer_sent)
        hurry(group, group->transfer_to);
}

void group_hurry_peers(struct group *group)
{
    const struct raft_configuration *configuration = &group->raft.configuration;

    THREAD_OWNED(&group->owner);
    for (unsigned i = 0; group->started && !group->dead && i < configuration->n; i++) {
        if (configuration->servers[i].id != group->options.server)
            hurry(group, configuration->servers[i].id);
    }
}
