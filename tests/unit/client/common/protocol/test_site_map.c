/* The site map: its bytes, and its sets when a node is retired. */
#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>

#include "client/common/protocol/site_map.h"
#include "storage/disk/file.h"
#include "tests/support/boundaries.h"

static struct site_map back,
    map = {.site = UINT64_C(0x0123456789abcdef),
           .version = 17,
           .settings = {.replicas = 3,
                        .balance = true,
                        .dead_after_ms = 1800000,
                        .move_rate = 1 << 25},
           .node_count = 4,
           .nodes = {{1, "10.0.0.1", 7400, 7401, 7402, "a"},
                     {5, "edge-5", 7410, 7411, 7412, "b", .dead = true, .leaving = true},
                     {3, "::1", 7420, 7421, 7422, ""},
                     {9, "10.0.0.9", 7400, 7401, 7402, "c", .arbiter = true}},
           .retired_count = 2,
           .retired = {2, 4},
           .group_count = 2,
           .groups = {{.target = 13, .voters = 13, .learners = 2, .leader = 0, .index = 40},
                      {.target = 13, .voters = 11, .learners = 4, .leader = 2, .index = 4711}}};

static enum err round_trip(void)
{
    struct bytes bytes = {0};
    enum err err;

    site_map_encode(&map, &bytes);
    cr_assert_leq(bytes.size, SITE_MAP_SIZE_MAX);
    err = site_map_decode(bytes.data, bytes.size, &back);
    bytes_fini(&bytes);
    return err;
}

Test(site_map, the_golden_file_is_read_and_written_and_no_prefix_of_it_is_read)
{
    struct bytes bytes = {0};
    uint8_t *golden;
    size_t size;

    cr_assert_eq(disk_read_all(disk_system(), GOLDEN_DIR "/site_map_v1.bin", 4096, &golden, &size),
                 ERR_OK);
    cr_assert_eq(site_map_decode(golden, size, &back), ERR_OK);
    site_map_encode(&map, &bytes);
    site_map_encode(&back, &bytes);
    cr_assert_eq(bytes.size, 2 * size);
    cr_assert_arr_eq(bytes.data, golden, size);
    cr_assert_arr_eq(bytes.data + size, golden, size);
    for (size_t cut = 0; cut < size; cut++)
        cr_assert_eq(site_map_decode(golden, cut, &back), ERR_CORRUPT);
    golden[0] = SITE_MAP_FORMAT_KEYS + 1;
    cr_assert_eq(site_map_decode(golden, size, &back), ERR_VERSION);
    bytes_fini(&bytes);
    free(golden);
}

Test(site_map, the_golden_file_with_keys_is_read_and_written_and_no_prefix_of_it_is_read)
{
    uint8_t former[SITE_NODE_KEY_SIZE];
    struct bytes bytes = {0};
    uint8_t *golden;
    size_t size;

    for (uint32_t at = 0; at < map.node_count; at++)
        memset(map.nodes[at].key, (int)at + 1, SITE_NODE_KEY_SIZE);
    memcpy(former, map.nodes[0].key, sizeof former);
    site_map_drop_key(&map, 0);
    site_map_encode(&map, &bytes);
    cr_assert_eq(disk_read_all(disk_system(), GOLDEN_DIR "/site_map_v2.bin", 4096, &golden, &size),
                 ERR_OK);
    cr_assert_eq(bytes.size, size);
    cr_assert_arr_eq(bytes.data, golden, size);
    for (size_t cut = 0; cut < size; cut++)
        cr_assert_eq(site_map_decode(golden, cut, &back), ERR_CORRUPT);
    cr_assert_eq(site_map_decode(golden, size, &back), ERR_OK);
    cr_assert(site_map_had_key(&back, former) && !site_map_node_has_key(&back.nodes[0]));
    cr_assert_arr_eq(back.nodes[1].key, map.nodes[1].key, SITE_NODE_KEY_SIZE);
    bytes_fini(&bytes);
    free(golden);
}

Test(site_map, the_largest_map_fits)
{
    for (map.node_count = 0; map.node_count < SITE_NODES_MAX; map.node_count++) {
        struct site_node *node = &map.nodes[map.node_count];

        node->id = 100 + map.node_count;
        memset(node->host, 'h', sizeof node->host - 1);
        memset(node->zone, 'z', sizeof node->zone - 1);
        memset(node->key, (int)node->id, sizeof node->key);
    }
    map.retired_count = map.former_key_count = SITE_RETIRED_MAX;
    for (map.group_count = 0; map.group_count < SITE_GROUPS_MAX; map.group_count++)
        map.groups[map.group_count] = (struct site_group){.target = UINT32_MAX, .leader = 31};
    cr_assert_eq(round_trip(), ERR_OK);
    site_map_retire(&map, 31);
    cr_assert_eq(map.retired_count, SITE_RETIRED_MAX);
    cr_assert(site_map_is_retired(&map, 131));
    cr_assert_not(site_map_is_retired(&map, 2));
    cr_assert_eq(round_trip(), ERR_OK);
}

Test(site_map, rejects_a_map_that_contradicts_itself)
{
    static struct site_map good;

    good = map;
    for (int fault = 0; fault < 6; fault++) {
        map = good;
        map.nodes[1].id = fault == 0 ? 1 : 5;
        map.retired[0] = fault == 1 ? 9 : 2;
        map.groups[1].target |= fault == 2 ? 16 : 0;
        map.groups[1].learners |= fault == 3 ? 1 : 0;
        map.groups[1].leader = fault == 4 ? 1 : 2;
        map.settings.replicas = fault == 5 ? 2 : 3;
        cr_assert_eq(round_trip(), ERR_CORRUPT, "fault %d", fault);
    }
}

Test(site_map, retiring_a_node_renumbers_the_sets)
{
    site_map_retire(&map, 1);
    cr_assert_null(site_map_node(&map, 5));
    cr_assert_eq(site_map_bit(&map, 9), 4);
    cr_assert_eq(map.groups[1].target, 7);
    cr_assert_eq(map.groups[1].voters, 5);
    cr_assert_eq(map.groups[1].learners, 2);
    cr_assert_eq(map.nodes[map.groups[1].leader].id, 3);
    cr_assert(site_map_group_is_settled(&map, 0));
    cr_assert_not(site_map_group_is_settled(&map, 1));
}

Test(site_map, versions_and_indexes_pass_every_boundary)
{
    for (unsigned i = 0; i < 2 * BOUNDARIES_64; i++) {
        map.version = map.groups[1].index = boundary(i / 2) - 1 + i % 2;
        cr_assert_eq(round_trip(), ERR_OK);
        cr_assert(back.version == map.version && back.groups[1].index == map.version);
    }
}
