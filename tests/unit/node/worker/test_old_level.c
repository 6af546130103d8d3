#include "node/worker/old_level.h"

#include <criterion/criterion.h>

#include "client/common/protocol/level.h"
#include "node/worker/node.h"

static struct node node = {.level = LEVEL_OLDEST - 1};

static void expect_remedy(const char *remedy)
{
    cr_assert_eq(old_level_check(&node), ERR_UNAVAILABLE);
    cr_assert_not_null(strstr(err_detail(), remedy), "%s", err_detail());
}

Test(old_level, the_refusal_names_what_is_in_the_way_and_ends_with_the_saved_level)
{
    expect_remedy("a majority of its nodes");
    node.old_level.is_refused = true;
    expect_remedy("start or upgrade");
    node.old_level.has_name_conflict = true;
    expect_remedy("drop the database _millrace_audit");
    node.old_level.has_risen = true;
    expect_remedy("has not saved the new level");
    node.level = LEVEL_OLDEST;
    cr_assert_eq(old_level_check(&node), ERR_OK);
}
