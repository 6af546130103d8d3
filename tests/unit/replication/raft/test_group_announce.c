/* A follower learns of a commit ahead of the next heartbeat, in simulated time. */
#include "replication/raft/group_announce.h"
#include "tests/unit/replication/raft/rig.h"

Test(group_announce, one_follower_applies_at_once_and_is_told_only_once)
{
    struct rig *rig = rig_up(3);
    uint64_t leader = rig_elect(rig), told = leader % 3 + 1, other = told % 3 + 1;
    uint32_t mail_count;

    rig_run(rig, 1000);
    cr_assert_eq(rig_propose(rig, leader, "a"), ERR_OK);
    rig_run(rig, 3); /* To the followers, to their disks, and back. */
    cr_assert_eq(rig_applied(rig, leader, "a"), 1);
    mail_count = rig->mail_count;
    group_announce_commit(rig->nodes[leader].group, told);
    group_announce_commit(rig->nodes[leader].group, told);
    group_announce_commit(rig->nodes[told].group, other);
    cr_assert_eq(rig->mail_count, mail_count + 1);
    rig_run(rig, 1);
    cr_assert_eq(rig_applied(rig, told, "a"), 1);
    cr_assert_eq(rig_applied(rig, other, "a"), 0);
    rig_free(rig);
}
