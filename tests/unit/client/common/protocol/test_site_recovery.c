/* Which groups a recovery continues, from which replicas, and with which map. */
#include <criterion/criterion.h>
#include <stdlib.h>

#include "client/common/protocol/site_recovery.h"
#include "storage/disk/file.h"

/* The sets of nodes 1 to 4. */
enum { N1 = 1, N2 = 2, N3 = 4, N4 = 8 };

static struct site_map map = {.site = 77,
                              .version = 17,
                              .settings = {.replicas = 3, .balance = true},
                              .node_count = 4,
                              .nodes = {{1, "h"}, {2, "h"}, {3, "h"}, {4, "h"}},
                              .group_count = 3,
                              .groups = {{N1 | N2 | N3, N1 | N2 | N3, N4, .leader = 0, .index = 9},
                                         {N1 | N3 | N4, N1 | N3 | N4, .leader = 0, .index = 50},
                                         {N1 | N2 | N4, N1 | N2 | N4, .leader = 1, .index = 60}}};
static struct site_recovery command;
static struct site_survivors survivors = {.lost = N1 | N2};
static struct bytes surveys[4];

static void tear_down(void)
{
    for (int i = 0; i < 4; i++)
        bytes_fini(&surveys[i]);
}

TestSuite(site_recovery, .fini = tear_down);

static void has(uint64_t id, uint32_t group, uint64_t term, uint64_t index, bool leads)
{
    struct bytes *survey = &surveys[id - 1];

    if (survey->size == 0)
        site_recovery_begin_survey(survey);
    site_recovery_put_replica(group, leads, (struct site_log_end){term, index}, survey);
    survivors.surveys[id - 1] = (struct slice){(const char *)survey->data, survey->size};
}

static void choose(bool force)
{
    static struct site_recovery back;
    struct bytes bytes = {0};

    cr_assert_eq(site_recovery_choose(&map, &survivors, force, &command), ERR_OK, "%s",
                 err_detail());
    site_recovery_encode(&command, &bytes);
    cr_assert_eq(site_recovery_decode(bytes.data, bytes.size, &back), ERR_OK, "%s", err_detail());
    bytes_fini(&bytes);
}

static uint64_t digest_of(const uint64_t *ids, uint64_t arbiter, uint32_t factor, uint64_t cluster)
{
    site_recovery_found(&map, ids, 3, arbiter, &command);
    site_recovery_split(&command, factor);
    return site_recovery_share_of(&command, cluster, ids[1]).digest;
}

Test(site_recovery, restores_with_other_options_have_other_digests)
{
    static const uint64_t ids[] = {1, 2, 3}, other_ids[] = {1, 2, 4};
    uint64_t digest = digest_of(ids, 0, 2, 9);

    cr_assert_eq(site_recovery_share_of(&command, 9, 3).digest, digest, "the node does not count");
    cr_assert_neq(digest_of(other_ids, 0, 2, 9), digest);
    cr_assert_neq(digest_of(ids, 3, 2, 9), digest);
    cr_assert_neq(digest_of(ids, 0, 1, 9), digest);
    cr_assert_neq(digest_of(ids, 0, 2, 8), digest);
    map.site++;
    cr_assert_neq(digest_of(ids, 0, 2, 9), digest);
}

Test(site_recovery, a_restored_shard_is_awaited_until_its_node_has_an_address)
{
    site_recovery_found(&map, (const uint64_t[]){1, 2, 3}, 3, 0, &command);
    command.map.nodes[0].host[0] = 'h';
    cr_assert_eq(site_recovery_awaited(&command.map), N2 | N3);
    cr_assert_eq(site_recovery_first_awaited(&command.map), 2);
    command.map.nodes[1].host[0] = 'h';
    cr_assert_eq(site_recovery_awaited(&command.map), N3);
    cr_assert_eq(site_recovery_first_awaited(&command.map), 0, "node 3 has no shard");
}

static void two_survive(void)
{
    has(3, 0, 2, 30, false);
    has(4, 0, 1, 99, false);
    has(3, 1, 1, 5, false);
    has(4, 1, 1, 6, false);
    has(4, 2, 5, 70, false);
}

Test(site_recovery, groups_without_a_quorum_continue_as_the_golden_file_says)
{
    struct bytes bytes = {0};
    uint8_t *golden;
    size_t size;

    two_survive();
    has(1, 2, 9, 99, true); /* What a lost node said last. */
    choose(false);
    cr_assert_eq(site_recovery_keeper(&command, 0), 3, "the later term wins");
    cr_assert_not(command.groups[1].anew);
    cr_assert_eq(site_recovery_keeper(&command, 2), 4);
    cr_assert_eq(
        disk_read_all(disk_system(), GOLDEN_DIR "/recovery_order_v1.bin", 4096, &golden, &size),
        ERR_OK);
    site_recovery_encode(&command, &bytes);
    cr_assert_eq(bytes.size, size);
    cr_assert_arr_eq(bytes.data, golden, size);
    for (size_t at = 0; at < size; at++)
        cr_assert_eq(site_recovery_decode(golden, at, &command), ERR_CORRUPT, "%zu", at);
    bytes_fini(&bytes);
    free(golden);
}

