/*
 * How old a replica says that it is: never younger than the last moment at which it had everything.
 */
#include <criterion/criterion.h>

#include "node/cluster/replica/replica_age.h"

static struct replica_age age;
static uint64_t now_ms = 100000;

/* Its age after it has been in that state for a while. */
static uint64_t after(uint64_t ms, struct group_state state)
{
    uint64_t said_ms = 0;

    state.servers = 3;
    for (uint64_t until_ms = now_ms + ms; now_ms < until_ms;) {
        now_ms += 100;
        said_ms = replica_age_update(&age, &state, 300, now_ms);
    }
    return said_ms;
}

static const struct group_state whole = {.leader = 2, .applied = 9, .last = 9, .silent_ms = 20};

Test(replica_age, is_unknown_until_the_log_is_applied)
{
    cr_assert_eq(after(4000, (struct group_state){.applied = 1, .last = 9}), REPLICA_AGE_UNKNOWN);
    cr_assert_eq(after(100, (struct group_state){.leader = 2, .applied = 1, .last = 9}),
                 REPLICA_AGE_UNKNOWN);
    cr_assert_eq(after(200, whole), 20);
}

Test(replica_age, grows_on_a_leader_that_is_isolated)
{
    cr_assert_eq(after(1000, (struct group_state){.leading = true, .ready = true}), 0);
    cr_assert_eq(after(500, (struct group_state){.leading = true, .ready = true, .isolated = true}),
                 650);
}

Test(replica_age, is_unknown_without_an_entry_of_the_leaders_term)
{
    struct group_state state = whole;

    state.term = 3;
    state.last_term = 1;
    cr_assert_eq(after(1000, state), REPLICA_AGE_UNKNOWN);
    state.last_term = 3;
    cr_assert_eq(after(100, state), 20);
}

Test(replica_age, grows_while_a_follower_hears_its_leader_and_takes_no_rows)
{
    cr_assert_eq(after(100, whole), 20);
    cr_assert_eq(
        after(5000, (struct group_state){.leader = 2, .applied = 9, .last = 9, .behind = 1}), 5020);
}

Test(replica_age, is_not_renewed_by_messages_from_before_a_pause)
{
    cr_assert_eq(after(100, whole), 20);
    now_ms += 60000;
    cr_assert_eq(after(100, whole), 60120);
    cr_assert_eq(after(1000, whole), 20);
}

Test(replica_age, of_a_leader_is_none_unless_it_has_just_woken_up)
{
    const struct group_state leads = {.leader = 1, .leading = true, .ready = true};

    cr_assert_eq(after(100, leads), 0);
    now_ms += 60000;
    cr_assert_gt(after(800, leads), 60800);
    cr_assert_eq(after(200, leads), 0);
}
