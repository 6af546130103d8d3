/* The meta leader and the site map: the first map, changes, reports, dead nodes and saving. */
#include "client/common/protocol/level.h"
#include "client/common/protocol/site_change.h"
#include "tests/unit/node/cluster/meta/meta_fake.h"

static const struct site_map *site;
static struct site_outcome outcome;

/* These nodes report, the leader takes its turn, and what it proposes is applied. */
static void pass_ms(uint64_t ms, uint32_t reporting)
{
    now_ms += ms;
    SITE_EACH (at, reporting)
        reports_put_node(&node.reports, &(struct node_report){.id = at + 1, .at_ms = now_ms});
    meta_site_tick(meta, now_ms);
    apply_all();
    meta_answer_orders(meta, now_ms);
}

static void report_targets(uint64_t map_version, uint64_t index)
{
    for (uint32_t g = 0; g < site->group_count; g++) {
        const struct group_report report = {.leader = 1,
                                            .at_ms = now_ms,
                                            .map_version = map_version,
                                            .index = index,
                                            .voters = site->groups[g].target,
                                            .learners = site_map_holders(site, g) &
                                                        ~site->groups[g].target};

        cr_assert(reports_put_group(&node.reports, g, &report));
    }
}

static void open_site(void)
{
    node.options.node.id = 1;
    node.options.cluster.shards = 1;
    node.options.cluster.node_count = 3;
    for (uint16_t i = 0; i < 3; i++)
        node.options.cluster.nodes[i] = (struct options_node){i + 1u, "edge", 1, 2, 10u + i};
    members_init(&node.members, &node.options);
    node.members.list[1].health.level = node.members.list[2].health.level = LEVEL_SITE_MAP;
    open_meta();
    site = &meta->state.site;
    replica.led_since_ms = now_ms;
    meta->state.level = LEVEL_SITE_MAP;
}

static void changed_cb(struct route *route)
{
    struct order_request *request = (struct order_request *)route;

    last_code = route->answer.code;
    if (last_code == ERR_OK)
        cr_assert_eq(site_change_get_outcome(request->answer.data, request->answer.size, &outcome),
                     ERR_OK);
    bytes_fini(&request->message);
    bytes_fini(&request->answer);
    free(request);
}

static void remove_third(uint32_t flags)
{
    const struct site_change change = {
        .verb = SITE_REMOVE, .flags = flags | SITE_FEWER_COPIES, .id_count = 1, .ids = {3}};
    struct order_request *request = calloc(1, sizeof *request);

    request->route.done = changed_cb;
    request->frame = FRAME_CHANGE;
    site_change_put(&change, &request->message);
    last_code = ERR_END;
    for (uint32_t at = 1; at < 3; at++) /* The peers respond to the probe. */
        node.members.list[at].health.probed_ms = now_ms;
    meta_order(meta, request);
}

TestSuite(meta_site, .init = open_site, .fini = close_meta);

Test(meta_site, makes_the_first_map_and_then_rests)
{
    for (int turn = 0; turn < 3; turn++) {
        pass_ms(100, 7);
        report_targets(site->version, 1);
    }
    cr_assert_eq(proposed_count, 1);
    cr_assert_eq(members_version(&node.members), 1);
    cr_assert_neq(site->site, 0);
}

Test(meta_site, a_dry_run_proposes_nothing_and_changes_take_turns)
{
    pass_ms(100, 7);
    remove_third(SITE_DRY_RUN);
    cr_assert(last_code == ERR_OK && outcome.changed && outcome.move_count == 1);
    cr_assert_eq(proposed_count, 1);
    remove_third(0);
    cr_assert_eq(last_code, ERR_END, "it waits for its entry");
    remove_third(0);
    cr_assert_eq(last_code, ERR_BUSY);
    apply_all();
    meta_answer_orders(meta, UINT64_MAX);
    cr_assert(last_code == ERR_OK && outcome.version == 2 && site->nodes[2].leaving);
}

Test(meta_site, a_deposed_leader_does_not_respond_from_its_map)
{
    pass_ms(100, 7);
    deposed = true;
    remove_third(SITE_DRY_RUN);
    cr_assert_eq(last_code, ERR_UNAVAILABLE);
}

Test(meta_site, a_new_leader_refuses_a_change_only_after_the_nodes_had_time_to_report)
{
    pass_ms(100, 1);
    remove_third(0);
    cr_assert_eq(last_code, ERR_BUSY);
    pass_ms(REPORTS_VALID_MS, 1);
    remove_third(0);
    cr_assert_eq(last_code, ERR_LIMIT);
}

Test(meta_site, ignores_a_map_that_does_not_follow_the_present_one)
{
    pass_ms(100, 7);
    remove_third(0);
    apply_all();
    proposed[proposed_count++] = buf_ref(proposed[0]);
    apply_all();
    cr_assert(site->version == 2 && site->nodes[2].leaving);
}

Test(meta_site, retires_a_node_only_after_every_leader_has_seen_the_last_map)
{
    pass_ms(100, 7);
    remove_third(0);
    pass_ms(100, 7);
    pass_ms(100, 7);
    report_targets(site->version - 1, 5);
    pass_ms(100, 7);
    cr_assert_eq(site->groups[1].voters, 7, "the sets of another version do not count");
    report_targets(site->version, 5);
    pass_ms(100, 7);
    cr_assert_eq(site->groups[1].voters, 3);
    pass_ms(100, 7);
    report_targets(site->version, 0);
    pass_ms(100, 7);
    cr_assert_eq(site->node_count, 3, "a change is in flight");
    report_targets(site->version, 5);
    pass_ms(100, 7);
    cr_assert(site_map_is_retired(site, 3));
    cr_assert_eq(node.members.count, 2);
}

Test(meta_site, a_node_is_dead_after_the_set_time_under_one_leader_and_until_it_reports)
{
    pass_ms(100, 7);
    pass_ms(SITE_DEFAULT_DEAD_AFTER_MS - 1, 3);
    replica.led_since_ms = now_ms;
    pass_ms(SITE_DEFAULT_DEAD_AFTER_MS - 1, 3);
    cr_assert_eq(site_map_sets(site).dead, 0);
    pass_ms(1, 3);
    cr_assert_eq(site_map_sets(site).dead, 4);
    replica.led_since_ms = now_ms;
    pass_ms(100, 3);
    cr_assert_eq(site_map_sets(site).dead, 4);
    pass_ms(100, 7);
    cr_assert_eq(site_map_sets(site).dead, 0);
}

Test(meta_site, the_golden_state_has_a_map)
{
    static struct meta_state state;
    struct bytes bytes = {0};
    uint8_t *golden;
    size_t size;

    cr_assert_eq(disk_read_all(node.disk, GOLDEN_DIR "/meta_v5.bin", 4096, &golden, &size), ERR_OK);
    cr_assert_eq(meta_decode(golden, size, &state), ERR_OK, "%s", err_detail());
    cr_assert(state.level == 6 && state.map.database_count == 2 && state.site.version == 17);
    meta_encode(&state, &bytes);
    cr_assert_eq(bytes.size, size);
    cr_assert_arr_eq(bytes.data, golden, size);
    meta_state_fini(&state);
    bytes_fini(&bytes);
    free(golden);
}