Test(site_recovery, force_overrides_a_quorum_but_not_a_leader)
{
    two_survive();
    has(4, 2, 5, 70, true);
    cr_assert_eq(site_recovery_choose(&map, &survivors, false, &command), ERR_UNAVAILABLE);
    choose(true);
    cr_assert_eq(site_recovery_keeper(&command, 1), 4, "the longer log wins");
    cr_assert_not(command.groups[2].anew);
}

Test(site_recovery, a_stale_replica_counts_only_where_it_is_the_last_one)
{
    two_survive();
    survivors.stale = N4;
    choose(false);
    cr_assert_eq(site_recovery_keeper(&command, 1), 3);
    cr_assert_eq(site_recovery_keeper(&command, 2), 4);
    cr_assert_eq(command.stale, site_map_bit(&command.map, 4));
    survivors.stale = N3;
    choose(false);
    cr_assert_eq(site_recovery_keeper(&command, 0), 4);
}

Test(site_recovery, an_arbiter_votes_but_keeps_no_shard)
{
    two_survive();
    map.nodes[3].arbiter = true;
    choose(false);
    cr_assert_not(command.groups[1].anew);
    cr_assert_eq(site_recovery_keeper(&command, 2), 0);
    cr_assert_eq(site_recovery_restorer(&command.map, 2), 3);
    survivors.lost |= N3;
    cr_assert_eq(site_recovery_choose(&map, &survivors, true, &command), ERR_INVALID);
}

Test(site_recovery, all_shards_without_a_replica_wait_on_one_node_which_stays_the_same)
{
    has(3, 0, 2, 30, false);
    survivors.empty = N4;
    choose(false);
    cr_assert_eq(site_recovery_restorer(&command.map, 0), 0);
    cr_assert_eq(site_recovery_restorer(&command.map, 1), 3);
    cr_assert_eq(site_recovery_restorer(&command.map, 2), 3);

    map = command.map;
    survivors = (struct site_survivors){.empty = 2, .surveys = {survivors.surveys[2]}};
    choose(false);
    cr_assert_eq(site_recovery_restorer(&command.map, 2), 3, "though node 4 has fewer by now");
    cr_assert_eq(command.map.version, 2 * (uint64_t)SITE_RECOVERY_STEP);
}

Test(site_recovery, the_last_node_stays_though_it_was_leaving)
{
    two_survive();
    survivors.lost |= N3;
    map.nodes[3].leaving = true;
    map.version = SITE_RECOVERY_STEP - 1;
    choose(false);
    cr_assert(command.map.node_count == 1 && !command.map.nodes[0].leaving);
    cr_assert_gt(command.map.version - map.version, SITE_RECOVERY_STEP / 2);
}

Test(site_recovery, refuses_without_the_meta_group_or_a_good_survey_of_each_node)
{
    has(3, 1, 1, 1, false);
    cr_assert_eq(site_recovery_choose(&map, &survivors, true, &command), ERR_UNAVAILABLE);
    has(4, 1, 1, 1, false);
    cr_assert_eq(site_recovery_choose(&map, &survivors, true, &command), ERR_INVALID);
    has(3, map.group_count, 1, 1, false);
    cr_assert_eq(site_recovery_choose(&map, &survivors, true, &command), ERR_CORRUPT);
}

Test(site_recovery, a_restore_deals_the_shards_out_and_frees_retired_ids)
{
    map.retired[map.retired_count++] = 8;
    map.group_count = 4;
    site_recovery_found(&map, (const uint64_t[]){2, 8}, 2, 0, &command);
    for (uint32_t g = 0; g < 4; g++) {
        cr_assert_eq(site_recovery_keeper(&command, g), g == 2 ? 8 : 2);
        cr_assert(command.map.groups[g].target == command.map.groups[g].voters);
    }
    cr_assert(command.restored && command.map.node_count == 2 && command.map.retired_count == 0);
}

Test(site_recovery, a_restore_keeps_zones_and_deals_nothing_to_the_arbiter)
{
    map.group_count = 4;
    map.nodes[1].zone[0] = 'b';
    site_recovery_found(&map, (const uint64_t[]){1, 2, 8}, 3, 1, &command);
    for (uint32_t g = 0; g < 4; g++)
        cr_assert_eq(site_recovery_keeper(&command, g), g == 2 ? 8 : 2);
    cr_assert_eq(site_map_sets(&command.map).arbiters, site_bit(0));
    cr_assert_str_eq(command.map.nodes[1].zone, "b");
    cr_assert_str_eq(command.map.nodes[2].zone, "");
}
