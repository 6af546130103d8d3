#include <criterion/criterion.h>

#include "loadgen/leader_hint.h"

enum { LEADER = 1, OTHER = 2, THIRD = 3 };

Test(leader_hint, nobody_moves_without_a_leader_or_away_from_it)
{
    struct leader_hint hint = {0};

    cr_assert_not(leader_hint_moves(&hint, OTHER, 0));
    leader_hint_set(&hint, LEADER);
    cr_assert_not(leader_hint_moves(&hint, LEADER, 0));
}

Test(leader_hint, one_device_tries_and_the_others_follow)
{
    struct leader_hint hint = {0};

    leader_hint_set(&hint, LEADER);
    cr_assert(leader_hint_moves(&hint, OTHER, 0));
    leader_hint_note(&hint, THIRD, true, 1);
    cr_assert_not(leader_hint_moves(&hint, OTHER, 1));
    leader_hint_note(&hint, LEADER, true, 2);
    leader_hint_set(&hint, LEADER);
    cr_assert(leader_hint_moves(&hint, OTHER, 3) && leader_hint_moves(&hint, THIRD, 3));
}

Test(leader_hint, a_failure_holds_back_the_others_until_the_retry_or_another_leader)
{
    struct leader_hint hint = {0};

    leader_hint_set(&hint, LEADER);
    leader_hint_note(&hint, LEADER, true, 0);
    leader_hint_note(&hint, LEADER, false, 5);
    cr_assert_not(leader_hint_moves(&hint, OTHER, LEADER_HINT_RETRY_NS + 4));
    cr_assert(leader_hint_moves(&hint, OTHER, LEADER_HINT_RETRY_NS + 5));
    cr_assert_not(leader_hint_moves(&hint, OTHER, LEADER_HINT_RETRY_NS + 5));
    leader_hint_set(&hint, THIRD);
    cr_assert(leader_hint_moves(&hint, OTHER, LEADER_HINT_RETRY_NS + 5));
}
