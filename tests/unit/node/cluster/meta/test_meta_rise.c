/* How a site leaves an old feature level. */
#include "client/common/protocol/level.h"
#include "storage/base/audit_key.h"
#include "tests/unit/node/cluster/meta/meta_fake.h"

static void open_site(void)
{
    open_meta();
    workers[0].access_current = true;
    spoken[2] = LEVEL;
    spoken[3] = 0;
}

static uint32_t level_after_a_second(void)
{
    meta_rise_tick(meta, now_ms += 1000);
    apply_all();
    return meta_state(meta)->level;
}

TestSuite(meta_rise, .init = open_site, .fini = close_meta);

Test(meta_rise, a_leader_raises_the_level_once_without_waiting_for_all_nodes)
{
    workers[0].access_current = false;
    cr_assert_eq(level_after_a_second(), LEVEL_FIRST, "its log may have a higher one");
    workers[0].access_current = true;
    cr_assert_eq(level_after_a_second(), LEVEL_OLDEST);
    cr_assert_eq(level_after_a_second(), LEVEL_OLDEST);
    cr_assert(proposed_count == 1 && orders_sent == 0);
}

Test(meta_rise, a_follower_asks_its_leader_and_counts_as_drained_while_that_refuses)
{
    leads = false;
    cr_assert_eq(level_after_a_second(), LEVEL_FIRST);
    cr_assert(orders_sent == 1 && !node_leaves(&node));
    leader_says = ERR_VERSION;
    cr_assert_eq(level_after_a_second(), LEVEL_FIRST);
    cr_assert(orders_sent == 2 && node_leaves(&node));
    meta->state.level = LEVEL_OLDEST;
    cr_assert_eq(level_after_a_second(), LEVEL_OLDEST);
    cr_assert(orders_sent == 2 && !node_leaves(&node));
}

Test(meta_rise, only_a_database_with_the_name_of_the_audit_trail_can_be_dropped_before)
{
    cr_assert_eq(schema_map_add_database(&meta->state.map, slice_from_text(AUDIT_KEY_STORAGE)),
                 ERR_OK);
    change(DATABASE_CREATE, "plant", 0);
    serves = false;
    cr_assert_eq(level_after_a_second(), LEVEL_FIRST);
    cr_assert(node.old_level.has_name_conflict);
    change(DATABASE_DROP, "plant", 0);
    cr_assert_eq(last_code, ERR_UNAVAILABLE);
    change(DATABASE_ALTER, AUDIT_KEY_STORAGE, HOUR_NS);
    cr_assert_eq(last_code, ERR_UNAVAILABLE);
    change(DATABASE_DROP, AUDIT_KEY_STORAGE, 0);
    cr_assert_eq(last_code, ERR_OK, "%s", last_text);
    cr_assert_eq(level_after_a_second(), LEVEL_OLDEST);
    cr_assert_not(node.old_level.has_name_conflict);
}
