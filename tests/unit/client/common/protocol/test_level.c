#include <criterion/criterion.h>
#include <string.h>

#include "client/common/protocol/level.h"

static uint32_t level_in(const char *agent)
{
    return level_of((struct slice){agent, strlen(agent)});
}

Test(level, stands_at_the_end_of_an_agent)
{
    cr_assert_eq(level_in("millrace 0.2.0" LEVEL_SAID), LEVEL);
    cr_assert_eq(level_in("millraced 1.9.0 level 17"), 17);
}

Test(level, of_the_site_and_the_era_precede_it)
{
    struct slice agent = {"millraced 1.0.0 era=3 site=5 level 6", 36};

    cr_assert(level_era_of(agent) == 3 && level_site_of(agent) == 5 && level_of(agent) == 6);
    cr_assert_eq(level_site_of((struct slice){"millraced 0.4.0 level 4", 23}), 0);
}

Test(level, follows_the_leader_which_may_have_any_id)
{
    struct slice agent =
        slice_from_text("millraced 1.0.0 leader=18446744073709551615 id=7 level 13");

    cr_assert(level_leader_of(agent) == UINT64_MAX && level_id_of(agent) == 7 &&
              level_of(agent) == 13);
    cr_assert_eq(level_leader_of(slice_from_text("millraced 0.13.0 id=7 level 12")), 0);
}

Test(level, is_1_where_none_is_said)
{
    static const char *const agents[] = {
        "",          "millrace",          "millraced 0.1.0",
        "level 2",   " level ",           "a level x",
        "a level 0", "a level 2 or more", "a level 99999999999",
        "a  2",      "a Level 2",         "a level\t2",
        "2",         "a level -2",
    };

    for (size_t i = 0; i < sizeof agents / sizeof *agents; i++)
        cr_assert_eq(level_in(agents[i]), 1, "\"%s\"", agents[i]);
}
