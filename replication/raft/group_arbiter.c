#include "replication/raft/group_arbiter.h"

#include "replication/raft/group_internal.h"
#include "storage/base/check.h"

void group_set_arbiter(struct group *group, uint32_t lag_max)
{
    THREAD_OWNED(&group->owner);
    CHECK(!group->started && lag_max > 0);
    group->arbiter = true;
    group->options.lag_max = lag_max;
}

void group_arbiter_hear_vote(struct group *group, const struct group_vote *vote)
{
    const struct raft *raft = &group->raft;

    if (group->arbiter && !group_log_is_as_new(group, vote) && group_leader(group) == 0 &&
        raft->state == RAFT_FOLLOWER)
        group_campaign_at(group, group_clock(group));
}

void group_arbiter_settle(struct group *group)
{
    raft_index match = 0;
    uint64_t to;

    if (!group->arbiter || !group_is_leader(group))
        return;
    group->leader_heard_ms = group_clock(group); /* The next campaign waits from here. */
    if (group->transfer_to != 0)
        return;
    if (group->handed_term == group->raft.current_term) {
        group_step_down(group);
        return;
    }
    to = group_best_successor(group, 0);
    if (to == 0 || raft_match_index(&group->raft, to, &match) != 0 || match < group->mirror.last)
        return;
    group->handed_term = group->raft.current_term;
    group_begin_transfer(group, to);
}
