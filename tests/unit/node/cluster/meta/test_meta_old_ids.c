#include "client/common/protocol/level.h"
#include "node/cluster/meta/meta_old_ids.h"
#include "node/worker/old_ids.h"
#include "tests/unit/node/cluster/meta/meta_fake.h"

static void upgrade(bool has_database)
{
    struct bytes body = {0};
    uint64_t index;

    open_meta();
    if (has_database)
        change(DATABASE_CREATE, "plant", 0);
    meta_old_ids_publish(meta);
    cr_assert(old_ids_are_kept());
    bytes_put_u32(&body, LEVEL_FORGETTING);
    cr_assert_eq(meta_propose(meta, ENTRY_LEVEL, &body, &index), ERR_OK);
    bytes_fini(&body);
    apply_all();
    meta_old_ids_publish(meta);
}

/* Returns whether the IDs are kept afterward. */
static bool tick_on_day(int64_t day, bool are_used)
{
    node.time.passed_ns = day * 24 * (int64_t)HOUR_NS;
    meta_old_ids_tick(meta, are_used);
    apply_all();
    meta_old_ids_publish(meta);
    return old_ids_are_kept();
}

Test(meta_old_ids, are_kept_until_no_client_has_used_them_for_a_week, .fini = close_meta)
{
    uint64_t proposals;

    upgrade(true);
    cr_assert(tick_on_day(0, false), "the time is not known");
    cr_assert(tick_on_day(1000, false));
    cr_assert(tick_on_day(1008, false));
    cr_assert(tick_on_day(1008, true));
    proposals = proposed_count;
    cr_assert(tick_on_day(1009, true));
    cr_assert_eq(proposed_count, proposals, "the time is stored about once a day");
    cr_assert(tick_on_day(1016, false));
    leads = false;
    cr_assert(tick_on_day(1017, false));
    leads = true;
    cr_assert_not(tick_on_day(1017, false));
    cr_assert_not(tick_on_day(1018, true), "some may be forgotten already");
}

Test(meta_old_ids, a_clock_that_was_far_ahead_does_not_keep_them_for_years, .fini = close_meta)
{
    upgrade(true);
    cr_assert(tick_on_day(5000, false));
    cr_assert(tick_on_day(1000, false));
    cr_assert_not(tick_on_day(1009, false));
}

Test(meta_old_ids, a_site_without_databases_has_none, .fini = close_meta)
{
    upgrade(false);
    cr_assert_not(old_ids_are_kept());
}

Test(meta_old_ids, a_site_that_this_release_has_founded_has_none, .fini = close_meta)
{
    upgrade(true);
    node.founding.active = true;
    cr_assert_not(tick_on_day(0, false));
}
