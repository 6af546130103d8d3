/*
 * What a follower may conclude from its state.
 */
#include "tests/unit/replication/raft/solo.h"

static bool has_applied_all(struct solo *solo)
{
    struct group_state state;

    wait_ms(solo, 3);
    state = rig_state(solo->rig, solo->server);
    return group_has_applied_all(&state);
}

Test(group_state, the_commit_index_of_a_restarted_leader_proves_nothing)
{
    struct solo solo = solo_new(2, 1, 3, "11", 0);

    append(&solo, 1, 1, 3, 1, 3, "", -1);
    cr_assert(has_applied_all(&solo));

    /* The others have committed entries 4 and 5, and have forgotten that in a restart. */
    append(&solo, 3, 2, 5, 1, 1, "2", -1);
    cr_assert_not(has_applied_all(&solo));
    cr_assert_eq(rig_state(solo.rig, 2).leader, 3);
    cr_assert_eq(rig_state(solo.rig, 2).behind, 0);

    append(&solo, 3, 2, 3, 1, 1, "112", -1);
    cr_assert_not(has_applied_all(&solo));
    append(&solo, 3, 2, 6, 2, 6, "", -1);
    cr_assert(has_applied_all(&solo));
    solo_free(&solo);
}
